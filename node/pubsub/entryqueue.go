package pubsub

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// EntryQueue names a queue group of [Local] clients whose member is not chosen at random. A server uses its own
// member if it has one, and otherwise always the same peer while that is healthy. So the messages of a client stay
// in order, and depend on as few servers as possible.
const EntryQueue = "$SHOAL.entry"

const handOverPrefix = "$SHOAL.next."

// HandOverQueue returns the queue group in which subscriptions with the given key pass from one [Local] to another.
// Its member is chosen like that of [EntryQueue]. A member gets nothing while its client has the same subscription
// without a group. So the client can change between the two, and gets each message once.
func HandOverQueue(key string) string {
	return fmt.Sprintf("%s%.8x", handOverPrefix, sha256.Sum256([]byte(key)))
}

func isHandOverQueue(name string) bool { return strings.HasPrefix(name, handOverPrefix) }

// isSticky reports whether the member of a queue group is not chosen at random.
func isSticky(name string) bool { return name == EntryQueue || isHandOverQueue(name) }

// resolveEntry adds this server's member of a sticky group to e, or reports false if there is none. The member acts as
// a plain subscription, which is cheaper, except for the messages of a peer, which has made the choice.
func (c *cache) resolveEntry(e *entry, subject []byte, members []*subscription, admitted bool) bool {
	for _, member := range members {
		if !member.session.isLocal {
			continue
		}
		s, localSubject, ok := c.target(member, subject)
		if !ok {
			continue
		}
		isTwin := func(plain *subscription) bool { return plain.session == s.session && plain.subject == member.subject }
		if isHandOverQueue(s.queue) && slices.ContainsFunc(c.result.Plain, isTwin) {
			return true
		}
		r := c.receiver(s.session)
		if g := c.clientGroup(subject, r, s, c.nextKey(r, s, localSubject), false, admitted); c.self.isRoute && !c.toPeers {
			e.queues = append(e.queues, queueGroup{name: s.queue, members: []*group{g}})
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
