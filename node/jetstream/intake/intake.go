package intake

import (
	"bytes"
	"cmp"
	"log/slog"
	"math"
	"sync"

	"shoal/node/pubsub"
	"shoal/wire"
)

// API is the name of the listener for requests and acknowledgements. The others have the names of their streams.
const API = ""

// Intake is the sink of one account. Its methods are safe for concurrent use.
type Intake struct {
	local  *pubsub.Local
	log    *slog.Logger
	parser wire.Parser // belongs to Take

	subscribing sync.Mutex // held while a subscription is added

	mu     sync.Mutex // guards the rest, and the handler and backlog of each listener; held while a handler runs
	bySID  map[string]*Listener
	byName map[string]*Listener // the latest listener of each name
	// newest is the target of the subscription that is being added. Messages may arrive before its ID is known.
	newest *Listener
	flush  func()
	held   *backlog // nil unless all messages are held
}

// Open returns an intake without listeners. The caller closes it.
func Open(broker *pubsub.Broker, account string, log *slog.Logger) (_ *Intake, err error) {
	in := &Intake{log: log.With("account", account), bySID: map[string]*Listener{}, byName: map[string]*Listener{}, flush: func() {}}
	// The senders have checked the length of each line.
	in.parser = wire.Parser{Role: wire.FromServer, Headers: true, MaxControlLine: math.MaxInt - 1}
	if in.local, err = broker.NewLocal(pubsub.LocalOptions{Account: account, Sink: in}); err != nil {
		return nil, err
	}
	return in, nil
}

// Close returns when the last message is taken.
func (in *Intake) Close() { in.local.Close() }

// AfterBatch sets the function that runs when the handlers have got a batch of messages.
func (in *Intake) AfterBatch(flush func()) { in.With(func() { in.flush = flush }) }

// HasInterest reports whether a message on subject has another receiver.
func (in *Intake) HasInterest(subject string) bool { return in.local.HasInterest(subject) }

// With runs f as a part of the intake, between two batches of messages.
func (in *Intake) With(f func()) {
	in.mu.Lock()
	defer in.mu.Unlock()
	f()
}

// subscribe passes the messages on a valid subject to l. It does nothing after Close.
func (in *Intake) subscribe(subject, queue string, l *Listener) (sid string) {
	in.subscribing.Lock()
	defer in.subscribing.Unlock()
	in.With(func() { in.newest = l })
	// An account that imports another one's messages must not execute that account's requests.
	sid, _ = in.local.Subscribe(pubsub.LocalSubscription{Subject: subject, Queue: queue, NoImports: l.name == API, NoUnpack: true, Fenced: l.name != API})
	in.With(func() { in.bySID[sid], in.newest = l, nil })
	return sid
}

func (in *Intake) unsubscribe(sid string) {
	in.local.Unsubscribe(sid)
	in.With(func() { delete(in.bySID, sid) })
}

// Take implements [transport.Sink].
func (in *Intake) Take(b []byte) {
	in.mu.Lock()
	defer in.mu.Unlock()
	var sid []byte
	var l *Listener
	for op := &in.parser.Op; len(b) > 0; {
		n, err := in.parser.Next(b)
		if err != nil || n == 0 {
			in.log.Error("Cannot parse messages for streams", "error", err)
			in.parser.Reset()
			break
		}
		b = b[n:]
		if op.Verb != wire.Msg && op.Verb != wire.HMsg {
			continue
		}
		if IsAPISubject(op.Reply) {
			op.Reply = nil // the response would be a request that no permission has checked
		}
		if !bytes.Equal(op.SID, sid) {
			l, sid = cmp.Or(in.bySID[string(op.SID)], in.newest), op.SID
		}
		if in.held != nil && l != nil {
			in.held.add(l.name, op)
		} else {
			l.take(op)
		}
	}
	in.flush()
}

// Pending implements [transport.Sink]. A full queue refuses publishes. It never slows down the publisher, whose
// connection also carries core messages.
func (in *Intake) Pending() int { return 0 }

// IsAPISubject reports whether subject addresses the API, with or without a domain.
func IsAPISubject(subject []byte) bool {
	rest, ok := bytes.CutPrefix(subject, []byte("$JS."))
	if !ok {
		return false
	}
	first, rest, _ := bytes.Cut(rest, []byte{'.'})
	return string(first) == "API" || bytes.HasPrefix(rest, []byte("API."))
}
