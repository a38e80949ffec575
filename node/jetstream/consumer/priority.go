package consumer

import (
	"crypto/rand"

	"shoal/streams/api"
)

// pin identifies the only client that gets messages under the policy pinned_client.
type pin struct {
	id             string
	since, renewed instant
}

// isStandby reports whether the priority policy keeps messages from a request for now.
func (t *turn) isStandby(r *request, unread uint64) bool {
	if t.config.PriorityPolicy == api.PriorityOverflow && (r.MinPending > 0 || r.MinAckPending > 0) {
		reaches := func(n uint64, threshold int64) bool { return threshold > 0 && n >= uint64(threshold) }
		return !reaches(unread, r.MinPending) && !reaches(uint64(t.unacked.len()), r.MinAckPending)
	}
	return t.pull.pin != nil && r.PinID == ""
}

// renewPin restarts the timeout if a new request comes from the pinned client. It reports false if the request names
// another pin.
func (t *turn) renewPin(r *request) bool {
	p := t.pull.pin
	if p != nil && r.PinID == p.id {
		p.renewed = t.now
		return true
	}
	return p == nil || r.PinID == ""
}

// claimPin pins the client of r if none is pinned. It reports whether r has the current pin.
func (t *turn) claimPin(r *request) bool {
	if t.pull.pin == nil && r.PinID == "" {
		r.PinID = rand.Text()[:22]
		t.pull.pin = &pin{id: r.PinID, since: t.now, renewed: t.now}
		t.wakeBy(t.now.add(t.config.PriorityTimeout))
		t.advise("PINNED", "consumer_group_pinned", fields{"account": t.account.name, "group": t.config.PriorityGroups[0], "pinned_id": r.PinID})
	}
	return t.pull.pin != nil && r.PinID == t.pull.pin.id
}

// checkPin releases a client that has stopped asking.
func (t *turn) checkPin() {
	if p := t.pull.pin; p != nil {
		if deadline := p.renewed.add(t.config.PriorityTimeout); deadline > t.now {
			t.wakeBy(deadline)
		} else {
			t.unpin(t.config.PriorityGroups[0], "timeout")
		}
	}
}

func (t *turn) unpin(group, reason string) {
	t.pull.pin = nil
	t.advise("UNPINNED", "consumer_group_unpinned", fields{"account": t.account.name, "group": group, "reason": reason})
}

// Unpin releases the pinned client, so that another one takes over.
func (c *Consumer) Unpin(group string) {
	c.do(func(t *turn) { t.unpin(group, "admin") })
	c.Wake()
}
