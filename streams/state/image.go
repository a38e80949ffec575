package state

import (
	"bytes"
	"fmt"
)

// Copier encodes a state without an archive for a [Copy]. It sends the messages ahead in parts while the state goes on
// changing, so the image at the end is small. Its methods read the state.
//
// A part is a version and a series of chunks. An image is a checkpoint in which a chunk is either complete, or the number
// of a chunk in the parts. In both cases its dead rows follow.
type Copier struct {
	state *State
	queue []*chunk // of the current pass
	sent  map[*chunk]sentChunk
	count uint64
}

// sentChunk identifies the rows of a chunk: adding one changes last, and squeezing changes n.
type sentChunk struct {
	number, last uint64
	n            int
}

// NewCopier returns a copier that has sent nothing.
func (s *State) NewCopier() *Copier { return &Copier{state: s, sent: map[*chunk]sentChunk{}} }

// number returns the number under which the current rows of c were sent, or 0.
func (p *Copier) number(c *chunk) uint64 {
	if s := p.sent[c]; s.last == c.last && s.n == c.n {
		return s.number
	}
	return 0
}

// BeginPass makes Part return the chunks that are new or have other rows by now.
func (p *Copier) BeginPass() {
	for _, st := range p.state.Streams() {
		p.queue = append(p.queue, st.chunks...)
	}
}

// Part returns about size bytes in the memory of buffer, or nil at the end of the pass.
func (p *Copier) Part(buffer []byte, size int) []byte {
	b := append(buffer[:0], version)
	for ; len(p.queue) > 0 && len(b) <= size; p.queue = p.queue[1:] {
		if c := p.queue[0]; c.live > 0 && len(c.rows) > 0 && p.number(c) == 0 {
			p.count++
			b, p.sent[c] = putRows(b, c), sentChunk{p.count, c.last, c.n}
		}
	}
	if len(b) == 1 {
		return nil
	}
	return b
}

// Image returns all that the parts lack.
func (p *Copier) Image() []byte {
	return p.state.encode(func(b []byte, c *chunk) []byte {
		if b = putUints(b, p.number(c)); p.number(c) == 0 {
			b = putRows(b, c)
		}
		return putDead(putLen(b, c.head), c)
	})
}

func putRows(b []byte, c *chunk) []byte {
	b = putBytes(putLen(b, c.n), putTable(nil, c.rows))
	for _, data := range c.data { // empty in a dead row
		b = putBytes(b, data)
	}
	return b
}

// Copy builds a state from the output of a [Copier]. It keeps no reference to its input.
type Copy struct{ chunks []*chunk }

// Add takes the next part.
func (p *Copy) Add(part []byte) (err error) {
	defer catch(&err)
	d := &decoder{b: part}
	if v := d.uint(); v != version {
		return fmt.Errorf("%w %d of the messages", ErrVersion, v)
	}
	for d.left() > 0 {
		p.chunks = append(p.chunks, d.rows())
	}
	return nil
}

// Finish takes the image and returns the state.
func (p *Copy) Finish(image []byte) (*State, error) {
	sent := p.chunks
	p.chunks = nil
	return restore(image, nil, func(d *decoder, _ *State) (c *chunk) {
		if number := d.upTo(len(sent)); number == 0 {
			c = d.rows()
		} else {
			c, sent[number-1] = sent[number-1], nil
			require(c != nil, "chunk is used twice")
		}
		now := chunk{head: d.upTo(c.n - 1), dead: d.dead(c.n)}
		for i := range c.n {
			if !now.isLive(i) {
				c.kill(c.rows, i)
			}
		}
		require(c.live > 0, "empty chunk")
		return c
	})
}

func (d *decoder) rows() *chunk {
	n := d.upTo(maxChunkRows)
	require(n > 0, "empty chunk")
	rows := parseTable(d.bytes(), n)
	c := &chunk{rows: rows[:0], data: make([][]byte, 0, n)}
	for _, r := range rows {
		c.add(r, bytes.Clone(d.bytes()))
	}
	return c
}

// checkOpenChunks checks the rows that have come with a chunk, as load does for those in a file.
func (st *Stream) checkOpenChunks() {
	subjects := st.subjects.all
	for _, c := range st.chunks {
		for i, r := range c.rows {
			require(!c.isLive(i) || int(r.subject) < len(subjects) && subjects[r.subject].count > 0 && len(c.data[i]) == int(r.size), "invalid row")
		}
	}
}
