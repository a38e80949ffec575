package state

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
)

// ErrMalformed reports an entry, checkpoint or table that this version cannot have written.
var ErrMalformed = errors.New("malformed data")

// ErrVersion reports an entry or checkpoint in a format that this version does not know.
var ErrVersion = errors.New("unknown format version")

// failure carries an error from a decoder or the archive up to the exported method, which calls catch. Almost
// every step may load a table, and none of them can go on without it.
type failure struct{ err error }

func catch(err *error) {
	switch r := recover().(type) {
	case nil:
	case failure:
		*err = r.err
	default:
		panic(r)
	}
}

func must(err error) {
	if err != nil {
		panic(failure{err})
	}
}

func require(ok bool, what string) {
	if !ok {
		malformed(what)
	}
}

func malformed(what string) { panic(failure{fmt.Errorf("%w: %s", ErrMalformed, what)}) }

func putUints(b []byte, values ...uint64) []byte {
	for _, v := range values {
		b = binary.AppendUvarint(b, v)
	}
	return b
}

func putInt(b []byte, v int64) []byte { return binary.AppendVarint(b, v) }

func putLen(b []byte, n int) []byte { return binary.AppendUvarint(b, uint64(n)) }

func putBytes[T string | []byte](b []byte, v T) []byte { return append(putLen(b, len(v)), v...) }

func putBool(b []byte, v bool) []byte {
	if v {
		return append(b, 1)
	}
	return append(b, 0)
}

// putSeqs appends a list of numbers as differences.
func putSeqs(b []byte, seqs []uint64) []byte {
	b = putLen(b, len(seqs))
	var prev uint64
	for _, seq := range seqs {
		b, prev = putInt(b, int64(seq-prev)), seq
	}
	return b
}

// decoder reads what the put functions write.
type decoder struct {
	b   []byte
	pos int
}

func (d *decoder) left() int { return len(d.b) - d.pos }

func (d *decoder) uint() uint64 {
	if d.pos < len(d.b) && d.b[d.pos] < 0x80 {
		d.pos++
		return uint64(d.b[d.pos-1])
	}
	v, n := binary.Uvarint(d.b[d.pos:])
	require(n > 0, "truncated number")
	d.pos += n
	return v
}

func (d *decoder) int() int64 {
	v := d.uint()
	return int64(v>>1) ^ -int64(v&1)
}

func (d *decoder) bool() bool { return d.uint() != 0 }

func (d *decoder) upTo(limit int) int {
	v := d.uint()
	require(limit >= 0 && v <= uint64(limit), "number out of range")
	return int(v)
}

// len reads the length of a list whose elements take at least one byte each.
func (d *decoder) len() int {
	v := d.uint()
	require(v <= uint64(d.left()), "truncated list")
	return int(v)
}

func (d *decoder) bytes() []byte {
	n := d.len()
	d.pos += n
	return d.b[d.pos-n : d.pos : d.pos]
}

func (d *decoder) string() string { return string(d.bytes()) }

func (d *decoder) seqs(dst []uint64) []uint64 {
	var seq uint64
	for range d.len() {
		seq += uint64(d.int())
		dst = append(dst, seq)
	}
	return dst
}

// parseConfig decodes a configuration. Checkpoints keep its original JSON, so that their bytes do not depend
// on a version's encoder.
func parseConfig[T any](raw string) *T {
	config := new(T)
	require(json.Unmarshal([]byte(raw), config) == nil, "invalid configuration")
	return config
}
