package pubsub

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// subscribed returns a broker with one subscription on each of n subjects, and the subjects.
func subscribed(t testing.TB, n int) (*Broker, [][]byte) {
	broker := newBroker(t, Options{})
	null := newDevNull(t)
	c := newClient(broker, null)
	var subjects [][]byte
	for i := range n {
		s := &subscription{session: &c.Session, subject: fmt.Sprintf("region.%d.device.%d.status", i%50, i), sid: fmt.Sprint(1000 + i)}
		broker.accounts.global.index.Insert(s.subject, "", s)
		subjects = append(subjects, []byte(s.subject))
	}
	return broker, subjects
}

// BenchmarkLookup measures the cost of finding the receivers of a message.
func BenchmarkLookup(b *testing.B) {
	for _, bench := range []struct {
		name     string
		subjects int
	}{
		{"same subject", 1},
		{"100 subjects", 100}, // all in the cache
		{"50000 subjects", 50_000},
	} {
		b.Run(bench.name, func(b *testing.B) {
			broker, subjects := subscribed(b, bench.subjects)
			publisher := newClient(broker, newDevNull(b))
			c := &publisher.resume().cache
			for range 3 {
				for _, s := range subjects {
					c.lookup(s)
				}
				c.endBatch()
			}
			b.ReportAllocs()
			i, at := 0, 0
			for b.Loop() {
				if len(c.lookup(subjects[at]).groups) != 1 {
					b.Fatal("not found")
				}
				if at++; at == len(subjects) {
					at = 0
				}
				if i++; i%100 == 0 {
					c.endBatch()
				}
			}
		})
	}
}

// TestCacheAdmitsAlternatingSubjects looks up a few thousand subjects repeatedly in the same order. Many
// share a slot in the table of subjects seen once, and must not keep each other out of the cache.
func TestCacheAdmitsAlternatingSubjects(t *testing.T) {
	broker, subjects := subscribed(t, 2000)
	c := &newClient(broker, newDevNull(t)).resume().cache
	random := rand.New(rand.NewPCG(1, 2))
	order := make([]int, 3*len(subjects))
	different := make(map[int]bool)
	for i := range order {
		order[i] = random.IntN(len(subjects))
		different[order[i]] = true
	}
	for range 100 {
		for _, i := range order {
			c.lookup(subjects[i])
		}
		c.endBatch()
	}
	if c.admitted < len(different)*99/100 {
		t.Errorf("%d of %d subjects are remembered", c.admitted, len(different))
	}
}

// TestCacheEvictsUnusedEntries looks up many inboxes twice each in two accounts, as multi-part responses do.
// They must neither accumulate nor evict the subjects in use.
func TestCacheEvictsUnusedEntries(t *testing.T) {
	const inboxes = 5 * maxUnswept
	broker, subjects := subscribed(t, 100)
	c := &newClient(broker, newDevNull(t)).resume().cache
	global := c.account
	for _, s := range subjects {
		c.lookup(s)
		c.lookup(s)
	}
	peak := int64(0)
	for i := range inboxes {
		for _, a := range []*account{broker.accounts.system, global} {
			c.useAccount(a)
			for range 2 {
				c.lookup(fmt.Appendf(nil, "_INBOX.%d", i))
			}
		}
		before := c.resolved
		if c.lookup(subjects[i%len(subjects)]); c.resolved != before {
			t.Fatalf("after %d inboxes, a subject is looked up anew", i)
		}
		c.endBatch()
		peak = max(peak, c.bytes)
	}
	if limit := int64(2 * maxUnswept * (entryBytes + len("_INBOX.10000"))); peak > limit {
		t.Errorf("up to %d bytes are remembered, of %d inboxes that are used no more", peak, inboxes)
	}
	if got := broker.cached.Load(); got != int64(c.admitted) {
		t.Errorf("the node counts %d entries, there are %d", got, c.admitted)
	}
	if got := broker.cacheBytes.Load(); got != c.bytes {
		t.Errorf("the node counts %d bytes, the cache %d", got, c.bytes)
	}
	c.reset()
	if bytes, entries := broker.cacheBytes.Load(), broker.cached.Load(); bytes != 0 || entries != 0 {
		t.Errorf("%d bytes of %d entries are left of an empty cache", bytes, entries)
	}
}
