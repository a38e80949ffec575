package transport

import "errors"

// Backlog is the output of a connection that the old process has not written.
type Backlog struct {
	ID     uint64         `state:"1"`
	Pieces []BacklogPiece `state:"2"`
	// Lost is set if the old process has dropped the bytes.
	Lost bool `state:"3"`
	// Unread is the input that was too large for the pause. See [Conn.ExpectUnread].
	Unread []byte `state:"4"`
}

// BacklogPiece has either bytes, or the number of an earlier piece with bytes, counted from 1. A message that waits
// for many receivers thus takes its memory only once in the new process too.
type BacklogPiece struct {
	Data    []byte `state:"1"`
	Repeats int    `state:"2"`
}

// BacklogEncoder numbers the pieces of all backlogs of a handover.
type BacklogEncoder map[pieceKey]int

type pieceKey struct {
	first *byte
	size  int
}

// Encode takes the backlog of a disowned connection, and returns it with the number of bytes in it. The memory never
// returns to the pool, so equal addresses mean equal bytes.
func (e BacklogEncoder) Encode(c *Conn) (b Backlog, size int) {
	pieces, cut := c.out.takeAll(&c.engine.budget)
	b = Backlog{ID: c.ID, Lost: cut}
	for _, p := range pieces {
		if len(p.data) == 0 {
			continue
		}
		key := pieceKey{&p.data[0], len(p.data)}
		next := BacklogPiece{Repeats: e[key]}
		if next.Repeats == 0 {
			number := len(e) + 1
			e[key], next.Data = number, p.data
		}
		b.Pieces, size = append(b.Pieces, next), size+len(next.Data)
	}
	return b, size
}

// BacklogDecoder is the counterpart of [BacklogEncoder]. The zero value is ready to use.
type BacklogDecoder struct{ pieces []piece }

// Decode puts a backlog in front of what a restored connection has queued, and resumes writing. If the backlog is
// incomplete, the connection is cut as a slow consumer.
func (d *BacklogDecoder) Decode(c *Conn, b *Backlog) {
	var pieces []piece
	lost := b.Lost
	for _, p := range b.Pieces {
		if n := len(p.Data); p.Repeats == 0 {
			k := c.newChunk(n)
			d.pieces = append(d.pieces, piece{k.buf.data[:copy(k.buf.data, p.Data):n], k})
			p.Repeats = len(d.pieces)
		}
		if lost = lost || p.Repeats < 0 || p.Repeats > len(d.pieces); !lost {
			pieces = append(pieces, d.pieces[p.Repeats-1])
			d.pieces[p.Repeats-1].chunk.refs.Add(1)
		}
	}
	if lost {
		c.cutSlow(ReasonSlowPending, 0, errors.New("its backlog was lost in an upgrade"))
	}
	c.resumeWith(pieces)
	if due, ok := c.engine.gate.unreadDue.Load(c); ok {
		c.in.preload(b.Unread)
		c.engine.gate.unreadDue.Delete(c)
		close(due.(chan struct{}))
	}
}

// Close frees the pieces that no connection needs any more.
func (d *BacklogDecoder) Close() {
	releaseAll(d.pieces)
	d.pieces = nil
}
