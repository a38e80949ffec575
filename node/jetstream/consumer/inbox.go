package consumer

import (
	"sync"
)

const (
	// maxInboxBytes limits the events that wait for one consumer, for example while the disk hangs. Further events
	// are dropped, which clients handle like lost messages.
	maxInboxBytes = 32 << 20
	eventBytes    = 40
)

type eventKind uint8

const (
	eventAck eventKind = iota
	eventPull
	eventFlow
)

// event is a message from a client.
type event struct {
	kind eventKind
	delivery
	*content // nil for a plain acknowledgement that needs no confirmation
}

type content struct{ reply, header, body string }

type events struct {
	list  []event
	bytes int
}

// inbox passes events from the broker to the consumer's next turn.
type inbox struct {
	mu     sync.Mutex // guards events
	events *events    // nil if there are none
}

// Ack queues an acknowledgement. rest comes from [Account.SplitReply]. Like Pull and Flow, it never blocks, copies
// its arguments, and leaves it to the caller to call Wake.
func (c *Consumer) Ack(rest, reply, body []byte) {
	d, ok := parseDelivery(rest)
	if !ok {
		return
	}
	e := event{kind: eventAck, delivery: d}
	if len(reply) > 0 || len(body) > 0 && string(body) != "+ACK" {
		e.content = &content{reply: string(reply), body: string(body)}
	}
	c.post(e)
}

// Pull queues a request for messages.
func (c *Consumer) Pull(reply, body []byte) {
	c.post(event{kind: eventPull, content: &content{reply: string(reply), body: string(body)}})
}

// Flow queues the response to the flow control request with the given ID.
func (c *Consumer) Flow(id, header []byte) {
	c.post(event{kind: eventFlow, content: &content{header: string(header), body: string(id)}})
}

func (c *Consumer) post(e event) {
	in := &c.inbox
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.events == nil {
		in.events = c.account.pool.inboxes.Get().(*events)
	}
	if q := in.events; q.bytes < maxInboxBytes {
		q.list = append(q.list, e)
		if q.bytes += eventBytes; e.content != nil {
			q.bytes += eventBytes + len(e.reply) + len(e.header) + len(e.body)
		}
	}
}

// executeEvents empties the inbox.
func (t *turn) executeEvents() {
	t.inbox.mu.Lock()
	q := t.inbox.events
	t.inbox.events = nil
	t.inbox.mu.Unlock()
	if q == nil {
		return
	}
	for i := range q.list {
		switch e := &q.list[i]; e.kind {
		case eventAck:
			t.executeAck(e)
		case eventPull:
			t.executePull(e.reply, e.body)
		case eventFlow:
			t.executeFlow(e.body, []byte(e.header))
		}
	}
	clear(q.list)
	*q = events{list: q.list[:0]}
	t.account.pool.inboxes.Put(q)
}
