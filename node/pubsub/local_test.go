package pubsub

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"shoal/wire/wiretest"
)

func newLocal(t testing.TB, b *Broker, o LocalOptions) *Local {
	t.Helper()
	l, err := b.NewLocal(o)
	check(t, err)
	t.Cleanup(l.Close)
	return l
}

// listen subscribes, and returns a channel with the messages.
func listen(t *testing.T, l *Local, o LocalSubscription) <-chan *Message {
	t.Helper()
	messages := make(chan *Message, 1000)
	o.Handle = func(m *Message) { messages <- m }
	_, err := l.Subscribe(o)
	check(t, err)
	return messages
}

func wantDelivered(t *testing.T, l *Local, want int, messages ...Message) {
	t.Helper()
	if n, err := l.Publish(messages...); n != want || err != nil {
		t.Errorf("%d messages delivered, want %d; error %v", n, want, err)
	}
}

// withLocals runs f in a synctest bubble, with a local client in each account of sharing.
func withLocals(t *testing.T, f func(t *testing.T, b *Broker, inA, inB *Local)) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t, sharing())
		f(t, b, newLocal(t, b, LocalOptions{Account: "A"}), newLocal(t, b, LocalOptions{Account: "B", NoEcho: true}))
	})
}

func TestLocalStaysInItsAccount(t *testing.T) {
	withLocals(t, func(t *testing.T, b *Broker, inA, inB *Local) {
		fromA, fromB := listen(t, inA, LocalSubscription{Subject: "x"}), listen(t, inB, LocalSubscription{Subject: "x"})
		p, _ := login(t, b, "A", "SUB x 1\r\n")
		m := Message{Subject: "x", Reply: "r", Header: []byte("NATS/1.0\r\nA: b\r\n\r\n"), Payload: []byte("hi")}
		wantDelivered(t, inA, 1, m, Message{Subject: "y"})
		wantDelivered(t, inB, 0, m)
		p.Want("MSG x 1 r 2\r\nhi\r\n")
		synctest.Wait()
		if got := <-fromA; !reflect.DeepEqual(*got, m) || len(fromB) > 0 {
			t.Errorf("A got %q, and B %d messages", got, len(fromB))
		}
		_, err := inA.PublishIn("B", m)
		check(t, err)
		<-fromB
	})
}

func TestLocalFollowsImports(t *testing.T) {
	withLocals(t, func(t *testing.T, b *Broker, inA, inB *Local) {
		all, own := listen(t, inB, LocalSubscription{Subject: ">"}), listen(t, inB, LocalSubscription{Subject: ">", NoImports: true})
		m := Message{Subject: "out.x"}
		wantDelivered(t, inA, 2, m, m)
		reload(t, b, func(o *Options) {
			o.Accounts = sharing().Accounts
			o.Accounts[1].Imports[0].To = "new.>"
		})
		wantDelivered(t, inA, 1, m)
		reload(t, b, func(o *Options) { o.Accounts = o.Accounts[:1] })
		wantDelivered(t, inA, 0, m)
		for _, want := range []string{"in.x", "in.x", "new.x"} {
			if got := <-all; got.Subject != want || len(own) > 0 {
				t.Errorf("got %s, want %s; %d messages despite NoImports", got.Subject, want, len(own))
			}
		}
	})
}

func TestLocalQueueGroup(t *testing.T) {
	withLocals(t, func(t *testing.T, b *Broker, inA, _ *Local) {
		member := LocalSubscription{Subject: "x", Queue: "q"}
		first := listen(t, inA, member)
		alone := inA.HasInterest("x")
		second := listen(t, newLocal(t, b, LocalOptions{Account: "A"}), member)
		if alone || !inA.HasInterest("x") {
			t.Error("HasInterest must count other clients, and only them")
		}
		wantDelivered(t, inA, 100, slices.Repeat([]Message{{Subject: "x"}}, 100)...)
		synctest.Wait()
		if len(first)+len(second) != 100 || len(first) == 0 || len(second) == 0 {
			t.Errorf("the members got %d and %d messages", len(first), len(second))
		}
	})
}

func TestLocalRequest(t *testing.T) {
	withLocals(t, func(t *testing.T, b *Broker, inA, inB *Local) {
		request := func(want error) *Message {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			m, err := inB.Request(ctx, Message{Subject: "ask"})
			synctest.Wait()
			if n := inB.State().NumSubscriptions; !errors.Is(err, want) || n > 0 {
				t.Fatalf("got %v, want %v; %d subscriptions are left", err, want, n)
			}
			return m
		}
		request(ErrNoResponders)
		requests := listen(t, inA, LocalSubscription{Subject: "ask"})
		go func() { wantDelivered(t, inA, 1, Message{Subject: (<-requests).Reply, Payload: []byte("ho")}) }()
		if m := request(nil); string(m.Payload) != "ho" {
			t.Errorf("the response is %q", m)
		}
		request(context.DeadlineExceeded)
		time.AfterFunc(time.Second, inB.Close)
		request(ErrClosed)
	})
}

func TestLocalInterest(t *testing.T) {
	withLocals(t, func(t *testing.T, b *Broker, inA, inB *Local) {
		p, _ := dialRoute(t, b)
		p.Send("RS+ A far\r\n")
		p.Sync()
		listen(t, inB, LocalSubscription{Subject: "in.private", Private: true})
		public := listen(t, inB, LocalSubscription{Subject: "in.x"})
		p.Want("RS+ B in.x\r\nRS+ A out.x\r\n")
		p.Send("RMSG A out.x 0\r\n\r\n")
		<-public
		wantDelivered(t, inA, 1, Message{Subject: "far"})
		inB.Close()
		p.Want("RMSG A far 0\r\n\r\nRS- B in.x\r\nRS- A out.x\r\n")
		p.Sync()
	})
}

func TestLocalDropsForSlowHandler(t *testing.T) {
	withLocals(t, func(t *testing.T, b *Broker, inA, _ *Local) {
		unblock, handled := make(chan struct{}), 0
		_, err := inA.Subscribe(LocalSubscription{Subject: "x", Handle: func(*Message) { <-unblock; handled++ }})
		check(t, err)
		wantDelivered(t, inA, 10, slices.Repeat([]Message{{Subject: "x", Payload: make([]byte, maxLocalPending/4)}}, 10)...)
		close(unblock)
		synctest.Wait()
		if handled < 4 || handled == 10 {
			t.Errorf("%d of 10 messages were handled", handled)
		}
	})
}

func TestLocalClosedByHandler(t *testing.T) {
	withLocals(t, func(t *testing.T, b *Broker, inA, _ *Local) {
		handled := 0
		sub := LocalSubscription{Subject: "x", Handle: func(*Message) { handled++; inA.Close() }}
		_, err := inA.Subscribe(sub)
		check(t, err)
		wantDelivered(t, inA, 2, Message{Subject: "x"}, Message{Subject: "x"})
		synctest.Wait()
		if s := b.Stats(); handled != 1 || b.accounts.len() > 0 || s.CacheBytes != 0 || s.PendingBytes != 0 {
			t.Errorf("%d messages were handled; statistics %+v", handled, s)
		}
		_, err = inA.Subscribe(sub)
		wantError(t, err, "closed")
		_, err = inA.Publish()
		wantError(t, err, "closed")
	})
}

// TestLocalCloseDoesNotBlockSenders plays a reader that publishes a trace while Close waits for it.
func TestLocalCloseDoesNotBlockSenders(t *testing.T) {
	withLocals(t, func(t *testing.T, _ *Broker, inA, _ *Local) {
		defer time.Sleep(time.Second) // lets Close finish
		defer inA.session.senders.leave(inA.session.senders.enter())
		go inA.Close()
		synctest.Wait()
		_, err := inA.Publish()
		wantError(t, err, "closed")
	})
}

func TestLocalRejectsBadInput(t *testing.T) {
	b := newBroker(t, Options{})
	_, err := b.NewLocal(LocalOptions{Account: "Z"})
	wantError(t, err, "Account")
	s := newSink(t, b, ">")
	l := newLocal(t, b, LocalOptions{Account: GlobalAccount, Sink: new(testSink)})
	_, err = l.PublishIn("Z")
	wantError(t, err, `account "Z"`)
	_, err = l.Request(t.Context(), Message{Subject: "x"})
	wantError(t, err, "Sink")
	long := strings.Repeat("x", b.maxLocalLine())
	for want, o := range map[string]LocalSubscription{
		"Subject":  {Subject: "a..b"},
		"Queue":    {Subject: "x", Queue: "a b"},
		"too long": {Subject: "x", Queue: long},
		"Handle":   {Subject: "x", Handle: func(*Message) {}},
	} {
		_, err := l.Subscribe(o)
		wantError(t, err, want)
	}
	for want, m := range map[string]Message{
		"Subject":  {Subject: "a b"},
		"Reply":    {Subject: "x", Reply: "a\r\n"},
		"too long": {Subject: "x", Reply: long},
		"Header":   {Subject: "x", Header: []byte("A: b")},
		"bytes":    {Subject: "x", Payload: make([]byte, MaxRoutedPayload+1)},
	} {
		_, err := l.Publish(Message{Subject: "valid"}, m)
		wantError(t, err, want)
	}
	if s.takes.Load() > 0 {
		t.Errorf("%q was sent", s.last)
	}
}

// TestLocalConcurrently uses shared and short-lived clients from several goroutines during reloads.
func TestLocalConcurrently(t *testing.T) {
	b := newBroker(t, sharing())
	shared := newLocal(t, b, LocalOptions{Account: "A"})
	_, err := shared.Subscribe(LocalSubscription{Subject: "ask", Handle: func(m *Message) {
		shared.Publish(Message{Subject: "out.x"}, Message{Subject: m.Reply})
	}})
	check(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), wiretest.Timeout)
	defer cancel()
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for range 50 {
				s := new(testSink)
				l := newLocal(t, b, LocalOptions{Account: "B", Sink: s})
				sid, _ := l.Subscribe(LocalSubscription{Subject: "in.x"})
				_, err := shared.Request(ctx, Message{Subject: "ask"})
				l.Unsubscribe(sid)
				taken := s.takes.Load()
				if l.Close(); err != nil || taken == 0 || s.takes.Load() != taken {
					t.Errorf("%d pieces before Unsubscribe, %d in all; error %v", taken, s.takes.Load(), err)
				}
			}
		})
	}
	for range 50 {
		reload(t, b, func(*Options) {})
	}
	wg.Wait()
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// sharing returns accounts of which B imports a stream and a service from A.
func sharing() Options {
	return Options{NoQueueWatch: true, Accounts: []AccountOptions{
		{Name: "A", Exports: []Export{{Subject: "out.>"}, {Subject: "ask", Service: true}}},
		{Name: "B", Imports: []Import{{Account: "A", Subject: "out.>", To: "in.>"}, {Account: "A", Subject: "ask", Service: true}}},
	}}
}

// login connects a client of an account, and waits until the broker has executed the given bytes.
func login(t testing.TB, b *Broker, account, send string) (*wiretest.Conn, *Client) {
	t.Helper()
	p, c := dial(t, b, `CONNECT {"verbose":false,"user":"`+account+"\"}\r\n"+send)
	p.Sync()
	return p, c
}

func wantError(t testing.TB, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got error %v, want one with %q", err, text)
	}
}
