package membership

import (
	"slices"
	"time"

	"github.com/hashicorp/serf/serf"
)

// eventBacklog is the capacity of the event queue. serf blocks on a full queue while it holds a lock, so the
// queue must never fill.
const eventBacklog = 4096

// maxEventBatch limits the number of queued events that are applied to the view together.
const maxEventBatch = 256

// readEvents applies serf's events to the view. It does nothing else, because serf holds a lock while it
// sends an event. It must not call any serf method that takes that lock.
func (c *Cluster) readEvents() {
	for {
		var e serf.Event
		select {
		case e = <-c.events:
		case <-c.ended:
			// The queued events no longer matter, and the queue has space for late ones.
			return
		}
		batch := c.translate(nil, e)
		for range min(len(c.events), maxEventBatch-1) { // no other goroutine receives
			batch = c.translate(batch, <-c.events)
		}
		if len(batch) == 0 {
			continue
		}
		c.view.apply(time.Now(), batch...)
		if slices.ContainsFunc(batch, func(e event) bool { return e.kind == failed }) {
			c.joiner.wakeUp() // see joiner.redial
		}
	}
}

// eventKinds maps serf's event types to this package's.
var eventKinds = map[serf.EventType]eventKind{
	serf.EventMemberJoin:   joined,
	serf.EventMemberUpdate: updated,
	serf.EventMemberLeave:  left,
	serf.EventMemberFailed: failed,
	serf.EventMemberReap:   reaped,
}

// translate appends the member events in e to batch. It passes a query to the query workers.
func (c *Cluster) translate(batch []event, e serf.Event) []event {
	switch e := e.(type) {
	case serf.MemberEvent:
		if k, ok := eventKinds[e.Type]; ok {
			for i := range e.Members {
				batch = append(batch, event{k, c.memberOf(&e.Members[i])})
			}
		}
	case *serf.Query:
		select {
		case c.queries <- e:
		default: // the queue is full; the sender gets no response
		}
	}
	return batch
}

// memberOf converts a serf member. It ignores errors, because admission has already validated the member.
func (c *Cluster) memberOf(sm *serf.Member) Member {
	m, _ := memberOf(sm)
	m.Self = m.ID == c.o.ID
	return m
}
