package cluster

import (
	"context"
	"errors"
	"reflect"
	"slices"

	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/catalog"
)

var errChanged = errors.New("the replica has changed meanwhile")

func nameOf(s *streams.Stream) catalog.Name {
	return catalog.Name{Account: s.Account(), Stream: s.Name()}
}

func hasConfig(s *streams.Stream, record *catalog.Stream) bool {
	return reflect.DeepEqual(s.Config(), record.Config) || s.Config().Equal(record.Config)
}

func homeAt(group uint32, node NodeID) catalog.Home {
	if group < catalog.GroupID {
		return catalog.Home{Group: group, Node: node}
	}
	return catalog.Home{Group: group}
}

func (c *Cluster) homeOf(r *streams.Replica) catalog.Home { return homeAt(r.Group(), c.ID()) }

// wakeStream reconciles a name in a group, if this node leads it.
func (c *Cluster) wakeStream(group uint32, name catalog.Name) {
	if c.leading(group) != nil {
		c.wakeJob(jobKey{streamJob, group, name}, nil)
	}
}

func (c *Cluster) wakeHomes(name catalog.Name, homes ...catalog.Home) {
	for _, home := range homes {
		if home == homeAt(home.Group, c.ID()) {
			c.wakeStream(home.Group, name)
		}
	}
}

// scanner goes through all streams of a replica when its handles have been replaced.
type scanner struct {
	*Cluster
	seen map[*streams.Replica]scanMark
}

type scanMark struct {
	generation uint64
	leads      bool
}

func (s *scanner) step() {
	seen := map[*streams.Replica]scanMark{}
	for _, r := range s.Engine().Replicas() {
		mark := scanMark{r.Status().Generation, r.IsLeader()}
		if old, ok := s.seen[r]; !ok || old != mark {
			s.scanReplica(r, mark.leads)
			if g := s.groupRecord(r.Group()); mark.leads && g != nil {
				s.log.Info("This node leads a stream group", "group", g.Name())
			}
		}
		seen[r] = mark
	}
	s.seen = seen
}

func (c *Cluster) scanReplica(r *streams.Replica, leads bool) {
	if r.Group() == catalog.GroupID {
		return
	}
	names := fromView(c, func(v *catalog.View) []catalog.Name { return v.NamesAt(c.homeOf(r)) })
	for _, s := range r.Streams() {
		names = append(names, nameOf(s))
	}
	if leads {
		names = append(names, c.mover.names(r)...)
	}
	done := make(map[catalog.Name]bool, len(names)/2)
	for _, name := range names {
		if !done[name] {
			done[name] = true
			c.notify(name)
			c.wakeStream(r.Group(), name)
		}
	}
}

// wanted returns what the view says about a name in a replica. The record is nil unless the replica is its home.
func (c *Cluster) wanted(r *streams.Replica, name catalog.Name) (record *catalog.Stream, deleted []catalog.Tombstone) {
	c.withView(func(v *catalog.View) {
		if s := v.Stream(name); s != nil && s.Home == c.homeOf(r) {
			record = s
		}
		deleted = v.Tombstones(c.homeOf(r), name)
	})
	return record, deleted
}

func isRecordOf(record *catalog.Stream, s *streams.Stream) bool {
	return record != nil && s != nil && s.Created().Equal(record.Created)
}

// reconcileStream takes one step that makes a name in a replica agree with the catalog. The change that the step
// causes wakes the next one. A stale view only raises the suspicion: the step follows from a synced one.
func (c *Cluster) reconcileStream(ctx context.Context, r *streams.Replica, name catalog.Name) error {
	if handled, err := c.mover.reconcile(ctx, r, name); handled || err != nil {
		return err
	}
	generation, s := r.Status().Generation, r.Stream(name.Account, name.Stream)
	record, deleted := c.wanted(r, name)
	if len(deleted) == 0 && (s == nil && record == nil || isRecordOf(record, s) && hasConfig(s, record)) {
		return nil
	}
	if err := c.Sync(ctx); err != nil {
		return err
	}
	if record, deleted = c.wanted(r, name); len(deleted) > 0 { // a deposed leader might not see the stream
		if err := r.Sync(ctx); err != nil {
			return err
		}
	}
	if handled, err := c.mover.reconcile(ctx, r, name); handled || err != nil {
		return err
	}
	if r.Stream(name.Account, name.Stream) != s || !r.IsLeader() || r.Status().Generation != generation {
		return errChanged
	}
	// Proposals are awaited without a time limit, so that none takes effect after a later step.
	propose := func(f func(done func(streams.Result))) error { return asError(streams.Wait(f).Err) }
	switch {
	case s != nil && slices.Contains(deleted, catalog.Tombstone{Name: name, Created: s.Created().UnixNano(), Home: c.homeOf(r)}):
		return propose(s.Delete)
	case len(deleted) > 0:
		return asError(c.submit(ctx, &changeRequest{Op: opForget, Name: name, Created: deleted[0].Created, Home: deleted[0].Home}))
	case s == nil && record != nil:
		c.setLimits(r, []string{name.Account})
		return propose(func(done func(streams.Result)) { r.CreateStream(name.Account, record.Config, record.Created, done) })
	case s != nil && !isRecordOf(record, s):
		return c.reconcileUnlisted(ctx, s)
	case s != nil && !hasConfig(s, record):
		return propose(func(done func(streams.Result)) { s.Update(record.Config, done) })
	}
	return nil
}

// reconcileUnlisted deals with a stream that the catalog does not know. It never deletes messages.
func (c *Cluster) reconcileUnlisted(ctx context.Context, s *streams.Stream) error {
	name, home := nameOf(s), c.homeOf(s.Replica())
	log := c.log.With("account", name.Account, "stream", name.Stream)
	if !home.IsLocal() {
		if s.State().Msgs == 0 { // a former leader has created it too late
			return asError(streams.Wait(s.Delete).Err)
		}
		log.Error("A stream is not served, because the catalog does not list it", "group", home.Group)
		return nil
	}
	if own, _ := c.ownStatus(); slices.Contains(own.Kept, name) {
		return nil
	}
	config := *s.Config()
	config.Replicas = 1
	d, err := c.change(ctx, &changeRequest{Op: opAdopt, Name: name, Created: s.Created().UnixNano(), Home: home, Config: &config})
	switch {
	case d.Changed:
		log.Info("A stream of this node is now part of the cluster")
	case err != nil && (err.Code == api.CodeStreamNameInUse || err.Code == api.CodeSubjectsOverlap):
		c.withNotes(func(n *notes) { n.kept = append(n.kept, name) })
		c.publishStatus()
		log.Error("A stream of this node is kept but not served, because a stream of the cluster has its name or subjects; " +
			"to serve it, delete the other stream and restart this server")
		return nil
	}
	return asError(err)
}
