package mesh

import (
	"context"
	"sync"
	"time"
)

// readiness tracks whether the interest of all peers has arrived, so that the first message reaches all
// subscribers.
type readiness struct {
	mesh  *Mesh
	once  sync.Once
	ready chan struct{}
}

func (r *readiness) init(m *Mesh) {
	r.mesh = m
	r.ready = make(chan struct{})
}

// check marks the mesh as ready if it is synchronized.
func (r *readiness) check() {
	if r.mesh.Synchronized() {
		r.markReady()
	}
}

func (r *readiness) markReady() { r.once.Do(func() { close(r.ready) }) }

// wait returns when the node is ready, or after the given time.
func (r *readiness) wait(ctx context.Context, timeout time.Duration) {
	r.check()
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-r.ready:
	case <-ctx.Done():
	case <-timer.C:
		r.mesh.log.Warn("Serving clients although not all peers have sent their interest", "after", timeout)
	}
}

// Synchronized reports whether every known peer was dialed at least once, and all connected peers have sent
// their interest.
func (m *Mesh) Synchronized() bool {
	return m.members.isSettled() && m.targets.allTried() && m.routes.synchronized()
}

// Ready reports whether the mesh has been synchronized at least once, or has no cluster port. Unlike
// [Mesh.Synchronized], it stays true when peers come and go.
func (m *Mesh) Ready() bool {
	if m.options().Cluster.Port == 0 {
		return true
	}
	select {
	case <-m.readiness.ready:
		return true
	default:
		return false
	}
}
