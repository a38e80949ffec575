package catalog

import (
	"slices"
	"time"

	"shoal/streams/api"
)

// Create admits and places a stream. The change is empty if an equal stream exists.
func (p *Planner) Create(account string, config *api.StreamConfig, created time.Time, limits api.AccountLimits) (Change, *api.Error) {
	s := &Stream{Account: account, Config: config, Created: created}
	if old := p.Stream(s.Name()); old != nil {
		if !old.Config.Equal(config) {
			return nil, api.CodeStreamNameInUse.Err()
		}
		return nil, nil
	}
	if n, _ := p.Totals(account); limits.MaxStreams > 0 && n >= limits.MaxStreams {
		return nil, api.CodeMaxStreams.Err()
	}
	if err := p.admit(s, max(charge(config), 1), limits); err != nil {
		return nil, err
	}
	home, change, err := p.place(account, config, 0)
	if err != nil {
		return nil, err
	}
	for s.Home = home; p.hasTombstone(s); { // a restored backup has the time of the deleted stream
		s.Created = s.Created.Add(1)
	}
	return slices.Concat(p.markUsed(), change, Change{{Stream: s}}), nil
}

func (v *View) hasTombstone(s *Stream) bool {
	for _, byName := range v.tombstones {
		if slices.ContainsFunc(byName[s.Name()], func(t Tombstone) bool { return t.Created == s.Created.UnixNano() }) {
			return true
		}
	}
	return false
}

func (v *View) markUsed() Change {
	if v.Meta.Used {
		return nil
	}
	meta := v.Meta
	meta.Used = true
	return Change{{Meta: &meta}}
}

// charge returns the bytes that a stream reserves in its account.
func charge(config *api.StreamConfig) int64 { return reservation(config) * int64(config.Replicas) }

func errNoSpace(storage api.Storage) *api.Error {
	if storage == api.StorageMemory {
		return api.CodeInsufficientMemory.Err()
	}
	return api.CodeInsufficientStorage.Err()
}

// admit checks that the account can reserve size more bytes, and that no other stream takes one of the subjects.
func (v *View) admit(s *Stream, size int64, limits api.AccountLimits) *api.Error {
	a, storage := v.account(s.Account), s.Config.Storage
	if limit := ByteLimit(limits, storage); size > 0 && limit >= 0 && size > limit-a.charged[storage] {
		return errNoSpace(storage)
	}
	similar := map[string]bool{}
	for _, subject := range s.Config.Subjects {
		a.subjects.collect(subject, similar)
	}
	for name := range similar {
		if name != s.Config.Name && api.Overlap(s.Config.Subjects, a.streams[name].Config.Subjects...) {
			return api.CodeSubjectsOverlap.Err()
		}
	}
	return nil
}

// ByteLimit returns an account's limit for one kind of storage.
func ByteLimit(limits api.AccountLimits, storage api.Storage) int64 {
	if storage == api.StorageMemory {
		return limits.MaxMemory
	}
	return limits.MaxStorage
}

// Adopt records a stream that a node stored before it joined. The change is empty if the catalog knows the stream.
func (v *View) Adopt(s *Stream) (Change, *api.Error) {
	old := v.Stream(s.Name())
	switch {
	case slices.Contains(v.Tombstones(s.Home, s.Name()), s.Tombstone()), old != nil && old.Tombstone() == s.Tombstone():
		return nil, nil
	case old != nil:
		return nil, api.CodeStreamNameInUse.Err()
	}
	if err := v.admit(s, 0, api.Unlimited()); err != nil {
		return nil, err
	}
	return append(v.markUsed(), Record{Stream: s}), nil
}

// Update changes the configuration of a stream. Other replicas or another placement start a move.
func (p *Planner) Update(old *Stream, config *api.StreamConfig, limits api.AccountLimits) (Change, *api.Error) {
	if err := config.CheckUpdate(old.Config); err != nil {
		return nil, err
	}
	s := *old
	s.Config = config
	if err := p.admit(&s, charge(config)-charge(old.Config), limits); err != nil {
		return nil, err
	}
	if growth := reservation(config) - reservation(old.Config); growth > 0 && !p.canGrow(old, growth) {
		return nil, errNoSpace(config.Storage)
	}
	scales, moves := config.Replicas != old.Config.Replicas, !samePlacement(config.Placement, old.Config.Placement)
	switch {
	case !scales && !moves:
		return Change{{Stream: &s}}, nil
	case scales && moves:
		return nil, api.CodeMoveAndScale.Err()
	case old.Target == nil:
	case moves || !old.isScaling():
		return nil, old.errMoving()
	case config.Replicas == old.Origin.Replicas:
		s.Target, s.Origin = nil, nil
		return Change{{Stream: &s}}, nil
	}
	return p.startMove(*old, config, 0)
}

func (p *Planner) canGrow(stream *Stream, size int64) bool {
	s := p.newSearch(stream.Config.Storage, nil, size)
	for _, home := range stream.Homes() {
		for _, id := range p.NodesOf(home) {
			if n := p.Nodes[id]; n != nil && !s.hasSpace(n) {
				return false
			}
		}
	}
	return true
}

func (s *Stream) isScaling() bool { return s.Origin.Replicas != s.Config.Replicas }

func (s *Stream) errMoving() *api.Error {
	if s.isScaling() {
		return api.CodeScaleInProgress.Err()
	}
	return api.CodeMoveInProgress.Err()
}

func (p *Planner) startMove(s Stream, config *api.StreamConfig, exclude NodeID) (Change, *api.Error) {
	target, change, err := p.place(s.Account, config, exclude)
	if err != nil {
		return nil, err
	}
	if s.Origin == nil {
		s.Origin = &Origin{api.MoveOrigin{Replicas: s.Config.Replicas, Placement: s.Config.Placement}, p.Now}
	}
	if s.Config, s.Target, s.Move = config, &target, p.Seq+1; target == s.Home {
		s.Target, s.Origin = nil, nil
	}
	return append(change, Record{Stream: &s}), nil
}

// RemovePeer moves a stream to a home without the named node.
func (p *Planner) RemovePeer(s *Stream, peer string) (Change, *api.Error) {
	nodes := p.NodesOf(s.Home)
	node := p.Find(nodes, peer)
	switch {
	case node == 0:
		return nil, api.CodePeerNotMember.Err()
	case s.Target != nil:
		return nil, s.errMoving()
	case !p.hasMajority(nodes): // nobody could copy the messages
		return nil, api.CodeStreamOffline.Err()
	}
	change, err := p.startMove(*s, s.Config, node)
	if err != nil {
		return nil, api.CodePeerRemap.Err()
	}
	return change, nil
}

// CommitMove makes the target of a moving stream its home.
func (s Stream) CommitMove() Change {
	s.Home, s.Target, s.Origin = *s.Target, nil, nil
	return Change{{Stream: &s}}
}

// CancelMove leaves a moving stream at its home, with its former replicas and placement.
func (s Stream) CancelMove() Change {
	config := *s.Config
	config.Replicas, config.Placement = s.Origin.Replicas, s.Origin.Placement
	s.Config, s.Target, s.Origin = &config, nil, nil
	return Change{{Stream: &s}}
}

// RestartMove gives a move a new number, so that the earlier attempt cannot be committed any more.
func (v *View) RestartMove(s Stream) Change {
	s.Move = v.Seq + 1
	return Change{{Stream: &s}}
}

// Tombstone returns the record that would replace s.
func (s *Stream) Tombstone() Tombstone { return Tombstone{s.Name(), s.Created.UnixNano(), s.Home} }

// Delete deletes a stream. Its name and subjects are free at once.
func (s *Stream) Delete() Change { return Change{{Tombstone: new(s.Tombstone())}} }

// Forget removes a tombstone.
func (t Tombstone) Forget() Change { return Change{{Tombstone: &t, remove: true}} }
