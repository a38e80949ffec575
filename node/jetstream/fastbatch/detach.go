package fastbatch

import "shoal/streams"

// State describes an open batch.
type State struct {
	ID       string `state:"1"`
	Flow     uint64 `state:"2"`
	Strict   bool   `state:"3"`
	Received uint64 `state:"4"`
	Handled  uint64 `state:"5"`
	Acked    uint64 `state:"6"`
	LastSeq  uint64 `state:"7"`
	Stored   uint64 `state:"8"` // the position of its origin
}

// Detach removes the open batches of a stream and describes them. The engine must have reported all their results.
func (f *Batches) Detach(st *streams.Stream) (list []State) {
	for _, b := range f.list(st) {
		s := State{b.id, b.flow, b.origin != "", b.received, b.handled, b.acked, b.lastSeq, st.Origin(b.origin)}
		if f.expire(b, 0) && !b.ended {
			list = append(list, s)
		}
	}
	return list
}

// Attach continues the batches that Detach has returned, as far as the limits allow.
func (f *Batches) Attach(st *streams.Stream, list []State) {
	for _, s := range list {
		f.reopen(st, s)
	}
}
