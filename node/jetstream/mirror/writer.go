package mirror

import (
	"bytes"
	"context"
	"time"

	"shoal/streams"
	"shoal/streams/api"
	"shoal/subjects"
	"shoal/wire"
)

// Limits of one write, and of the wait for room in the stream.
const (
	maxBatchMsgs    = 4096
	maxBatchBytes   = 2 << 20
	minStoreBackoff = 10 * time.Millisecond
	maxStoreBackoff = time.Second
)

// writer turns deliveries into messages of the stream, and stores them in batches.
type writer struct {
	*Follower
	transforms []*subjects.Transform
	originID   string
	seq        uint64 // the stored position once the batch is written
	pending    uint64 // messages that the origin has after the batch
	skipLogged time.Time

	batch   []streams.Pub // refers to the session's buffer and to headers
	size    int
	headers []byte
	block   []byte // scratch space for one header block
	value   []byte // scratch space for one header value
}

func newWriter(f *Follower) *writer {
	w := &writer{Follower: f, originID: f.identity(), seq: f.stream.Origin(f.label.key)}
	for _, t := range f.source.SubjectTransforms {
		if compiled, _ := t.Compile(); compiled != nil { // the configuration is validated
			w.transforms = append(w.transforms, compiled)
		}
	}
	return w
}

// add appends a message to the batch, unless the stream has it already.
func (w *writer) add(ctx context.Context, op *wire.Op, d delivery) *api.Error {
	if w.pending = d.pending; d.seq <= w.seq {
		w.withProgress(func(p *progress) { p.lag = d.pending })
		return nil
	}
	m := streams.Pub{
		Subject: op.Subject, Header: w.header(op, d.seq), Payload: op.Payload[op.HeaderLen:],
		Origin: w.label.key, OriginPrev: w.seq, OriginSeq: d.seq,
	}
	if w.isMirror {
		m.Seq, m.Time = d.seq, int64(d.time)
	}
	for _, t := range w.transforms {
		if subject, ok := t.Apply(string(op.Subject)); ok {
			m.Subject = []byte(subject)
			break
		}
	}
	w.batch, w.seq = append(w.batch, m), d.seq
	if w.size += len(m.Subject) + len(m.Header) + len(m.Payload); w.size >= maxBatchBytes || len(w.batch) >= maxBatchMsgs {
		return w.flush(ctx)
	}
	return nil
}

// header returns the header block to store. It lacks the publisher's conditions, which held only for the origin.
func (w *writer) header(op *wire.Op, seq uint64) []byte {
	w.block = w.block[:0]
	for line := range bytes.Lines(op.Payload[:op.HeaderLen]) {
		isReplaced := !w.isMirror && bytes.HasPrefix(line, []byte(api.HeaderStreamSource+":"))
		if !isReplaced && !bytes.HasPrefix(line, []byte("Nats-Expected-")) && !bytes.HasPrefix(line, []byte("Nats-Batch-")) {
			w.block = append(w.block, line...)
		}
	}
	if !w.isMirror {
		w.value = w.label.appendValue(w.value[:0], seq, op.Subject, w.originID)
		w.block = api.AppendHeader(w.block, api.HeaderStreamSource, w.value)
	}
	if string(w.block) == "NATS/1.0\r\n\r\n" {
		return nil
	}
	w.headers = append(w.headers, w.block...)
	return w.headers[len(w.headers)-len(w.block):]
}

// flush stores the batch. It waits while the stream, the account or the disk is full.
func (w *writer) flush(ctx context.Context) *api.Error {
	rest := w.batch
	w.batch, w.headers, w.size = w.batch[:0], w.headers[:0], 0
	for window, backoff := len(rest), minStoreBackoff; len(rest) > 0; {
		n, err := w.host.Engine.Copy(w.stream, rest[:min(window, len(rest))])
		window = 2*n + 1 // all messages after a refused one are written to the log in vain
		if err != nil && isPermanent(err) {
			if err = w.skip(rest[n].OriginSeq, err); err == nil {
				n++
			}
		}
		w.withProgress(func(p *progress) {
			if p.lag, p.err = w.pending+uint64(len(rest)-n), err; n > 0 {
				p.seq, backoff = rest[n-1].OriginSeq, minStoreBackoff
			}
		})
		if rest = rest[n:]; err != nil {
			if err.Code == api.CodeSequenceMismatch {
				return err
			}
			select {
			case <-ctx.Done():
			case <-time.After(backoff):
			}
			backoff = min(2*backoff, maxStoreBackoff)
		}
		if ctx.Err() != nil {
			return w.failure(ctx.Err())
		}
	}
	return nil
}

// isPermanent reports whether the stream refuses the message itself, so that waiting does not help.
func isPermanent(err *api.Error) bool {
	switch err.Code {
	case api.CodeBadRequest, api.CodeMessageTooLarge, api.CodeHeaderTooLarge, api.CodeCounterMissing, api.CodeCounterBroken:
		return true
	}
	return false
}

func (w *writer) skip(seq uint64, reason *api.Error) *api.Error {
	if time.Since(w.skipLogged) > time.Minute {
		w.skipLogged = time.Now()
		w.host.Log.Warn("A stream skips messages of its origin that it cannot store", "sequence", seq, "error", reason)
	}
	return w.setOrigin(w.label.key, seq)
}

// release frees the buffers of an idle writer.
func (w *writer) release() { w.batch, w.headers, w.block = nil, nil, nil }
