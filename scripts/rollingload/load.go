package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

// options sets the size of the load.
type options struct {
	servers  []string
	rate     int // total messages per second
	requests int // total requests per second
	readers  int // number of subscribers, and of responders, per node

	streamRate int           // total publishes to streams per second; 0 means no streams
	maxPause   time.Duration // the longest time without a successful one that is not an error

	inPlace     bool // a disconnect is an error
	summaryFile string
}

const (
	subject        = "rolling.messages"
	requestSubject = "rolling.requests"
	payloadSize    = 128
	requestTimeout = 3 * time.Second // longer than any reconnect
)

// load holds all clients and their statistics.
type load struct {
	options
	steps       steps
	publishers  []*publisher
	subscribers []*subscriber
	requesters  []*client
	responders  []*client
	requestLog  requests
	streams     streamLoad
	maxDelay    atomic.Int64 // the longest time from publish to delivery, in nanoseconds

	stop chan struct{}
	wg   sync.WaitGroup
}

// client is a connection and its history of reconnects.
type client struct {
	*nats.Conn
	reconnects reconnects
}

type publisher struct {
	*client
	published
}

type subscriber struct {
	*client
	received *received
}

func newLoad(o options) *load { return &load{options: o, stop: make(chan struct{})} }

// connect connects a client to the given node. Like a real application, the client knows all nodes and picks
// one at random, so connect retries until it picks the right one.
func (l *load) connect(node int, name string) (*client, error) {
	for range 1000 {
		c := &client{}
		var err error
		c.Conn, err = nats.Connect(strings.Join(l.servers, ","),
			nats.Name(fmt.Sprintf("%s-%d no-balance", name, node+1)), // only the upgrade may move it
			nats.MaxReconnects(-1),
			nats.ReconnectWait(100*time.Millisecond),
			nats.DisconnectErrHandler(func(*nats.Conn, error) { c.reconnects.closed(time.Now()) }),
			nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}), // errors show up as lost messages
			nats.ReconnectHandler(func(*nats.Conn) { c.reconnects.reopened(time.Now()) }),
		)
		if err != nil {
			return nil, fmt.Errorf("connect to %s: %w", strings.Join(l.servers, ", "), err)
		}
		if c.ConnectedUrl() == l.servers[node] {
			return c, nil
		}
		c.Close()
	}
	return nil, fmt.Errorf("the library never chooses %s", l.servers[node])
}

// start connects all clients and starts the traffic.
func (l *load) start() error {
	if l.streamRate > 0 {
		if err := l.startStreams(); err != nil {
			return err
		}
	}
	for node := range l.servers {
		if err := l.startReaders(node); err != nil {
			return err
		}
	}
	for node := range l.servers {
		c, err := l.connect(node, "publisher")
		if err != nil {
			return err
		}
		p := &publisher{client: c}
		l.publishers = append(l.publishers, p)
		l.every(l.share(l.rate, node), func(now time.Time) { p.publish(node, now) })

		c, err = l.connect(node, "requester")
		if err != nil {
			return err
		}
		l.requesters = append(l.requesters, c)
		l.every(l.share(l.requests, node), func(now time.Time) {
			l.wg.Go(func() { l.sendRequest(node, now) })
		})
	}
	return nil
}

// startReaders connects the subscribers and the responders of a node.
func (l *load) startReaders(node int) error {
	for range l.readers {
		c, err := l.connect(node, "subscriber")
		if err != nil {
			return err
		}
		s := &subscriber{client: c, received: newReceived(len(l.servers), &l.steps)}
		l.subscribers = append(l.subscribers, s)
		sub, err := c.Subscribe(subject, func(m *nats.Msg) {
			s.message(m)
			l.recordDelay(m)
		})
		if err != nil {
			return err
		}
		if err := errors.Join(sub.SetPendingLimits(-1, -1), c.Flush()); err != nil {
			return err
		}

		if c, err = l.connect(node, "responder"); err != nil {
			return err
		}
		l.responders = append(l.responders, c)
		_, err = c.QueueSubscribe(requestSubject, "responders", func(m *nats.Msg) {
			_ = m.Respond(m.Data) // if that fails, the requester reports it
		})
		if err := errors.Join(err, c.Flush()); err != nil {
			return err
		}
	}
	return nil
}

// share returns a node's part of a total rate.
func (l *load) share(rate, node int) int {
	return rate/len(l.servers) + min(1, max(0, rate%len(l.servers)-node))
}

// every calls do rate times per second until the load stops. It catches up after a delay.
func (l *load) every(rate int, do func(now time.Time)) {
	if rate == 0 {
		return
	}
	l.wg.Go(func() {
		tick := time.NewTicker(max(time.Second/time.Duration(rate), 2*time.Millisecond))
		defer tick.Stop()
		began, done := time.Now(), 0
		for {
			select {
			case <-l.stop:
				return
			case <-tick.C:
			}
			for now := time.Now(); done < int(now.Sub(began).Seconds()*float64(rate)); done++ {
				do(now)
			}
		}
	})
}

// publish sends the next message, which holds the publisher's index, a sequence number and the time.
func (p *publisher) publish(node int, now time.Time) {
	data := make([]byte, payloadSize)
	binary.BigEndian.PutUint32(data, uint32(node))
	binary.BigEndian.PutUint64(data[4:], uint64(p.next(now)))
	binary.BigEndian.PutUint64(data[12:], uint64(now.UnixNano()))
	_ = p.Publish(subject, data) // a message that overflows the reconnect buffer counts as lost
}

func (s *subscriber) message(m *nats.Msg) {
	s.received.message(int(binary.BigEndian.Uint32(m.Data)), int(binary.BigEndian.Uint64(m.Data[4:])), time.Now())
}

// recordDelay raises maxDelay to the delay of m.
func (l *load) recordDelay(m *nats.Msg) {
	delay := time.Now().UnixNano() - int64(binary.BigEndian.Uint64(m.Data[12:]))
	for old := l.maxDelay.Load(); delay > old && !l.maxDelay.CompareAndSwap(old, delay); {
		old = l.maxDelay.Load()
	}
}

func (l *load) sendRequest(node int, now time.Time) {
	_, err := l.requesters[node].Request(requestSubject, nil, requestTimeout)
	l.requestLog.add(request{node, now, time.Since(now), err})
}

// waitUntilReady waits until messages and requests flow between all clients.
func (l *load) waitUntilReady(timeout time.Duration) error {
	for end := time.Now().Add(timeout); ; time.Sleep(10 * time.Millisecond) {
		missing := l.missing()
		if missing == nil || time.Now().After(end) {
			return missing
		}
	}
}

// missing returns an error if a subscriber has no message from some publisher yet, or a requester has no
// response yet.
func (l *load) missing() error {
	for i, s := range l.subscribers {
		if p := s.received.silentPublisher(); p >= 0 {
			return fmt.Errorf("subscriber %d on %s receives nothing from the publisher on %s", i,
				s.ConnectedServerName(), l.publishers[p].ConnectedServerName())
		}
	}
	answered := make([]bool, len(l.requesters))
	for _, r := range l.requestLog.all() {
		answered[r.requester] = answered[r.requester] || r.err == nil
	}
	if i := slices.Index(answered, false); i >= 0 {
		return fmt.Errorf("requests on %s are not answered", l.requesters[i].ConnectedServerName())
	}
	return nil
}

// finish stops the load and waits for messages in flight.
func (l *load) finish(timeout time.Duration) {
	close(l.stop)
	l.wg.Wait()
	total := func() (n int) {
		for _, s := range l.subscribers {
			n += s.received.count()
		}
		return n
	}
	for end := time.Now().Add(timeout); time.Now().Before(end); {
		before := total()
		time.Sleep(500 * time.Millisecond)
		if total() == before {
			return
		}
	}
}

func (l *load) clients() []*client {
	all := slices.Concat(l.requesters, l.responders)
	for _, s := range l.subscribers {
		all = append(all, s.client)
	}
	for _, p := range l.publishers {
		all = append(all, p.client)
	}
	return all
}

func (l *load) close() {
	for _, js := range l.streams.clients {
		js.Conn().Close()
	}
	for _, c := range l.clients() {
		c.Close()
	}
}
