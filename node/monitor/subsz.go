package monitor

import (
	"fmt"
	"strings"

	"shoal/node"
	"shoal/subjects"
)

// SubszOptions are the parameters of /subsz.
type SubszOptions struct {
	// Subscriptions includes the list of subscriptions.
	Subscriptions bool `json:"subscriptions"`
	// Offset and Limit select a page of the list. A Limit below 1 means 1024.
	Offset int `json:"offset"`
	Limit  int `json:"limit"`
	// Account, if set, selects a single account.
	Account string `json:"account,omitempty"`
	// Test, if set, selects the subscriptions that match this literal subject.
	Test string `json:"test,omitempty"`
}

// Subsz is the response of /subsz.
type Subsz struct {
	header
	SublistStats
	Total         int            `json:"total"` // length of the list across all pages
	Offset        int            `json:"offset"`
	Limit         int            `json:"limit"`
	Subscriptions []Subscription `json:"subscriptions_list,omitempty"`
}

// SublistStats are the statistics of the subscription index.
type SublistStats struct {
	Subscriptions int     `json:"num_subscriptions"` // includes the interest of peers
	Cached        int     `json:"num_cache"`         // subjects in the publishers' caches
	Inserts       uint64  `json:"num_inserts"`
	Removes       uint64  `json:"num_removes"`
	Matches       uint64  `json:"num_matches"`    // receiver lookups
	HitRate       float64 `json:"cache_hit_rate"` // fraction of lookups served from a cache
	MaxFanOut     uint64  `json:"max_fanout"`     // largest number of receivers of a message
	MeanFanOut    float64 `json:"avg_fanout"`     // average number of receivers of a message
}

// Subscription describes a subscription.
type Subscription struct {
	Account    string `json:"account,omitempty"`
	AccountTag string `json:"account_tag,omitempty"` // same as Account; tools expect both
	Subject    string `json:"subject"`
	Queue      string `json:"qgroup,omitempty"`
	SID        string `json:"sid"`
	Msgs       int64  `json:"msgs"`
	Max        int64  `json:"max,omitempty"`
	Connection uint64 `json:"cid"`
}

// Subsz describes subscriptions.
func (m *Monitor) Subsz(o SubszOptions) (Subsz, error) {
	if o.Test != "" && (!subjects.Publishable(o.Test) || subjects.HasWildcard(o.Test)) {
		return Subsz{}, fmt.Errorf("test: %.40q is not a valid publish subject", o.Test)
	}
	z := Subsz{header: m.header(), Offset: max(o.Offset, 0), Limit: o.Limit}
	if z.Limit <= 0 {
		z.Limit = defaultLimit
	}
	if !m.source.Started() {
		return z, nil
	}
	z.SublistStats = m.sublist(o.Account)
	if !o.Subscriptions {
		return z, nil
	}
	page, total := m.source.Node().Subscriptions(node.SubscriptionQuery{
		Offset: z.Offset, Limit: z.Limit, Account: o.Account, Subject: o.Test,
	})
	z.Total = total
	z.Subscriptions = make([]Subscription, len(page))
	for i := range page {
		z.Subscriptions[i] = subscription(&page[i])
		z.Subscriptions[i].Account, z.Subscriptions[i].AccountTag = page[i].Account, page[i].Account
	}
	return z, nil
}

// sublist returns the index statistics of an account, or of all accounts if account is empty.
func (m *Monitor) sublist(account string) SublistStats {
	n := m.source.Node()
	index := n.Index(account)
	z := SublistStats{
		Subscriptions: index.Subscriptions,
		Cached:        index.Cached,
		Inserts:       index.Inserted,
		Removes:       index.Removed,
	}
	if account != "" {
		return z // the other statistics are not kept per account
	}
	stats := n.Stats()
	if z.Matches = stats.FanOut.Count(); z.Matches > 0 {
		z.HitRate = 1 - float64(min(stats.Resolved, z.Matches))/float64(z.Matches)
		z.MeanFanOut = float64(stats.FanOut.Sum) / float64(z.Matches)
		z.MaxFanOut = stats.FanOut.Most
	}
	return z
}

func subscription(s *node.Subscription) Subscription {
	return Subscription{
		Subject: s.Subject, Queue: s.Queue, SID: s.SID, Msgs: s.Msgs, Max: s.Max, Connection: s.Connection,
	}
}

// describeSubscriptions returns the full records of the subscriptions if all is set, and their subjects
// otherwise.
func describeSubscriptions(list []node.Subscription, all bool) (names []string, detail []Subscription) {
	if all {
		detail = make([]Subscription, len(list))
		for i := range list {
			detail[i] = subscription(&list[i])
		}
		return nil, detail
	}
	names = make([]string, len(list))
	for i := range list {
		names[i] = list[i].Subject
	}
	return names, nil
}

func join(names []string) string { return strings.Join(names, ", ") }
