package pubsub

import "iter"

// SampleSubscriptions yields up to about limit subscriptions of clients, and does no work for the others. It
// yields all subscriptions of a client or none, so that the counters of two samples can be compared.
func (b *Broker) SampleSubscriptions(limit int) iter.Seq[Subscription] {
	return func(yield func(Subscription) bool) {
		left := limit
		for _, c := range b.sessions.allClients() {
			if c.subs.len() > left {
				continue
			}
			for _, s := range c.subs.all() {
				left--
				if !yield(s.describe()) {
					return
				}
			}
		}
	}
}
