package loadtest

import (
	"context"
	"strings"
	"sync/atomic"

	"shoal/wire"
)

// batchBytes is the size at which a publisher writes its batch.
const batchBytes = 32 << 10

// publisher sends messages, or requests.
type publisher struct {
	index     int
	run       *run
	conn      *conn
	credit    *credit
	templates []template // one for each subject
	quota     uint64     // number of messages to send after the warm-up; 0 in a timed run

	seq       uint64        // number of the next message
	attempted atomic.Uint64 // messages that were or are being written
	written   atomic.Uint64
	slept     waitTimer
	late      *recorder
	buf       []byte

	// The results, valid after the publisher has returned.
	warm  bool   // whether the warm-up is over
	first uint64 // sequence number of the first measured message
	ended int64  // when the last message was sent
}

// template is an encoded message with placeholders for its stamps.
type template struct {
	text []byte
	// The offsets of the stamps in text; negative if absent.
	payload, token int
}

// newTemplate encodes a message to subject with size bytes of payload. A non-empty inbox is the prefix of the
// reply subject.
func newTemplate(subject, inbox string, size int) template {
	op := wire.Op{Verb: wire.Pub, Subject: []byte(subject), Payload: filler(size)}
	tmpl := template{payload: -1, token: -1}
	if inbox != "" {
		op.Reply = []byte(inbox + strings.Repeat("0", tokenSize))
		tmpl.token = len(wire.Pub.String()+" "+subject+" ") + len(inbox)
	}
	tmpl.text = op.Append(nil)
	if size >= stampSize {
		tmpl.payload = len(tmpl.text) - len(wire.CRLF) - size
	}
	return tmpl
}

// filler returns pseudo-random letters, which compress poorly.
func filler(size int) []byte {
	b := make([]byte, size)
	state := uint32(1)
	for i := range b {
		state = state*1664525 + 1013904223
		b[i] = 'a' + byte(state>>24)%26
	}
	return b
}

// append appends the message to b and fills in its stamps.
func (tmpl *template) append(b []byte, s stamp, runID uint16) []byte {
	at := len(b)
	b = append(b, tmpl.text...)
	if tmpl.payload >= 0 {
		s.put(b[at+tmpl.payload:], runID)
	}
	if tmpl.token >= 0 {
		s.putToken(b[at+tmpl.token:], runID)
	}
	return b
}

// add appends the next message to the batch.
func (p *publisher) add(at int64) {
	tmpl := &p.templates[0]
	if len(p.templates) > 1 {
		tmpl = &p.templates[p.seq%uint64(len(p.templates))]
	}
	p.buf = tmpl.append(p.buf, stamp{p.index, p.seq, at}, p.run.id)
	p.seq++
}

// probe sends a probe to the last subject, which the receivers subscribed to last.
func (p *publisher) probe() error {
	b := p.templates[len(p.templates)-1].append(nil, stamp{p.index, probeSeq, p.run.clock.now()}, p.run.id)
	if err := p.conn.write(b); err != nil {
		return p.conn.lostError(err)
	}
	return nil
}

// publish sends messages until the run is over or ctx ends.
func (p *publisher) publish(ctx context.Context) error {
	send := p.flood
	if p.run.config.Rate > 0 {
		send = p.pace
	}
	if err := send(ctx); err != nil {
		return err
	}
	if len(p.credit.trackers) == 0 {
		// Without receivers, only a PONG shows that the server has processed all messages.
		if err := p.confirm(); err != nil {
			return err
		}
		p.ended = p.run.clock.now()
	}
	return nil
}

// flood sends as fast as the receivers receive.
func (p *publisher) flood(ctx context.Context) error {
	// Wait for a quarter of the window, to avoid writing single messages. Requests are exempt, because their
	// number in flight should stay constant.
	need := uint64(1)
	if p.run.config.Mode != Request {
		need = max(1, p.credit.window/4)
	}
	for {
		allowed := p.credit.take(ctx, p.seq, need)
		now := p.run.clock.now()
		allowed = min(allowed, p.remaining(now))
		if allowed == 0 {
			return nil
		}
		for end := p.seq + allowed; p.seq < end && len(p.buf) < batchBytes; {
			p.add(now)
		}
		if err := p.flush(); err != nil {
			return err
		}
	}
}

// pace sends each message at its scheduled time, or as soon as possible after it. The stamp always holds the
// scheduled time, so the latency includes any send delay.
func (p *publisher) pace(ctx context.Context) error {
	for n := 0; ; {
		due := p.run.due(n, p.index)
		if p.remaining(due) == 0 || !p.sleep(ctx, due) {
			return nil
		}
		now := p.run.clock.now()
		for due <= now && len(p.buf) < batchBytes && p.remaining(due) > 0 {
			p.add(due)
			if p.warm {
				p.late.add(now - due)
			}
			n++
			due = p.run.due(n, p.index)
		}
		p.late.flush()
		if err := p.flush(); err != nil {
			return err
		}
	}
}

// remaining returns the number of messages left to send at the given time. It also records the end of the
// warm-up.
func (p *publisher) remaining(at int64) uint64 {
	if at < p.run.from.Load() {
		return maxAhead
	}
	if !p.warm {
		p.warm, p.first = true, p.seq
	}
	switch {
	case p.quota > 0:
		return p.first + p.quota - p.seq
	case at < p.run.until:
		return maxAhead
	}
	return 0
}

// flush writes the batch.
func (p *publisher) flush() error {
	p.attempted.Store(p.seq)
	if err := p.conn.write(p.buf); err != nil {
		return p.conn.lostError(err)
	}
	p.buf = p.buf[:0]
	p.written.Store(p.seq)
	p.ended = p.run.clock.now()
	return nil
}

// confirm waits until the server has processed all messages or the run ends.
func (p *publisher) confirm() error {
	p.attempted.Store(p.seq + 1) // count the PING as outstanding, so that a stall is detected
	defer func() { p.attempted.Store(p.seq) }()
	if err := p.conn.write([]byte(wire.PingLine)); err != nil {
		return p.conn.lostError(err)
	}
	select {
	case <-p.conn.pongs:
	case <-p.run.done:
	}
	return nil
}

// measured returns the number of messages sent after the warm-up.
func (p *publisher) measured() uint64 {
	if !p.warm {
		return 0
	}
	return p.seq - p.first
}
