package cluster

import (
	"context"
	"sync"
	"time"

	"shoal/streams"
	"shoal/streams/catalog"
)

const (
	maxExports   = 4 // streams that a node sends at a time
	maxImports   = 8 // pieces that a node writes at a time
	minMovePause = 250 * time.Millisecond
	maxMovePause = 5 * time.Minute // between failed attempts, each of which may have copied much
)

// mover moves the streams that this node leads to their targets, and settles the hidden streams that moves leave.
//
// The catalog alone decides which copy lives on. Each attempt has its own number, and is open while the record has that
// number and a target. Only an open attempt can be committed, and a closed one never opens again.
type mover struct {
	c                *Cluster
	exports, imports turn // semaphores

	mu   sync.Mutex // guards jobs
	jobs map[moveKey]*moveJob
}

type moveKey struct {
	replica *streams.Replica
	name    catalog.Name
}

// moveJob is a goroutine that tries to move one stream to one target.
type moveJob struct {
	moveKey
	created      time.Time
	home, target catalog.Home
	cancel       context.CancelFunc
}

func newMover(c *Cluster) *mover {
	m := &mover{c: c, exports: make(turn, maxExports), imports: make(turn, maxImports), jobs: map[moveKey]*moveJob{}}
	c.handle(methodPiece, m.receive)
	return m
}

// isWanted reports whether a record, which may be nil, asks for this job.
func (j *moveJob) isWanted(rec *catalog.Stream) bool {
	return rec != nil && rec.Created.Equal(j.created) && rec.Home == j.home && rec.Target != nil && *rec.Target == j.target
}

// source returns the handle of the stream, or nil unless it is active and this node leads it.
func (j *moveJob) source() *streams.Stream {
	if s := j.replica.Stream(j.name.Account, j.name.Stream); s != nil && s.IsLeader() && s.Created().Equal(j.created) {
		return s
	}
	return nil
}

func transitName(t streams.Transit) catalog.Name {
	return catalog.Name{Account: t.Account, Stream: t.Name}
}

// names returns the names of the hidden streams of r.
func (m *mover) names(r *streams.Replica) (names []catalog.Name) {
	for _, t := range r.Transits() {
		names = append(names, transitName(t))
	}
	return names
}

// reconcile takes the next step for one name on the leader of r. If handled is true, the caller must leave the name alone.
func (m *mover) reconcile(ctx context.Context, r *streams.Replica, name catalog.Name) (handled bool, err error) {
	key := moveKey{r, name}
	m.mu.Lock()
	job := m.jobs[key]
	m.mu.Unlock()
	if job != nil {
		if !job.isWanted(m.record(name)) {
			job.cancel() // its end causes another call
			return true, nil
		}
		return job.source() == nil, nil
	}
	for _, t := range r.Transits() {
		if transitName(t) == name {
			if err := m.settle(ctx, r, t); err != nil {
				return true, err
			}
			handled = true
		}
	}
	if rec := m.record(name); !handled && rec != nil && rec.Target != nil && rec.Home == m.c.homeOf(r) {
		m.start(&moveJob{moveKey: key, created: rec.Created, home: rec.Home, target: *rec.Target})
	}
	// A deleted stream of the same name may be in the way of a copy.
	return handled && r.Stream(name.Account, name.Stream) == nil, nil
}

func (m *mover) record(name catalog.Name) *catalog.Stream {
	return m.c.Lookup(name.Account, name.Stream)
}

// recordOf returns the record of a hidden stream, or nil if the stream is deleted. The record may be stale, but it is
// not older than the attempt.
func (m *mover) recordOf(ctx context.Context, t streams.Transit) (*catalog.Stream, error) {
	for synced := false; ; synced = true {
		if rec := m.record(transitName(t)); rec != nil && rec.Created.UnixNano() == t.Created && rec.Move >= t.Move {
			return rec, nil
		}
		if synced {
			return nil, nil
		}
		if err := m.c.Sync(ctx); err != nil {
			return nil, err
		}
	}
}

// settle activates or deletes a hidden stream whose attempt is closed. No job uses the stream.
func (m *mover) settle(ctx context.Context, r *streams.Replica, t streams.Transit) error {
	rec, err := m.recordOf(ctx, t)
	if err != nil {
		return err
	}
	switch isOpen := rec != nil && rec.Move == t.Move && rec.Target != nil; {
	case isOpen && t.Phase != streams.Frozen:
		return nil
	case isOpen: // the commit of a former leader may be on its way, so the source cannot thaw yet
		if err := m.c.restartMove(ctx, rec); err != nil {
			return err
		}
	case rec == nil || rec.Home != m.c.homeOf(r) || t.Phase == streams.Incoming:
		err = r.Discard(ctx, t)
	case r.Stream(t.Account, t.Name) != nil:
		return nil // the deletion of that older stream causes another call
	default:
		err = r.Activate(ctx, t)
	}
	if err == nil {
		m.c.wakeStream(r.Group(), transitName(t))
	}
	return err
}

func (m *mover) start(j *moveJob) {
	if j.source() == nil {
		return
	}
	var ctx context.Context
	ctx, j.cancel = context.WithCancel(m.c.ctx)
	m.mu.Lock()
	m.jobs[j.moveKey] = j
	m.mu.Unlock()
	m.c.spawn(func() {
		m.run(ctx, j)
		j.cancel()
		m.mu.Lock()
		delete(m.jobs, j.moveKey)
		m.mu.Unlock()
		m.c.wakeStream(j.replica.Group(), j.name)
	})
}

// run makes attempts until the move is over, or the source is no longer active here.
func (m *mover) run(ctx context.Context, j *moveJob) {
	for pause := minMovePause; ; pause = min(2*pause, maxMovePause) {
		err := m.attempt(ctx, j)
		if err == nil || ctx.Err() != nil || j.source() == nil {
			return
		}
		m.c.log.Warn("Cannot move a stream yet; it stays available at its old place", "account", j.name.Account, "stream", j.name.Stream, "error", err, "retry", pause)
		if !m.c.pause(ctx, pause) {
			return
		}
	}
}
