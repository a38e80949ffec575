package clients

import (
	"strings"
	"sync"
	"time"

	"shoal/node/pubsub"
	"shoal/node/transport"
)

// closedClients holds the most recently closed connections.
type closedClients struct {
	mu   sync.Mutex   // guards the fields below
	ring []Connection // grows up to its limit, and is overwritten from then on
	next int          // the index of the oldest entry once the ring is full
}

// maxClosedText limits each text in the record of a closed connection, in bytes.
const maxClosedText = 128

// describeClosed returns the record of a closing client. After a failed login it has the user name that the
// client claimed. Texts are copied, so that the record keeps no other memory alive.
func (c *client) describeClosed(e *transport.Ending, subscriptions int) Connection {
	v := c.describe()
	v.IP, v.Port = c.HostPort()
	v.Stop, v.Reason = time.Now(), string(e.Reason)
	v.Subscriptions, v.Pending, v.Certificates = subscriptions, e.Pending, nil
	if e.Reason == transport.ReasonAuthFailure {
		v.User = c.claimedUser()
		if !c.connected {
			v.Account = pubsub.GlobalAccount // the client never used its provisional account
		}
	}
	for _, text := range []*string{&v.Name, &v.Lang, &v.Version, &v.User} {
		*text = strings.Clone((*text)[:min(len(*text), maxClosedText)])
	}
	return *v
}

// add records a connection and drops the oldest records above the limit.
func (t *closedClients) add(v Connection, limit int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if limit < 0 {
		limit = 0
	}
	if len(t.ring) > limit || t.next > 0 && len(t.ring) < limit {
		t.ring, t.next = t.latest(limit), 0
	}
	switch {
	case limit == 0:
	case len(t.ring) < limit:
		t.ring = append(t.ring, v)
	default:
		t.ring[t.next] = v
		t.next = (t.next + 1) % limit
	}
}

// latest returns a copy of the newest limit records, the oldest first. The caller holds mu.
func (t *closedClients) latest(limit int) []Connection {
	all := make([]Connection, 0, len(t.ring))
	all = append(all, t.ring[t.next:]...)
	all = append(all, t.ring[:t.next]...)
	return all[max(0, len(all)-limit):]
}

// all returns a copy of all records, the oldest first.
func (t *closedClients) all() []Connection {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.latest(len(t.ring))
}

// recordClosed records the end of the client and notifies the observer.
func (c *client) recordClosed(e *transport.Ending, subscriptions int) {
	v := c.describeClosed(e, subscriptions)
	c.server.closed.add(v, c.server.options().MaxClosedClients)
	c.notifyClosed(e, &v)
}

// Closed returns the records of closed connections, the oldest first.
func (s *Server) Closed() []Connection { return s.closed.all() }

// RestoreClosed adds the records of an earlier process.
func (s *Server) RestoreClosed(earlier []Connection) {
	t := &s.closed
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ring, t.next = append(earlier, t.latest(len(t.ring))...), 0
	t.ring = t.latest(max(0, s.options().MaxClosedClients))
}
