package pubsub

import (
	"sync"

	"shoal/wire"
)

// inbox parses the output for a [Local] and calls its handlers. One goroutine at a time writes to it.
type inbox struct {
	parser wire.Parser
	rest   []byte // the start of an incomplete operation

	mu       sync.Mutex // guards handlers
	handlers map[string]func(*Message)
}

func (i *inbox) setHandler(sid string, f func(*Message)) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if f == nil {
		delete(i.handlers, sid)
	} else {
		i.handlers[sid] = f
	}
}

// Write implements [io.Writer].
func (i *inbox) Write(b []byte) (int, error) {
	i.rest = append(i.rest, b...)
	left := i.rest
	for {
		n, err := i.parser.Next(left)
		if err != nil {
			return 0, err
		}
		if n == 0 {
			break
		}
		i.receive(&i.parser.Op)
		left = left[n:]
	}
	if i.rest = append(i.rest[:0], left...); len(left) == 0 && cap(i.rest) > maxBuffer {
		i.rest, i.parser.Op = nil, wire.Op{}
	}
	return len(b), nil
}

func (i *inbox) receive(op *wire.Op) {
	if op.Verb != wire.Msg && op.Verb != wire.HMsg {
		return
	}
	i.mu.Lock()
	handle := i.handlers[string(op.SID)]
	i.mu.Unlock()
	if handle == nil {
		return // the subscription has ended
	}
	m := &Message{Subject: string(op.Subject), Reply: string(op.Reply)}
	if op.HeaderLen > 0 {
		m.Header = append(m.Header, op.Payload[:op.HeaderLen]...)
	}
	m.Payload = append(m.Payload, op.Payload[op.HeaderLen:]...)
	handle(m)
}
