package streams

import (
	"time"

	pb "go.etcd.io/raft/v3/raftpb"
)

// These times are in ticks.
const (
	keepaliveInterval = 3
	// maxStall is how long a member may be busy before it falls silent, because its disk probably hangs.
	maxStall = 15
	// maxApplyTime replaces maxStall while the member applies entries. A new leader would have to do the same work.
	maxApplyTime = 100
)

// keepAlive sends heartbeats, or responses to them, while the member's goroutine is busy. So one slow sync or one large
// checkpoint causes no election. These messages promise nothing: they have no commit index and confirm no read.
func (m *member) keepAlive() {
	tick := m.engine.opts.Tick
	ticker := time.NewTicker(keepaliveInterval * tick)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-m.lifetime.Done():
			return
		}
		limit := maxStall * tick
		if m.isApplying.Load() {
			limit = maxApplyTime * tick
		}
		if since := m.busySince.Load(); since != nil && time.Since(*since) > tick && time.Since(*since) < limit {
			m.sendKeepalives(m.status.Load())
		}
	}
}

func (m *member) sendKeepalives(s *Status) {
	kind := pb.MsgHeartbeatResp
	if s.Leader == m.id {
		kind = pb.MsgHeartbeat
	}
	for _, other := range s.Members {
		if other.ID != m.id && (s.Leader == m.id || s.Leader == other.ID) {
			m.transmit(&pb.Message{Type: &kind, From: &m.id, To: &other.ID, Term: &s.Term}, s.Repairing == nil)
		}
	}
}
