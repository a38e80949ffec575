package pubsub

import (
	"cmp"
	"slices"
	"strings"

	"shoal/subjects"
)

// Subscription describes a subscription at one moment.
type Subscription struct {
	// Subject may have wildcards. Queue is empty outside of queue groups. SID is the ID that the subscriber
	// chose.
	Account, Subject, Queue, SID string
	// Msgs counts the delivered messages. The subscription ends after Max messages; 0 is no limit.
	Msgs, Max int64
	// Connection is the ID of the connection.
	Connection uint64
}

func (s *subscription) describe() Subscription {
	return Subscription{s.account.Load().name, s.subject, s.queue, s.sid, s.delivered.Load(), s.limit.Load(), s.session.ID}
}

// Subscriptions describes the subscriptions of a connection.
func (c *Session) Subscriptions() []Subscription {
	all := c.subs.all()
	list := make([]Subscription, len(all))
	for i, s := range all {
		list[i] = s.describe()
	}
	slices.SortFunc(list, func(a, b Subscription) int {
		// SIDs are usually numbers.
		return cmp.Or(cmp.Compare(len(a.SID), len(b.SID)), strings.Compare(a.SID, b.SID))
	})
	return list
}

// SubscriptionQuery selects subscriptions of clients. Zero fields select everything.
type SubscriptionQuery struct {
	// Offset and Limit select a page of the result.
	Offset, Limit int
	// Account is the name of the account.
	Account string
	// Subject selects the subscriptions that match it.
	Subject string
}

// Subscriptions returns a page of the subscriptions that q selects, ordered by connection, and their total
// number.
func (b *Broker) Subscriptions(q SubscriptionQuery) (page []Subscription, total int) {
	all := b.sessions.allClients()
	if q.Subject == "" {
		capacity := 0
		for _, c := range all {
			capacity += c.subs.len()
		}
		if q.Limit > 0 {
			capacity = min(capacity, q.Limit)
		}
		page = make([]Subscription, 0, capacity) // growing a large slice would double its cost
	}
	for _, c := range all {
		if q.Account != "" && c.account.Load().name != q.Account {
			continue
		}
		if q.Subject == "" && (total+c.subs.len() <= q.Offset || q.Limit > 0 && len(page) >= q.Limit) {
			total += c.subs.len()
			continue
		}
		for _, s := range c.Subscriptions() {
			if q.Subject != "" && !subjects.Match(s.Subject, q.Subject) {
				continue
			}
			if total >= q.Offset && (q.Limit == 0 || len(page) < q.Limit) {
				page = append(page, s)
			}
			total++
		}
	}
	return page, total
}

// IndexStats holds the statistics of the subscription index, for clients and peers together.
type IndexStats struct {
	// Subscriptions is the current number of subscriptions.
	Subscriptions int
	// Inserted and Removed count the changes since the start.
	Inserted, Removed uint64
	// Cached is the number of entries in the readers' caches.
	Cached int
}

// Index returns the statistics of one account, or of all if account is empty. Cached is set only for all
// accounts.
func (b *Broker) Index(account string) IndexStats {
	var s IndexStats
	for name, a := range b.accounts.all() {
		if account != "" && name != account {
			continue
		}
		inserted, live := a.index.Inserted(), a.index.Len()
		s.Subscriptions += live
		s.Inserted += inserted
		s.Removed += inserted - min(inserted, uint64(live))
	}
	if account == "" {
		s.Cached = int(b.cached.Load())
	}
	return s
}

// Subscribers counts the subscriptions of clients that match subject or, if subject has wildcards, that it
// covers. A non-empty queue counts only that group. ok reports whether the account has clients on this
// broker.
func (b *Broker) Subscribers(account, subject, queue string) (count int, ok bool) {
	a := b.accounts.get(account)
	if a == nil || a.clients.Load() == 0 {
		return 0, false
	}
	for _, c := range b.sessions.allClients() {
		if c.account.Load() != a {
			continue
		}
		for _, s := range c.subs.all() {
			if (queue == "" || s.queue == queue) && s.isWithin(subject) {
				count++
			}
		}
	}
	return count, true
}

func (s *subscription) isWithin(subject string) bool {
	if subjects.HasWildcard(subject) {
		return subjects.Covers(subject, s.subject)
	}
	return subjects.Match(s.subject, subject)
}

// IsSubscribed reports whether any client or peer in the client's account has subscribed to exactly this subject.
func (c *Client) IsSubscribed(subject string) bool {
	var r subjects.Result[*subscription]
	c.account.Load().index.Match([]byte(subject), &r)
	return slices.ContainsFunc(r.Plain, func(s *subscription) bool { return s.subject == subject })
}
