// Package state is the state machine of streams: it applies log entries to streams and consumer positions.
//
//	entry := state.AppendPublish(state.NewEntry(nil), streamID, &pub, 0)
//	state.Stamp(entry, now, 0)
//	err := s.Apply(entry, &out) // one result for each record
//
// The same log gives the same results, checkpoints and sealed files on every replica. The package has no
// clock, goroutine or lock, and it reads sealed files only through an [Archive]. Reads fill a cache, so the
// caller must serialize all calls, not only those to Apply.
//
// Start reading at state.go, then at record.go and chunk.go. Moves between states begin at transit.go.
package state
