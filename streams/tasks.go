package streams

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"

	"shoal/streams/group"
)

// task is a call that waits for a member's goroutine, which polls it after each turn.
type task struct {
	ctx    context.Context
	poll   func(*member) (isDone bool, err error)
	result chan error
}

func (r *Replica) await(ctx context.Context, poll func(*member) (bool, error)) error {
	if r.member == nil {
		return errors.New("a local group has no other members")
	}
	if r.lifetime.Err() != nil {
		return ErrClosed
	}
	t := &task{ctx, poll, make(chan error, 1)}
	r.member.inbox.addTask(t)
	select {
	case err := <-t.result:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-r.lifetime.Done():
		return ErrClosed
	}
}

func (m *member) runTasks() error {
	if len(m.tasks) == 0 {
		return nil
	}
	m.tasks = slices.DeleteFunc(m.tasks, func(t *task) bool {
		if t.ctx.Err() != nil {
			return true
		}
		isDone, err := t.poll(m)
		if isDone || err != nil {
			t.result <- err
		}
		return isDone || err != nil
	})
	m.reads.request(m.store.group)
	applied, confirmed := m.raft.Applied, m.reads.confirmed
	err := m.work()
	if applied != m.raft.Applied || confirmed != m.reads.confirmed { // A sole voter gets no message that would wake it.
		signal(m.inbox.ready)
	}
	return err
}

// reads shares the requests for the leader's commit index. Their tokens ascend.
type reads struct {
	sent      uint64
	confirmed group.Read
	isWanted  bool
	isWaiting bool // for the response to sent
}

// newReads starts at a random token, because a response from before a restart may still arrive.
func newReads() reads {
	first := rand.Uint64() >> 1
	return reads{sent: first, confirmed: group.Read{Token: first}}
}

func (r *reads) request(g *group.Group) {
	if r.isWanted && !r.isWaiting {
		r.sent++
		r.isWaiting = true
		g.ReadIndex(r.sent)
	}
	r.isWanted = false
}

// repeat allows another request, in case the last one was lost.
func (r *reads) repeat() { r.isWaiting = false }

func (r *reads) confirm(responses []group.Read) {
	for _, read := range responses {
		if r.confirmed.Token < read.Token && read.Token <= r.sent {
			r.confirmed, r.isWaiting = read, r.isWaiting && read.Token < r.sent
		}
	}
}

// Sync waits until the replica has applied all that any leader acknowledged before the call. It asks a majority, and
// trusts no clock. Calls that wait together share one round of messages.
func (r *Replica) Sync(ctx context.Context) error {
	if r.member == nil {
		return nil
	}
	var token, index uint64
	return r.await(ctx, func(m *member) (bool, error) {
		if token = cmp.Or(token, m.reads.sent+1); m.reads.confirmed.Token < token {
			m.reads.isWanted = true
			return false, nil
		}
		index = cmp.Or(index, m.reads.confirmed.Index)
		return m.isLoaded() && m.raft.Applied >= index, nil
	})
}

// changeMembers repeats a proposal until it has had its effect. Raft ignores one while another change is under way.
func (r *Replica) changeMembers(ctx context.Context, isDone func(*member) bool, propose func(*member) error) error {
	var next uint64
	return r.await(ctx, func(m *member) (bool, error) {
		switch {
		case !m.IsLeader():
			return false, ErrNotLeader
		case isDone(m):
			return true, nil
		case m.ticks < next || m.store.space.least > freeing:
			return false, nil
		}
		err := propose(m)
		if err == group.ErrBehind {
			return false, nil
		}
		next = m.ticks + 2
		return false, err
	})
}

// AddLearner adds a member without a vote. Like the other changes of members, it works only on the leader, waits for
// the commit, and may be repeated.
func (r *Replica) AddLearner(ctx context.Context, id MemberID) error {
	return r.changeMembers(ctx,
		func(m *member) bool { return m.peers[id] != nil },
		func(m *member) error { return m.store.group.AddLearner(id) })
}

// Promote gives a learner a vote as soon as it has caught up.
func (r *Replica) Promote(ctx context.Context, id MemberID) error {
	return r.changeMembers(ctx,
		func(m *member) bool { return slices.Contains(m.raft.Voters, id) },
		func(m *member) error {
			if m.peers[id] != nil && !m.isCurrent(id) {
				return group.ErrBehind
			}
			return m.store.group.Promote(id, m.recentCommit())
		})
}

// Remove removes a member. A leader that removes itself gets [ErrNotLeader], and leaves the group to an election.
func (r *Replica) Remove(ctx context.Context, id MemberID) error {
	return r.changeMembers(ctx,
		func(m *member) bool { return m.peers[id] == nil },
		func(m *member) error { return m.store.group.Remove(id) })
}

// ErrNotTaken is the result of a [Replica.Transfer] after which this replica leads again.
var ErrNotTaken = errors.New("the other replica has not taken the lead")

// Transfer hands the lead to a voter as soon as that is current, or to any current voter if to is 0. It commits the
// queued proposals first, and returns when another member leads.
func (r *Replica) Transfer(ctx context.Context, to MemberID) error {
	hasYielded := false
	return r.await(ctx, func(m *member) (bool, error) {
		switch {
		case hasYielded && m.IsLeader():
			return false, ErrNotTaken
		case hasYielded:
			return m.raft.Leader != 0 && m.raft.Leader != m.id, nil
		case to != 0 && to == m.raft.Leader:
			return true, nil
		case !m.IsLeader():
			return false, ErrNotLeader
		case len(m.raft.Voters) == 1, to != 0 && !slices.Contains(m.raft.Voters, to):
			return false, errors.New("no such voter can take the lead")
		}
		if fit := m.fitVoters(); slices.Contains(fit, to) || to == 0 && len(fit) > 0 {
			m.yield(cmp.Or(to, fit[rand.IntN(len(fit))]))
			hasYielded = true
		}
		return false, nil
	})
}
