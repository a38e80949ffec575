package loadtest

import (
	"bytes"
	"sync/atomic"

	"shoal/wire"
)

// receiver is the handler of a subscriber or a requester. It checks incoming messages and measures their
// latency.
type receiver struct {
	run     uint16
	read    func(op *wire.Op, run uint16) (stamp, bool)
	tracker *tracker
	// from is the start of the measurement. Messages sent earlier are not measured.
	from      *atomic.Int64
	latencies *recorder

	// The state of the current batch.
	now  int64
	warm int64
	keys []uint64
	late []uint64 // keys that arrived after a higher sequence number

	next []uint64 // for each publisher, the lowest number that is not out of order

	// The results, valid after the reader has returned.
	measured uint64 // number of measured messages
	last     int64  // arrival time of the last measured message
	foreign  uint64
}

func newReceiver(r *run, index int, tr *tracker, read func(*wire.Op, uint16) (stamp, bool)) *receiver {
	return &receiver{run: r.id, read: read, tracker: tr, from: &r.from,
		latencies: r.latencies.recorder(index), next: make([]uint64, len(tr.arrived))}
}

// payloadStamp reads the stamp of a published message.
func payloadStamp(op *wire.Op, run uint16) (stamp, bool) {
	return readStamp(op.Payload[op.HeaderLen:], run)
}

// subjectStamp reads the stamp of a reply from its subject, because the service controls the payload.
func subjectStamp(op *wire.Op, run uint16) (stamp, bool) { return readToken(op.Subject, run) }

func (r *receiver) begin(now int64) { r.now, r.warm = now, r.from.Load() }

func (r *receiver) message(op *wire.Op) {
	s, ok := r.read(op, r.run)
	switch {
	case !ok || !r.tracker.covers(s.publisher):
		r.foreign++
		return
	case op.HeaderLen > 0 && bytes.HasPrefix(op.Payload, noResponders):
		r.tracker.noResponders.Store(true)
		return
	case s.seq == probeSeq:
		r.tracker.recordProbe(s.publisher)
		return
	}
	next := &r.next[s.publisher-r.tracker.first]
	if s.seq >= *next {
		*next = s.seq + 1
		r.keys = append(r.keys, s.key())
	} else {
		r.late = append(r.late, s.key())
	}
	if s.at >= r.warm {
		r.measured++
		r.last = r.now
		r.latencies.add(r.now - s.at)
	}
}

var noResponders = []byte("NATS/1.0 503")

func (r *receiver) end() error {
	r.tracker.add(r.keys, r.late)
	r.keys, r.late = r.keys[:0], r.late[:0]
	r.latencies.flush()
	return nil
}
