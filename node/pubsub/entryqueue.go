package pubsub

// EntryQueue names a queue group of [Local] clients whose member is not chosen at random. A server uses its own
// member if it has one, and otherwise always the same peer while that is healthy. So the messages of a client stay
// in order, and depend on as few servers as possible.
const EntryQueue = "$SHOAL.entry"

// resolveEntry adds this server's member of [EntryQueue] to e, or reports false if there is none. The member acts as
// a plain subscription, which is cheaper, except for the messages of a peer, which has made the choice.
func (c *cache) resolveEntry(e *entry, subject []byte, members []*subscription, admitted bool) bool {
	for _, s := range members {
		if !s.session.isLocal {
			continue
		}
		r := c.receiver(s.session)
		if g := c.clientGroup(subject, r, s, c.nextKey(r, s, ""), false, admitted); c.self.isRoute && !c.toPeers {
			e.queues = append(e.queues, queueGroup{name: EntryQueue, members: []*group{g}})
		} else {
			e.groups = append(e.groups, g)
		}
		return true
	}
	return false
}

// pickOldest chooses the member on the oldest connection that is not penalized, or else any member.
func (q *queueGroup) pickOldest() (oldest *group) {
	for _, g := range q.members {
		if s := g.subs[0]; s.session.isRoute && !s.isFallback() && (oldest == nil || s.session.ID < oldest.subs[0].session.ID) {
			oldest = g
		}
	}
	if oldest == nil {
		return q.pickWeighted()
	}
	return oldest
}
