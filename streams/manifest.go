package streams

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"shoal/streams/files"
	"shoal/streams/state"
)

const manifestVersion = 1

// filePrefix returns the start of the names of a group's sealed files.
func filePrefix(group uint32) string { return fmt.Sprintf("g%d-", group) }

// The kinds of files that a seal writes.
const (
	dataFile = iota
	indexFile
	checkpointFile
)

var fileSuffixes = [...]string{dataFile: "data", indexFile: "index", checkpointFile: "state"}

// fileID identifies a sealed file. The fields here and in listing are exported for encoding/binary.
type fileID struct {
	Seal uint64
	Kind uint8
}

func (id fileID) name(group uint32) string {
	return fmt.Sprintf("%s%010d.%s", filePrefix(group), id.Seal, fileSuffixes[id.Kind])
}

func (id fileID) compare(other fileID) int {
	return cmp.Or(cmp.Compare(id.Seal, other.Seal), cmp.Compare(id.Kind, other.Kind))
}

func parseFileName(name string) (group uint32, id fileID, ok bool) {
	var suffix string
	if _, err := fmt.Sscanf(name, "g%d-%d.%s", &group, &id.Seal, &suffix); err != nil {
		return 0, id, false
	}
	id.Kind = uint8(max(0, slices.Index(fileSuffixes[:], suffix)))
	return group, id, id.name(group) == name
}

// listing is a line of a manifest.
type listing struct {
	ID       fileID
	Size     int64
	Hash     files.Hash
	Obsolete bool // replaced by this seal; a restart finishes its deletion
}

// manifest is the group's snapshot: the sorted list of sealed files. It ends with the current checkpoint.
type manifest []listing

func (m manifest) encode() []byte {
	b, _ := binary.Append([]byte{manifestVersion}, binary.LittleEndian, m) // listing has a fixed size
	return b
}

// parseManifest returns nil for the empty snapshot of a new group.
func parseManifest(b []byte) (manifest, error) {
	if len(b) == 0 {
		return nil, nil
	}
	if b[0] != manifestVersion {
		return nil, fmt.Errorf("%w %d of the file list", state.ErrVersion, b[0])
	}
	m := make(manifest, (len(b)-1)/binary.Size(listing{}))
	n, err := binary.Decode(b[1:], binary.LittleEndian, m)
	valid := err == nil && n == len(b)-1 && len(m) > 0 && m[len(m)-1].ID.Kind == checkpointFile && !m[len(m)-1].Obsolete
	for i, l := range m {
		valid = valid && l.ID.Kind <= checkpointFile && l.Size >= 0 && (i == 0 || m[i-1].ID.compare(l.ID) < 0)
	}
	if !valid {
		return nil, fmt.Errorf("%w: invalid file list", state.ErrMalformed)
	}
	return m, nil
}

// find returns the listing of a file.
func (m manifest) find(id fileID) (listing, bool) {
	i, ok := slices.BinarySearchFunc(m, id, func(l listing, id fileID) int { return l.ID.compare(id) })
	if !ok {
		return listing{}, false
	}
	return m[i], true
}

// seal returns the number of the last seal, or 0.
func (m manifest) seal() uint64 {
	if len(m) == 0 {
		return 0
	}
	return m[len(m)-1].ID.Seal
}
