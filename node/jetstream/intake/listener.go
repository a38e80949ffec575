package intake

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"shoal/wire"
)

// Listener holds the subscriptions of a stream, or those of the API. Without a handler it is idle, and holds its
// messages.
type Listener struct {
	intake  *Intake
	name    string
	handle  func(*wire.Op)
	backlog *backlog // nil once the handler has got all held messages

	mu       sync.Mutex        // guards the rest; never taken in the intake
	sids     map[string]string // by subject
	queue    string
	replaced []string // the subscriptions in the previous queue group
	closed   bool
}

// Listener returns the idle listener of that name, or else a new one.
func (in *Intake) Listener(name string) (l *Listener) {
	in.With(func() {
		if l = in.byName[name]; l == nil || l.handle != nil {
			l = &Listener{intake: in, name: name, backlog: new(backlog)}
			in.byName[name] = l
		}
	})
	return l
}

// Serve passes the held messages to handle, and then all further ones.
func (l *Listener) Serve(handle func(*wire.Op)) {
	l.intake.With(func() { l.handle = handle })
	l.intake.drain(&l.backlog, func(_ []byte, op *wire.Op) { handle(op) })
}

// Idle undoes Serve.
func (l *Listener) Idle() { l.intake.With(func() { l.handle, l.backlog = nil, new(backlog) }) }

func (l *Listener) take(op *wire.Op) {
	switch {
	case l == nil:
	case l.backlog != nil:
		l.backlog.add("", op)
	default:
		l.handle(op)
	}
}

// Subscribe subscribes to exactly the given subjects. It unsubscribes first, so that no message arrives twice.
//
// The queue group may change between none and a [pubsub.HandOverQueue]. The previous subscriptions then take the
// messages that are on their way, until Settle.
func (l *Listener) Subscribe(subjects []string, queue string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		subjects = nil
	}
	sids := make(map[string]string, len(subjects))
	for _, subject := range subjects {
		sids[subject] = l.sids[subject]
	}
	for subject, sid := range l.sids {
		if sids[subject] == "" {
			l.intake.unsubscribe(sid)
		}
	}
	for subject, old := range sids {
		if old == "" || queue != l.queue {
			sids[subject] = l.intake.subscribe(subject, queue, l)
		}
		if old != "" && queue != l.queue {
			l.intake.local.Withdraw(old)
			l.replaced = append(l.replaced, old)
		}
	}
	l.sids, l.queue = sids, queue
}

// Settle ends the subscriptions that Subscribe has replaced.
func (l *Listener) Settle() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, sid := range l.replaced {
		l.intake.unsubscribe(sid)
	}
	l.replaced = nil
}

// Withdraw tells other servers to send no further messages. Those that are on their way are still taken.
func (l *Listener) Withdraw() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, sid := range l.sids {
		l.intake.local.Withdraw(sid)
	}
}

// Close ends all subscriptions for good. When it returns, the handler has got the last message.
func (l *Listener) Close() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.Subscribe(nil, "")
	l.Settle()
	l.intake.With(func() {
		if l.intake.byName[l.name] == l {
			delete(l.intake.byName, l.name)
		}
	})
}

// Interest describes the subscriptions of a listener.
type Interest struct {
	Name     string   `state:"1"`
	Subjects []string `state:"2"`
	Queue    string   `state:"3"`
}

// Interest describes the current subscriptions.
func (l *Listener) Interest() Interest {
	l.mu.Lock()
	defer l.mu.Unlock()
	return Interest{l.name, slices.Sorted(maps.Keys(l.sids)), l.queue}
}

// Listen returns an idle listener with the given subscriptions.
func (in *Intake) Listen(i Interest) *Listener {
	l := in.Listener(i.Name)
	l.Subscribe(i.Subjects, i.Queue)
	return l
}

// IdleListeners returns the listeners without a handler, sorted by name.
func (in *Intake) IdleListeners() (list []*Listener) {
	in.With(func() {
		list = slices.DeleteFunc(slices.Collect(maps.Values(in.byName)), func(l *Listener) bool { return l.handle != nil })
	})
	slices.SortFunc(list, func(a, b *Listener) int { return cmp.Compare(a.name, b.name) })
	return list
}
