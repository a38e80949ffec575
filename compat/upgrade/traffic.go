package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/mesh"
)

// traffic is the load that runs through all upgrades. Every tally must get every message.
type traffic struct {
	faults  faults
	clients []*nats.Conn
	tallies []*tally
	sent    atomic.Int64

	ctx    context.Context
	cancel context.CancelFunc
	loops  sync.WaitGroup
}

func newTraffic(ctx context.Context) *traffic {
	t := &traffic{}
	t.ctx, t.cancel = context.WithCancel(ctx)
	return t
}

// connect connects a client that stays until the end. Only these clients have names.
func (t *traffic) connect(a access, user string) (*nats.Conn, error) {
	nc, err := a.connect(user, nats.Name(a.name),
		nats.ClosedHandler(func(nc *nats.Conn) { t.faults.add(a.name, fmt.Errorf("the connection is lost: %v", nc.LastError())) }),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { t.faults.add(a.name, err) }))
	if err == nil {
		t.clients = append(t.clients, nc)
	}
	return nc, err
}

func (t *traffic) subscribe(nc *nats.Conn, subject, queue string, handle nats.MsgHandler) {
	_, err := nc.QueueSubscribe(subject, queue, handle)
	t.faults.add("subscribe", errors.Join(err, nc.FlushTimeout(patience)))
}

func (t *traffic) newTally(name string) *tally {
	t.tallies = append(t.tallies, &tally{name: name})
	return t.tallies[len(t.tallies)-1]
}

// every calls do up to rate times per second, until it fails or the traffic stops.
func (t *traffic) every(rate int, name string, do func(i int) error) {
	t.loops.Go(func() {
		tick := time.NewTicker(time.Second / time.Duration(max(rate, 1)))
		defer tick.Stop()
		for i := 0; t.ctx.Err() == nil; i++ {
			if err := do(i); err != nil {
				t.faults.add(name, err)
				return
			}
			<-tick.C
		}
	})
}

// publish starts a flow of numbered messages. One in a hundred has up to maxSize bytes.
func (t *traffic) publish(nc *nats.Conn, publisher, rate, maxSize int) {
	t.every(rate, nc.Opts.Name, func(i int) error {
		m := &nats.Msg{Subject: "flow." + strconv.Itoa(publisher), Data: payload(publisher, i, rand.N(200))}
		if i%100 == 0 {
			m.Data = payload(publisher, i, rand.N(maxSize))
		}
		if i%3 == 0 {
			m.Header = nats.Header{"Number": {strconv.Itoa(i)}}
		}
		t.sent.Add(1)
		return nc.PublishMsg(m)
	})
}

func echo(m *nats.Msg) { _ = m.Respond(m.Data) } // the requester reports a failure

// request sends a request to an echo service.
func request(nc *nats.Conn, subject string, timeout time.Duration) error {
	text := strconv.Itoa(rand.Int())
	m, err := nc.Request(subject, []byte(text), timeout)
	if err == nil && string(m.Data) != text {
		err = fmt.Errorf("the response to %q is %q", text, m.Data)
	}
	return err
}

// awaitEcho waits until the interest of an echo service has reached a client's server.
func awaitEcho(nc *nats.Conn, subject string) error {
	return mesh.Poll(patience, func() error { return request(nc, subject, 2*time.Second) })
}

// startMixed connects a client by every transport and to every peer. Each publishes, subscribes, is a member of a
// queue group, and sends requests to another account. Further clients come and go.
func (t *traffic) startMixed(s *server) error {
	ways := slices.Concat(s.transports(), s.remotes())
	for _, a := range s.transports() {
		cut := nats.SetCustomDialer(shaper{midWrite: func() { time.Sleep(time.Second / time.Duration(2*s.rate)) }})
		ways = append(ways, access{a.name + " in pieces", a.url, append(a.options, cut, nats.Compression(true))})
	}
	service, err := t.connect(s.plain(), "service")
	if err != nil {
		return err
	}
	t.subscribe(service, "imported.flow.*", "", t.newTally("the importing account").add)
	t.subscribe(service, "service.echo", "", echo)
	group := t.newTally("the queue group")
	group.unordered = true
	subjects := []string{"service.echo"}
	for i, a := range ways {
		nc, err := t.connect(a, "app")
		if err != nil {
			return err
		}
		subjects = append(subjects, "echo."+strconv.Itoa(i))
		t.subscribe(nc, "flow.*", "", t.newTally(a.name).add)
		t.subscribe(nc, "flow.*", "workers", group.add)
		t.subscribe(nc, subjects[i+1], "", echo)
	}
	for _, nc := range t.clients[1:] {
		for _, subject := range subjects {
			if err := awaitEcho(nc, subject); err != nil {
				return fmt.Errorf("%s does not reach %s: %w", nc.Opts.Name, subject, err)
			}
		}
	}
	for i, nc := range t.clients[1:] {
		t.publish(nc, i, s.rate, 100_000)
		t.every(s.rate/2, "request of "+nc.Opts.Name, func(int) error { return request(nc, "service.echo", patience) })
	}
	for _, a := range s.transports() {
		t.every(s.rate/5, "passing client, "+a.name, func(int) error {
			nc, err := a.connect("app")
			if err != nil {
				return err
			}
			defer nc.Close()
			return request(nc, "service.echo", patience)
		})
	}
	t.every(s.rate/2, "client that leaves during its handshake", func(int) error {
		c, err := s.dial(false)
		if err != nil {
			return err
		}
		line := connectLine("app")
		_, err = c.Write([]byte(line[:rand.N(len(line))]))
		return errors.Join(err, c.Close())
	})
	return t.faults.err()
}

// awaitProgress waits until every tally has more messages than were sent so far.
func (t *traffic) awaitProgress(more int) error {
	want := int(t.sent.Load()) + more
	err := mesh.Poll(patience, func() error {
		for _, one := range t.tallies {
			if one.count() < want && t.faults.err() == nil && t.ctx.Err() == nil {
				return fmt.Errorf("%s gets no messages", one.name)
			}
		}
		return nil
	})
	return errors.Join(err, t.faults.err(), t.ctx.Err())
}

// finish stops the publishers and returns all that has gone wrong.
func (t *traffic) finish() error {
	t.cancel()
	t.loops.Wait()
	err := mesh.Poll(patience, func() (err error) {
		for _, one := range t.tallies {
			err = errors.Join(err, one.check(int(t.sent.Load())))
		}
		return err
	})
	return errors.Join(err, t.faults.err())
}

func (t *traffic) close() {
	t.cancel()
	for _, nc := range t.clients {
		nc.Close()
	}
	t.loops.Wait()
}
