package streams

import (
	"context"

	"shoal/streams/api"
	"shoal/streams/state"
)

// Transit describes a stream that a move hides: a frozen source, or a copy that is not active yet. It has no handle.
type Transit = state.Transit

// The phases of a [Transit].
const (
	Frozen   = state.Frozen
	Incoming = state.Incoming
	Arrived  = state.Arrived
)

// Transits returns the hidden streams of the replica. The list must not be modified.
func (r *Replica) Transits() []Transit {
	if list := r.transits.Load(); list != nil {
		return *list
	}
	return nil
}

// copyTransits brings the result of Transits up to date.
func (r *Replica) copyTransits() {
	if list := r.machine.state.Transits(); len(list)+len(r.Transits()) > 0 {
		r.transits.Store(new(list))
	}
}

// awaitResult waits for the result of a proposal. A refusal is an *api.Error.
func awaitResult(ctx context.Context, propose func(done func(Result))) error {
	result := make(chan *api.Error, 1)
	propose(func(r Result) { result <- r.Err })
	select {
	case <-ctx.Done():
		return ctx.Err()
	case err := <-result:
		if err != nil {
			return err
		}
		return nil
	}
}

// Import adds the next piece of an [Export] to a hidden copy. A piece may be repeated. Error 10063 means that the copy
// is gone, or belongs to a later move.
func (r *Replica) Import(ctx context.Context, piece []byte) error {
	if err := state.CheckPiece(piece, r.storage); err != nil {
		return err
	}
	return awaitResult(ctx, func(done func(Result)) {
		r.propose(nil, growing, true, done, func(b []byte) []byte { return state.AppendImport(b, piece) })
	})
}

// Activate gives a frozen source or an arrived copy a new handle. It fails if t is out of date.
func (r *Replica) Activate(ctx context.Context, t Transit) error { return r.activate(ctx, nil, t) }

// activate proposes within the leadership of s, unless s is nil.
func (r *Replica) activate(ctx context.Context, s *Stream, t Transit) error {
	name := streamName{t.Account, t.Name}
	if !r.registry.reserve(name) {
		return api.CodeStreamNameInUse.Err()
	}
	return awaitResult(ctx, func(done func(Result)) {
		finish := func(result Result) {
			r.registry.unreserve(name)
			done(result)
		}
		r.propose(s, freeing, true, finish, func(b []byte) []byte { return state.AppendSettle(b, t, true) })
	})
}

// Discard deletes a hidden stream. It fails if t is out of date.
func (r *Replica) Discard(ctx context.Context, t Transit) error {
	return awaitResult(ctx, func(done func(Result)) {
		r.propose(nil, freeing, true, done, func(b []byte) []byte { return state.AppendSettle(b, t, false) })
	})
}

// Export reads a stream and its changes for [Replica.Import]. It ends with the leadership of its handle, and is not
// safe for concurrent use.
type Export struct {
	stream *Stream
	move   uint64
	state  *state.Export
	buffer state.Piece
}

// Piece is a part of an export.
type Piece struct {
	Data []byte
	state.PieceInfo
}

// Export starts an export, which the caller must close. Each export of a stream needs a higher number than the last.
func (s *Stream) Export(move uint64) *Export {
	return &Export{stream: s, move: move, state: locked(s, func() *state.Export { return s.state.NewExport(move) })}
}

// Next returns a piece of about the given size, appended to prefix. After an error, the export is unusable.
func (e *Export) Next(prefix []byte, size int) (Piece, error) {
	if !e.stream.IsLeader() {
		return Piece{}, ErrNotLeader
	}
	p := &e.buffer
	if err := e.stream.machine.read(&p.Batch, func() error { return e.state.Next(p, size) }); err != nil {
		return Piece{}, err
	}
	return Piece{p.Append(prefix), p.PieceInfo}, nil
}

// Freeze hides the stream, also across restarts. Proposals through its old handles get error 10008.
func (e *Export) Freeze(ctx context.Context) error {
	return awaitResult(ctx, func(done func(Result)) {
		e.stream.propose(freeing, done, func(b []byte, id uint64) []byte { return state.AppendFreeze(b, id, e.move) })
	})
}

// Thaw undoes Freeze. The export can go on.
func (e *Export) Thaw(ctx context.Context) error {
	s := e.stream
	return s.replica.activate(ctx, s, Transit{ID: s.state.ID, Account: s.Account(), Name: s.name, Move: e.move, Phase: Frozen})
}

// Close ends the export. It does not thaw the stream.
func (e *Export) Close() { e.stream.machine.with(e.state.Close) }
