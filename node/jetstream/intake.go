package jetstream

import (
	"bytes"
	"math"
	"sync"

	"shoal/node/jetstream/consumer"
	"shoal/node/pubsub"
	"shoal/wire"
)

// intake is the sink for the publishes, acknowledgements and API requests of an account. One sink takes all,
// which keeps them in the order in which a client sent them.
type intake struct {
	account *account
	local   *pubsub.Local
	parser  wire.Parser // belongs to Take

	subscribing sync.Mutex // held while a subscription is added

	mu    sync.Mutex         // guards the rest; held during Take
	bySID map[string]*stream // the value is nil for the API
	// newest is the target of the subscription that is being added. Messages may arrive before its ID is known.
	newest *stream
}

func (in *intake) open(a *account) (err error) {
	in.account, in.bySID = a, make(map[string]*stream)
	// The senders have checked the length of each line.
	in.parser = wire.Parser{Role: wire.FromServer, Headers: true, MaxControlLine: math.MaxInt - 1}
	in.local, err = a.service.broker.NewLocal(pubsub.LocalOptions{Account: a.name, Sink: in})
	return err
}

// close returns when the last message is taken.
func (in *intake) close() { in.local.Close() }

// subscribe passes the messages on a valid subject to st, or to the API if st is nil. It does nothing after close.
func (in *intake) subscribe(subject, queue string, st *stream) (sid string) {
	in.subscribing.Lock()
	defer in.subscribing.Unlock()
	in.mu.Lock()
	in.newest = st
	in.mu.Unlock()
	// An account that imports another one's messages must not execute that account's requests.
	sid, _ = in.local.Subscribe(pubsub.LocalSubscription{Subject: subject, Queue: queue, NoImports: st == nil, NoUnpack: true, Fenced: st != nil})
	in.mu.Lock()
	defer in.mu.Unlock()
	in.bySID[sid], in.newest = st, nil
	return sid
}

func (in *intake) subscribeAPI() {
	for _, prefix := range []string{consumer.AckPrefix, consumer.FlowPrefix, apiPrefix} {
		in.subscribe(prefix+">", in.account.service.mode.queue(), nil)
	}
}

// with runs f as a part of the intake, between two batches of messages.
func (in *intake) with(f func()) {
	in.mu.Lock()
	defer in.mu.Unlock()
	f()
}

func (in *intake) unsubscribe(sid string) {
	in.local.Unsubscribe(sid)
	in.mu.Lock()
	defer in.mu.Unlock()
	delete(in.bySID, sid)
}

// Take implements [transport.Sink].
func (in *intake) Take(b []byte) {
	in.mu.Lock()
	defer in.mu.Unlock()
	var sid []byte
	var st *stream
	for op := &in.parser.Op; len(b) > 0; {
		n, err := in.parser.Next(b)
		if err != nil || n == 0 {
			in.account.service.log.Error("Cannot parse messages for streams", "account", in.account.name, "error", err)
			in.parser.Reset()
			break
		}
		b = b[n:]
		if op.Verb != wire.Msg && op.Verb != wire.HMsg {
			continue
		}
		if isAPISubject(op.Reply) {
			op.Reply = nil // the response would be a request that no permission has checked
		}
		if !bytes.Equal(op.SID, sid) {
			var known bool
			if st, known = in.bySID[string(op.SID)]; !known {
				st = in.newest
			}
			sid = op.SID
		}
		if st != nil {
			st.publish(op)
		} else if !in.account.takeForConsumer(op) {
			in.account.takeRequest(op)
		}
	}
	in.account.publisher.Flush()
	in.account.consumers.flush()
}

// Pending implements [transport.Sink]. A full queue refuses publishes. It never slows down the publisher, whose
// connection also carries core messages.
func (in *intake) Pending() int { return 0 }

// isAPISubject reports whether subject addresses the API, with or without a domain.
func isAPISubject(subject []byte) bool {
	rest, ok := bytes.CutPrefix(subject, []byte("$JS."))
	if !ok {
		return false
	}
	first, rest, _ := bytes.Cut(rest, []byte{'.'})
	return string(first) == "API" || bytes.HasPrefix(rest, []byte("API."))
}
