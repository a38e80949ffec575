package group

import (
	"math"

	"shoal/streams/journal"
)

// Replay passes the applied entries after the snapshot to apply again. Here and in the other methods of this file,
// no Work may be under way.
func (g *Group) Replay(apply func(Entry) error) error {
	for next := g.log.base() + 1; next <= g.applied; {
		entries, err := g.log.Entries(next, g.applied+1, maxApplySize)
		if err != nil {
			return g.fail(err)
		}
		for _, e := range proposed(entries) {
			if err := apply(e); err != nil {
				return err
			}
		}
		next += uint64(len(entries))
	}
	return nil
}

// Size returns the bytes of the snapshot and of the entries after it.
func (g *Group) Size() int64 {
	size := int64(len(g.log.snapshot.GetData()))
	for _, s := range g.log.slots {
		size += int64(s.size)
	}
	return size
}

// Rewrite writes the snapshot and the log again at the end of the journal, so that their old space can be recycled.
// Unlike a new snapshot, that needs no leader.
func (g *Group) Rewrite() error {
	s := g.log
	if g.err != nil {
		return g.err
	}
	entries, err := s.Entries(s.base()+1, s.last()+1, math.MaxUint64)
	if err != nil {
		return g.fail(err)
	}
	var records []journal.Record
	if s.base() > 0 {
		records = append(records, snapshotRecord(s.group, kindRestore, s.snapshot))
	}
	for _, e := range entries {
		records = append(records, entryRecord(s.group, e))
	}
	return s.journal.Replace(s.group, append(records, s.hard.record(s.group, s.base())))
}

// SaveCommit writes the commit index if no other write has taken it along. A replica that restarts without a majority
// then still has all that it had applied.
func (g *Group) SaveCommit() error {
	s := g.log
	if g.err != nil || g.saved == s.hard.commit {
		return g.err
	}
	err := s.journal.Append([]journal.Record{s.hard.record(s.group, s.base())})
	if err == nil {
		g.saved = s.hard.commit
	}
	return err
}
