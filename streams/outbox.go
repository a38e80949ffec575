package streams

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"shoal/streams/group"
)

const (
	// maxDelay limits how long a busy leader holds back an append that no commit waits for.
	maxDelay = 5 * time.Millisecond
	// maxDelayedSize is the size of the entries for one follower that end the delay.
	maxDelayedSize = 512 << 10
)

// outbox lets a busy leader save messages and syncs. It holds back two kinds of appends for a moment: those that only
// announce a commit, because the next entry announces it too, and those for followers beyond a majority, which then
// write several entries with one sync. To raft, that is only a slow network.
type outbox struct {
	timer  *time.Timer
	isSet  bool
	isBusy bool // the last round had several records
}

// send passes messages to the network. Without its state, a member still stores entries and votes, but does not lead.
func (m *member) send(messages []group.Message) {
	for _, message := range messages {
		p := m.peers[message.GetTo()]
		switch kind := message.GetType(); {
		case p == nil:
		case kind == pb.MsgSnap:
			p.offerEnd = m.ticks + snapshotTicks
		case kind == pb.MsgReadIndexResp: // A reader waits for the entries.
			m.release(p)
		case kind == pb.MsgApp:
			m.sendAppend(p, message)
			continue
		}
		m.transmit(message, m.isLoaded())
	}
}

func (m *member) sendAppend(p *peer, message group.Message) {
	if last := p.delayed; last != nil && last.GetTerm() == message.GetTerm() && last.GetIndex()+uint64(len(last.Entries)) == message.GetIndex() {
		last.Entries, last.Commit = append(slices.Clip(last.Entries), message.Entries...), message.Commit
	} else {
		m.release(p)
		p.delayed = message
	}
	size := entryBytes(p.delayed)
	if o := &m.outbox; !o.isBusy || !m.IsLeader() || size >= maxDelayedSize || size > 0 && !m.isSpare(message.GetTo()) {
		m.release(p)
	} else if !o.isSet {
		o.isSet = true
		o.timer.Reset(maxDelay)
	}
}

// isSpare reports whether enough other voters for a majority are ahead of a follower. If one of them stalls, the
// follower overtakes it after one delay.
func (m *member) isSpare(id MemberID) bool {
	match, isFollowing := m.store.group.Match(id)
	ahead := 0
	for _, other := range m.raft.Voters {
		if index, _ := m.store.group.Match(other); other != m.id && (index > match || index == match && other < id) {
			ahead++
		}
	}
	return isFollowing && ahead >= len(m.raft.Voters)/2
}

func (m *member) release(p *peer) {
	if p.delayed != nil {
		m.transmit(p.delayed, m.isLoaded())
		p.delayed = nil
	}
}

func (m *member) releaseAll() {
	m.outbox.isSet = false
	for _, p := range m.peers {
		m.release(p)
	}
}

func (m *member) transmit(message group.Message, isLoaded bool) {
	e := group.Envelope{Group: m.group, Message: message}
	if m.queue.frugal.Load() {
		e.Health |= healthFull
	}
	if !isLoaded {
		e.Health |= healthRepairing
	}
	if isLoaded || raft.IsResponseMsg(message.GetType()) {
		m.engine.opts.Network.Send(NodeOf(message.GetTo()), e)
	}
}
