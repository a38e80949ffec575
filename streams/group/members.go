package group

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"
)

// ErrBehind is the result of Promote for a learner that lacks committed entries.
var ErrBehind = errors.New("the learner has not caught up")

// Status is a replica's view of its group.
type Status struct {
	ID, Leader       uint64 // Leader is 0 if none is known
	Term             uint64
	Commit, Applied  uint64
	Last             uint64   // the last index on disk
	Successor        uint64   // the target of a Transfer that is under way, or 0
	Voters, Learners []uint64 // sorted; they must not be changed
	// NeedsSnapshot asks for a call of Compact. A new member starts from a snapshot, and accepts only
	// one that lists it.
	NeedsSnapshot bool
}

// Status returns the replica's view of its group.
func (g *Group) Status() Status {
	s, m := g.node.BasicStatus(), g.log.members()
	return Status{
		ID: g.id, Leader: s.Lead, Term: s.GetTerm(), Commit: s.GetCommit(), Applied: g.applied,
		Last: g.log.last(), Successor: s.LeadTransferee,
		Voters: m.Voters, Learners: m.Learners, NeedsSnapshot: g.log.isSnapshotStale(),
	}
}

// Match returns the last index that the leader knows to be on a member's disk, and whether the member follows the log.
func (g *Group) Match(id uint64) (index uint64, isFollowing bool) {
	g.node.WithProgress(func(member uint64, _ raft.ProgressType, p tracker.Progress) {
		if member == id {
			index, isFollowing = p.Match, p.State == tracker.StateReplicate
		}
	})
	return index, isFollowing
}

// Campaign starts an election without waiting for the timeout. It does not disturb a leader that works.
func (g *Group) Campaign() {
	if g.node.BasicStatus().RaftState != raft.StateCandidate {
		g.guard(g.node.Campaign)
	}
}

// Transfer asks a voter to take the lead. Proposals fail until it has done so, or an election timeout has passed.
func (g *Group) Transfer(to uint64) {
	g.guard(func() error {
		g.node.TransferLeader(to)
		return nil
	})
}

// AddLearner proposes a new member that receives the log but has no vote.
//
// Members change one at a time. A proposal has no effect while another change is under way, so the caller
// repeats it until Status shows the result. To replace a member, add the new one, promote it, and remove
// the old one. The replacement is complete when the Status of every member shows all that. Until then,
// the loss of another disk can leave the group without a majority.
func (g *Group) AddLearner(id uint64) error {
	if id == 0 || isMember(g.log.members(), id) {
		return fmt.Errorf("replica %x cannot be a new member", id)
	}
	return g.proposeChange(pb.ConfChangeAddLearnerNode, id)
}

// Promote proposes to give a learner a vote. The learner must have the entries up to index on its disk. Under load a
// learner is always a little behind, so the caller passes a recent commit index.
func (g *Group) Promote(id, index uint64) error {
	if g.node.BasicStatus().RaftState != raft.StateLeader {
		return ErrNotLeader
	}
	if !slices.Contains(g.log.members().Learners, id) {
		return fmt.Errorf("replica %x is not a learner", id)
	}
	if match, _ := g.Match(id); match < max(index, 1) {
		return ErrBehind
	}
	return g.proposeChange(pb.ConfChangeAddNode, id)
}

// Remove proposes to remove a voter or a learner.
func (g *Group) Remove(id uint64) error {
	if g.isSoleVoter(id) {
		return fmt.Errorf("replica %x is the last voter", id)
	}
	return g.proposeChange(pb.ConfChangeRemoveNode, id)
}

func (g *Group) proposeChange(kind pb.ConfChangeType, id uint64) error {
	return g.propose(func() error { return g.node.ProposeConfChange(&pb.ConfChange{Type: &kind, NodeId: &id}) })
}

// changeMembers applies a committed change.
func (g *Group) changeMembers(e *pb.Entry) error {
	var change pb.ConfChange
	if err := proto.Unmarshal(e.Data, &change); err != nil {
		return fmt.Errorf("entry %d: %w", e.GetIndex(), err)
	}
	g.log.changes = append(g.log.changes, membership{e.GetIndex(), g.node.ApplyConfChange(&change)})
	return nil
}

// campaignIfSoleVoter skips the election timeout when no other replica can lead. Raft ignores the call
// while a change of members is not applied, so Written repeats it.
func (g *Group) campaignIfSoleVoter() {
	if g.isSoleVoter(g.id) && g.node.BasicStatus().RaftState == raft.StateFollower {
		g.node.Campaign()
	}
}

func (g *Group) isSoleVoter(id uint64) bool {
	voters := g.log.members().Voters
	return len(voters) == 1 && voters[0] == id
}

func isMember(members *pb.ConfState, id uint64) bool {
	return slices.Contains(members.Voters, id) || slices.Contains(members.Learners, id)
}
