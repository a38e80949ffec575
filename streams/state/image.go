package state

import "bytes"

// Image encodes a state without an archive. It is a checkpoint whose chunks contain their messages.
func (s *State) Image() []byte {
	s.checkpointSize = int(s.total.Bytes)
	return s.checkpoint()
}

// RestoreImage returns the state that an image describes. It keeps no reference to the image.
func RestoreImage(image []byte) (*State, error) { return restore(image, nil, (*decoder).openChunk) }

func putOpenChunk(b []byte, c *chunk) []byte {
	rows := c.rows[c.head:]
	if c.dead != nil {
		rows = make([]row, 0, c.live)
		for i, r := range c.rows {
			if c.isLive(i) {
				rows = append(rows, r)
			}
		}
	}
	b = putBytes(putLen(b, len(rows)), putTable(nil, rows))
	for i, data := range c.data {
		if c.isLive(i) {
			b = putBytes(b, data)
		}
	}
	return b
}

func (d *decoder) openChunk(*State) *chunk {
	n := d.upTo(maxChunkRows)
	rows := parseTable(d.bytes(), n)
	c := &chunk{rows: rows[:0], data: make([][]byte, 0, n)}
	for _, r := range rows {
		data := d.bytes()
		require(len(data) == int(r.size), "message does not match its row")
		c.add(r, bytes.Clone(data))
	}
	return c
}

// checkOpenChunks checks what load checks for a sealed chunk.
func (st *Stream) checkOpenChunks() {
	for _, c := range st.chunks {
		for _, r := range c.rows {
			require(int(r.subject) < len(st.subjects.all) && st.subjects.all[r.subject].count > 0, "unknown subject")
		}
	}
}
