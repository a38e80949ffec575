package state

import (
	"io"
	"maps"
	"slices"
	"sort"

	"shoal/streams/api"
)

// File describes the data file and the index file of one seal.
type File struct {
	ID    uint64
	Size  int64 // approximate bytes of all messages
	Live  int64 // the part of Size that is not removed; 0 exactly if no message is left
	Erase bool  // holds a removed message whose bytes should not stay on disk
}

// Files returns the sealed files by ascending ID. A file without messages is listed until the next seal.
func (s *State) Files() []File {
	all := make([]File, 0, len(s.files))
	for _, id := range slices.Sorted(maps.Keys(s.files)) {
		all = append(all, *s.files[id])
	}
	return all
}

// release accounts for messages removed from f, which may be nil.
func (s *State) release(f *File, weight int64) {
	if f == nil {
		return
	}
	if f.Live -= weight; f.Live == 0 || f.Live < f.Size/2 && f.Live+weight >= f.Size/2 {
		s.out.Reclaimable = true
	}
}

// Seal holds the contents of the three files that replace the log up to an entry. It is immutable and safe
// for concurrent use.
type Seal struct {
	ID         uint64
	Checkpoint []byte   // input for Restore
	Index      []byte   // tables of the new chunks; empty if there are none
	DataSize   int64    // headers and payloads of the new chunks; see ReadData
	Files      []uint64 // files that the checkpoint refers to, sorted
	Sources    []uint64 // compacted files, which ReadData copies from

	parts      []part
	compressed []extent // the data of the streams that ask for compression, sorted
}

type extent struct{ start, end int64 }

// part is the data of one chunk.
type part struct {
	off  int64
	rows []row
	data [][]byte
	from []place // replaces data for the leading rows that come from compacted files
}

// seal moves all open chunks, and the chunks of the files compact, to a new file.
func (s *State) seal(compact []uint64) *Seal {
	s.lastFile++
	file, seal := &File{ID: s.lastFile}, &Seal{ID: s.lastFile}
	moving := map[*File]bool{nil: true}
	for _, id := range compact {
		if f := s.files[id]; f != nil && f.Live > 0 && !moving[f] {
			moving[f], f.Live = true, 0
			seal.Sources = append(seal.Sources, id)
		}
	}
	for _, st := range s.Streams() {
		start := seal.DataSize
		st.seal(seal, file, moving)
		if st.Config.Compression == api.CompressionS2 && seal.DataSize > start {
			seal.compressed = append(seal.compressed, extent{start, seal.DataSize})
		}
	}
	file.Live, s.files[file.ID] = file.Size, file
	maps.DeleteFunc(s.files, func(_ uint64, f *File) bool { return f.Live == 0 })
	seal.Files = slices.Sorted(maps.Keys(s.files))
	seal.Checkpoint = s.checkpoint()
	return seal
}

// seal drops the dead rows of the moving chunks, merges neighbors and adds the result to the file.
func (st *Stream) seal(seal *Seal, file *File, moving map[*File]bool) {
	start := len(st.chunks)
	for start > 0 && (len(seal.Sources) > 0 || st.chunks[start-1].file == nil) {
		start--
	}
	old := slices.Clone(st.chunks[start:])
	st.chunks = slices.Delete(st.chunks, start, len(st.chunks))

	var packed *chunk
	var from []place
	flush := func() {
		if packed != nil {
			seal.add(packed, from, file)
			st.chunks, packed, from = append(st.chunks, packed), nil, nil
		}
	}
	for _, c := range old {
		switch {
		case !moving[c.file]:
			flush()
			st.chunks = append(st.chunks, c)
		case c.file == nil && c.live == c.n && (packed == nil || !st.state.hasRoom(c)):
			flush()
			packed = c
			flush()
		default:
			rows := st.table(c)
			for i := c.head; i < c.n; i++ {
				if !c.isLive(i) {
					continue
				}
				if packed == nil {
					packed = &chunk{rows: make([]row, 0, c.live), data: make([][]byte, 0, c.live)}
				}
				if c.file == nil {
					packed.add(rows[i], c.data[i])
				} else {
					packed.add(rows[i], nil)
					from = append(from, ref{&rows[i], c, i}.place())
				}
				if !st.state.hasRoom(packed) {
					flush()
				}
			}
			c.rows = nil
		}
	}
	flush()
}

// add turns the open chunk c, which has no dead rows, into a sealed one.
func (s *Seal) add(c *chunk, from []place, file *File) {
	s.parts = append(s.parts, part{s.DataSize, c.rows, c.data, from})
	c.file, c.dataOff, c.tableOff = file, s.DataSize, int64(len(s.Index))
	s.Index = putTable(s.Index, c.rows)
	s.DataSize += int64(dataSize(c.rows))
	c.tableSize, c.rows, c.data = len(s.Index)-int(c.tableOff), nil, nil
	file.Size += c.weight
}

// WantsCompression reports whether any of the n bytes at off in the data file belongs to a stream that asks
// for compression.
func (s *Seal) WantsCompression(off, n int64) bool {
	i := sort.Search(len(s.compressed), func(i int) bool { return s.compressed[i].end > off })
	return i < len(s.compressed) && s.compressed[i].start < off+n
}

// ReadData fills p with the contents of the data file at off. It uses read for the files in Sources.
func (s *Seal) ReadData(p []byte, off int64, read ReadFunc) error {
	if off < 0 || off > s.DataSize-int64(len(p)) {
		return io.ErrUnexpectedEOF
	}
	for k := sort.Search(len(s.parts), func(k int) bool { return s.parts[k].off > off }) - 1; len(p) > 0; k++ {
		part := &s.parts[k]
		rows := part.rows
		i := sort.Search(len(rows), func(i int) bool { return part.off+int64(rows[i].off) > off }) - 1
		for ; i < len(rows) && len(p) > 0; i++ {
			skip, n := off-part.off-int64(rows[i].off), 0
			if i >= len(part.from) {
				n = copy(p, part.data[i][skip:])
			} else {
				start, size := part.from[i], int64(rows[i].size)
				for i+1 < len(part.from) && part.from[i+1] == (place{start.file, start.off + size}) {
					i++
					size += int64(rows[i].size)
				}
				if n = int(min(int64(len(p)), size-skip)); n > 0 {
					if err := read(start.file, p[:n], start.off+skip); err != nil {
						return err
					}
				}
			}
			p, off = p[n:], off+int64(n)
		}
	}
	return nil
}
