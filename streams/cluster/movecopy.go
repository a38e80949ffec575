package cluster

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/catalog"
)

const (
	// methodPiece carries the target's group (4 bytes) and a piece. The response is an api.Error in JSON, or null.
	methodPiece = "move.piece"
	pieceSize   = 2 << 20
	pieceRetry  = 100 * time.Millisecond

	targetPatience = 30 * time.Second // for one piece, while the source is active
	freezeTimeout  = 2 * time.Second  // the same while it is frozen
)

// transfer is one attempt to move a stream.
type transfer struct {
	*moveJob
	c      *Cluster
	rec    *catalog.Stream // has the attempt's number
	export *streams.Export
	piece  streams.Piece // has data until the target has confirmed it
	pace   pace
}

// attempt copies the stream and commits the move. It leaves the source frozen only if the catalog has to decide.
func (m *mover) attempt(ctx context.Context, j *moveJob) error {
	c := m.c
	if err := c.await(ctx, func() bool { return c.leaderOf(j.target) != 0 || j.source() == nil }); err != nil {
		return err
	}
	if err := m.exports.take(ctx); err != nil {
		return err
	}
	defer m.exports.release()
	s, rec, err := m.claim(ctx, j)
	if s == nil {
		return err
	}
	t := &transfer{moveJob: j, c: c, rec: rec, export: s.Export(rec.Move)}
	t.pace.reset()
	defer t.export.Close()
	if err = t.run(ctx); !hasCode(err, api.CodeInsufficientResources) {
		return err
	}
	// Another attempt would fill the target again, and so stop its other streams.
	c.log.Error("Canceling the move of a stream because a disk or a limit is full: free space, then request the move again", "account", j.name.Account, "stream", j.name.Stream, "error", err)
	return t.tellCatalog(ctx, c.abortMove)
}

// claim gets a number that no other attempt uses. It returns no handle if the job is obsolete.
func (m *mover) claim(ctx context.Context, j *moveJob) (*streams.Stream, *catalog.Stream, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	s, old := j.source(), m.record(j.name)
	if s == nil || !j.isWanted(old) {
		return nil, nil, nil
	}
	if err := m.c.restartMove(ctx, old); err != nil {
		return nil, nil, fmt.Errorf("write to the catalog: %w", err)
	}
	// The number in the view could be that of a newer leader, unless this node still leads afterwards.
	rec := m.record(j.name)
	if err := j.replica.Sync(ctx); err != nil || !s.IsLeader() || !j.isWanted(rec) || rec.Move <= old.Move {
		return nil, nil, err
	}
	return s, rec, nil
}

func hasCode(err error, code api.Code) bool {
	refusal, ok := errors.AsType[*api.Error](err)
	return ok && refusal.Code == code
}

func (t *transfer) tellCatalog(ctx context.Context, write func(context.Context, *catalog.Stream) *api.Error) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if err := write(ctx, t.rec); err != nil {
		return fmt.Errorf("write to the catalog: %w", err)
	}
	return nil
}

func (t *transfer) run(ctx context.Context) error {
	for {
		if err := t.read(); err != nil {
			return err
		}
		if err := t.sendPatiently(ctx); err != nil {
			return err
		}
		if t.pace.shouldFreeze() && t.checkCatalog(ctx) == nil {
			if done, err := t.finish(ctx); done || err != nil {
				return err
			}
		}
	}
}

// checkCatalog fails unless the catalog answers promptly. A frozen source would have to wait for it.
func (t *transfer) checkCatalog(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, freezeTimeout)
	defer cancel()
	err := t.c.Sync(ctx)
	if err != nil {
		<-ctx.Done()
		t.pace.reset()
	}
	return err
}

// finish freezes the source, sends the rest and commits. If sending takes too long, it thaws the source again.
func (t *transfer) finish(ctx context.Context) (done bool, err error) {
	s := t.source()
	if s == nil {
		return false, streams.ErrNotLeader
	}
	resume := t.c.quiesce(ctx, []*streams.Stream{s}, Successor{})
	defer resume()
	if err := t.export.Freeze(ctx); err != nil {
		return false, fmt.Errorf("freeze the source: %w", err)
	}
	defer t.pace.thaw(t.pace.isClose)
	if done, err = t.sendRest(ctx); done {
		return true, t.tellCatalog(ctx, t.c.commitMove)
	}
	return false, cmp.Or(err, t.export.Thaw(ctx))
}

// sendRest reports whether the copy is complete. It leaves a piece that fails to sendPatiently.
func (t *transfer) sendRest(ctx context.Context) (bool, error) {
	for start := time.Now(); time.Since(start) < t.pace.budget; {
		if err := t.read(); err != nil {
			return false, err
		}
		ctx, cancel := context.WithTimeout(ctx, freezeTimeout)
		err := t.send(ctx)
		if cancel(); err != nil {
			break
		}
		if t.piece.Complete {
			return true, nil
		}
	}
	return false, nil
}

// read gets the next piece, unless the last one is unconfirmed.
func (t *transfer) read() (err error) {
	if t.piece.Data == nil {
		if t.piece, err = t.export.Next(binary.LittleEndian.AppendUint32(nil, t.target.Group), pieceSize); err != nil {
			return fmt.Errorf("read the source: %w", err)
		}
	}
	return nil
}

// sendPatiently repeats the piece while the target changes its leader, restarts or frees space.
func (t *transfer) sendPatiently(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, targetPatience)
	defer cancel()
	var cause error
	for pause := pieceRetry; ; pause = min(2*pause, 10*pieceRetry) {
		err := t.send(ctx)
		if err == nil {
			return nil
		}
		if cause == nil || ctx.Err() == nil {
			cause = err
		}
		if hasCode(err, api.CodeSequenceMismatch) || t.source() == nil || !t.c.pause(ctx, pause) {
			return fmt.Errorf("copy to the target: %w", cause)
		}
		t.pace.reset()
	}
}

func (t *transfer) send(ctx context.Context) error {
	leader := t.c.leaderOf(t.target)
	if leader == 0 {
		return errors.New("it has no leader")
	}
	ctx, stop := t.c.until(ctx, func() bool { return t.c.leaderOf(t.target) != leader })
	defer stop()
	response, err := t.c.hub.CallBulk(ctx, leader, methodPiece, t.piece.Data)
	if err != nil {
		return err
	}
	var refusal *api.Error
	if err := json.Unmarshal(response, &refusal); err != nil {
		return err
	} else if refusal != nil {
		return refusal
	}
	t.piece.Data = nil
	t.pace.confirm(t.piece)
	return nil
}

// receive imports a piece on the leader of the target.
func (m *mover) receive(ctx context.Context, _ NodeID, request []byte) ([]byte, error) {
	var r *streams.Replica
	if len(request) >= 4 {
		r = m.c.leading(binary.LittleEndian.Uint32(request))
	}
	if r == nil || r.Group() == catalog.GroupID {
		return nil, errors.New("this node does not lead the group")
	}
	if err := m.imports.take(ctx); err != nil {
		return nil, err
	}
	defer m.imports.release()
	m.c.setLimits(r, nil) // a group without streams has none, or an old one
	// The import outlasts the call, because a late piece may begin a copy that reconcile has to delete.
	err := r.Import(m.c.ctx, request[4:])
	for _, name := range m.names(r) {
		m.c.wakeStream(r.Group(), name)
	}
	var refusal *api.Error
	if err != nil && !errors.As(err, &refusal) {
		return nil, err
	}
	return json.Marshal(refusal)
}
