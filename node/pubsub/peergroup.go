package pubsub

import (
	"slices"

	"shoal/subjects"
)

// resolveQueue fills in a queue group of an entry.
func (c *cache) resolveQueue(e *entry, subject []byte, found *subjects.Group[*subscription], admitted bool) {
	if isSticky(found.Name) && c.resolveEntry(e, subject, found.Members, admitted) {
		return
	}
	q := queueGroup{name: found.Name}
	for _, s := range found.Members {
		if c.isExcluded(s, subject) {
			continue
		}
		if s.session.isRoute {
			q.remote = true
			q.members = append(q.members, c.remoteMember(e, subject, s, admitted))
			continue
		}
		s, localSubject, ok := c.target(s, subject)
		if !ok {
			continue
		}
		r := c.receiver(s.session)
		q.members = append(q.members, c.clientGroup(subject, r, s, c.nextKey(r, s, localSubject), s.limit.Load() > 0, admitted))
	}
	if len(q.members) > 0 {
		e.queues = append(e.queues, q)
	}
}

// remoteMember returns the group for a remote queue member, and adds its peer to e.peers.
func (c *cache) remoteMember(e *entry, subject []byte, s *subscription, admitted bool) *group {
	g := c.newGroup(0, c.receiver(s.session), s, admitted)
	g.peer = c.peerGroup(e, subject, s, admitted)
	return g
}

// peerGroup returns the group for the peer that owns s, and adds it to e.peers if necessary.
func (c *cache) peerGroup(e *entry, subject []byte, s *subscription, admitted bool) *group {
	for _, g := range e.peers {
		if g.subs[0].session == s.session {
			return g
		}
	}
	g := c.routedGroup(subject, s, admitted)
	e.peers = append(e.peers, g)
	return g
}

// resolvePeers adds the peers with plain interest to e. They share one rendering unless queue groups must be
// named.
func (c *cache) resolvePeers(e *entry, subject []byte, admitted bool) {
	if len(c.remote) == 0 {
		return
	}
	if len(e.peers) > 0 {
		for _, s := range c.remote {
			c.peerGroup(e, subject, s, admitted).plain = true
		}
		return
	}
	first := len(e.groups)
	for _, s := range c.remote {
		alike := func(g *group) bool {
			other := g.subs[0].session
			return g.noHeaders == !s.session.headers.Load() && other.route.scope.IsDedicated() == s.session.route.scope.IsDedicated()
		}
		i := slices.IndexFunc(e.groups[first:], alike)
		if i < 0 {
			e.groups = append(e.groups, c.routedGroup(subject, s, admitted))
			continue
		}
		// A peer may have several patterns that match; it gets one copy.
		g := e.groups[first+i]
		if !slices.ContainsFunc(g.subs, func(o *subscription) bool { return o.session == s.session }) {
			c.join(g, c.receiver(s.session), s)
		}
	}
	for _, g := range e.groups[first:] {
		if len(g.subs) > 1 {
			c.internSet(g)
		}
	}
}

// routedGroup returns a new group for peers, with s as its first subscription.
func (c *cache) routedGroup(subject []byte, s *subscription, admitted bool) *group {
	account := c.account.name + " "
	if s.session.route.scope.IsDedicated() {
		account = ""
	}
	n := len("HMSG ") + len(account) + len(subject) + len(" ")
	g := c.newGroup(2*n, c.receiver(s.session), s, admitted)
	for _, verb := range [...]string{"HMSG ", "RMSG "} {
		g.prefix = append(g.prefix, verb...)
		g.prefix = append(g.prefix, account...)
		g.prefix = append(g.prefix, subject...)
		g.prefix = append(g.prefix, ' ')
	}
	g.prefix, g.barePrefix = g.prefix[:n:n], g.prefix[n:]
	g.noHeaders, g.routed = !s.session.headers.Load(), true
	return g
}
