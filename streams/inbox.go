package streams

import (
	"context"
	"slices"
	"sync"

	pb "go.etcd.io/raft/v3/raftpb"

	"shoal/streams/group"
)

// maxInboxSize limits the bytes that wait for a replica. Raft repeats the messages that are dropped.
const maxInboxSize = 128 << 20

// Network connects an engine to those of other nodes.
type Network interface {
	// Send passes an envelope to [Engine.Receive] of a node. It never blocks, and may drop the envelope.
	Send(to NodeID, e group.Envelope)
	// Call passes a request to [Engine.Answer] of a node. A response has up to 1 MiB of a file, or a list of files.
	Call(ctx context.Context, to NodeID, request []byte) ([]byte, error)
}

// inbox holds the messages and tasks for a member while its goroutine is busy.
type inbox struct {
	ready chan struct{}

	mu        sync.Mutex // guards the fields below
	envelopes []group.Envelope
	size      int
	tasks     []*task
}

// Receive takes a message from another node. It never blocks.
func (e *Engine) Receive(envelope group.Envelope) {
	r, message := e.Replica(envelope.Group), envelope.Message
	if r == nil || r.member == nil || message.GetTo() != r.member.id || r.lifetime.Err() != nil {
		return
	}
	// A leader whose disk hangs learns here that it was replaced.
	if message.GetType() == pb.MsgHeartbeat && r.IsLeader() && message.GetTerm() > r.member.term.Load() {
		r.queue.setEpoch(0)
		e.opts.OnChange(r, nil)
	}
	r.member.inbox.addEnvelope(envelope)
}

func (in *inbox) addEnvelope(e group.Envelope) {
	const overhead = 1024
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.size < maxInboxSize {
		in.envelopes = append(in.envelopes, e)
		in.size += overhead + int(entryBytes(e.Message)) + len(e.Message.GetSnapshot().GetData())
		signal(in.ready)
	}
}

func entryBytes(m group.Message) (n int64) {
	for _, e := range m.GetEntries() {
		n += int64(len(e.GetData())) + recordOverhead
	}
	return n
}

func (in *inbox) addTask(t *task) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for len(in.tasks) > 0 && in.tasks[0].ctx.Err() != nil { // They pile up while a disk hangs.
		in.tasks = in.tasks[1:]
	}
	in.tasks = append(in.tasks, t)
	signal(in.ready)
}

// take empties the inbox, which then reuses the memory of spare.
func (in *inbox) take(spare []group.Envelope) (envelopes []group.Envelope, tasks []*task) {
	in.mu.Lock()
	defer in.mu.Unlock()
	envelopes, tasks = in.envelopes, in.tasks
	in.envelopes, in.size, in.tasks = spare[:0], 0, nil
	return dropOldHeartbeats(envelopes), tasks
}

// dropOldHeartbeats keeps only the last heartbeat and the last response to one from each sender. Hundreds pile up while a
// disk hangs, and for each response a leader would read and send the same missing entries again.
func dropOldHeartbeats(envelopes []group.Envelope) []group.Envelope {
	type key struct {
		from MemberID
		kind pb.MessageType
	}
	seen := make([]key, 0, 8)
	for i, e := range slices.Backward(envelopes) {
		switch k := (key{e.Message.GetFrom(), e.Message.GetType()}); {
		case k.kind != pb.MsgHeartbeat && k.kind != pb.MsgHeartbeatResp:
		case slices.Contains(seen, k):
			envelopes[i].Message = nil
		default:
			seen = append(seen, k)
		}
	}
	return slices.DeleteFunc(envelopes, func(e group.Envelope) bool { return e.Message == nil })
}
