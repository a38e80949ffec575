package chaos

import (
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/lab"
)

// Seconds is a measured duration, [Never] or [Unmeasured].
type Seconds float64

// Never means that the event was not observed. It is greater than any duration.
var Never = Seconds(math.Inf(1))

// Unmeasured means that the scenario does not measure the value.
var Unmeasured = Seconds(math.NaN())

// Measured reports whether s is a duration or [Never].
func (s Seconds) Measured() bool { return !math.IsNaN(float64(s)) }

// Happened reports whether the event was observed.
func (s Seconds) Happened() bool { return s.Measured() && !math.IsInf(float64(s), 0) }

func since(from, to time.Time) Seconds { return Seconds(max(0, to.Sub(from).Seconds())) }

// observer records the peers and client URLs that some nodes report.
type observer struct {
	nodes    []*lab.Node
	watchers []*lab.Watcher

	mutex  sync.Mutex
	routes [][]peerSample // indexed by node

	stop chan struct{}
	wg   sync.WaitGroup
}

// peerSample holds the names of a node's peers at one moment.
type peerSample struct {
	at    time.Time
	peers map[string]bool
}

// observe starts observing the nodes.
func observe(nodes []*lab.Node) (*observer, error) {
	o := &observer{nodes: nodes, routes: make([][]peerSample, len(nodes)), stop: make(chan struct{})}
	for i, n := range nodes {
		w, err := n.Watch()
		if err != nil {
			o.close()
			return nil, err
		}
		o.watchers = append(o.watchers, w)
		o.wg.Go(func() { o.poll(i) })
	}
	return o, nil
}

// poll samples the routes of node i until the observer is closed.
func (o *observer) poll(i int) {
	tick := time.NewTicker(25 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-o.stop:
			return
		case <-tick.C:
		}
		if peers, err := o.nodes[i].Peers(); err == nil {
			o.mutex.Lock()
			o.routes[i] = append(o.routes[i], peerSample{time.Now(), peers})
			o.mutex.Unlock()
		}
	}
}

// outOfURLs returns when the last observed node stopped advertising the failed nodes to clients. It reports
// false unless every observed node stopped at or after since.
func (o *observer) outOfURLs(since time.Time, gone func(observer, other *lab.Node) bool, all []*lab.Node) (time.Time, bool) {
	var last time.Time
	for i, w := range o.watchers {
		var at time.Time
		for _, update := range slices.Backward(w.Updates()) {
			if slices.ContainsFunc(all, func(n *lab.Node) bool { return gone(o.nodes[i], n) && update.URLs[n.Addr()] }) {
				break
			}
			at = update.At
		}
		if at.IsZero() || at.Before(since) {
			return at, false
		}
		last = later(last, at)
	}
	return last, true
}

// outOfRoutes is like outOfURLs, but returns when the last route to a failed node was removed.
func (o *observer) outOfRoutes(since time.Time, gone func(observer, other *lab.Node) bool, all []*lab.Node) (time.Time, bool) {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	var last time.Time
	for i, list := range o.routes {
		var at time.Time
		for _, seen := range slices.Backward(list) {
			if slices.ContainsFunc(all, func(n *lab.Node) bool { return gone(o.nodes[i], n) && seen.peers[n.Name] }) {
				break
			}
			at = seen.at
		}
		if at.IsZero() || at.Before(since) {
			return at, false
		}
		last = later(last, at)
	}
	return last, true
}

// withdrawn counts the client URLs and the routes that disappeared between from and to.
func (o *observer) withdrawn(from, to time.Time) (urls, routes int) {
	for _, w := range o.watchers {
		var before map[string]bool
		for _, update := range w.Updates() {
			if update.At.After(from) && update.At.Before(to) {
				urls += missing(before, update.URLs)
			}
			before = update.URLs
		}
	}
	o.mutex.Lock()
	defer o.mutex.Unlock()
	for _, list := range o.routes {
		var before map[string]bool
		for _, seen := range list {
			if seen.at.After(from) && seen.at.Before(to) {
				routes += missing(before, seen.peers)
			}
			before = seen.peers
		}
	}
	return urls, routes
}

// missing counts the keys that are in before but not in now.
func missing(before, now map[string]bool) (n int) {
	for key := range before {
		if !now[key] {
			n++
		}
	}
	return n
}

func (o *observer) close() {
	close(o.stop)
	o.wg.Wait()
	for _, w := range o.watchers {
		w.Close()
	}
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// awaitMesh waits until requests between every pair of nodes have succeeded without interruption for settle.
// It returns the time from start until the last pair began to succeed. It retries connecting, because a
// restarted node may not accept clients yet.
func awaitMesh(nodes []*lab.Node, start time.Time, settle, timeout time.Duration) (Seconds, error) {
	m := &meshProbe{streaks: make([][]streak, len(nodes)), stop: make(chan struct{})}
	defer m.close()
	deadline := time.Now().Add(timeout)
	clients := make([]*nats.Conn, len(nodes))
	for i, n := range nodes {
		m.streaks[i] = make([]streak, len(nodes))
		for {
			nc, err := n.Connect(nats.Timeout(time.Second))
			if err == nil {
				clients[i] = nc
				m.clients = append(m.clients, nc)
				_, err = nc.Subscribe(fence(n), func(request *nats.Msg) { _ = request.Respond(nil) })
				if err != nil {
					return Never, err
				}
				break
			}
			if time.Now().After(deadline) {
				return Never, err
			}
			time.Sleep(5 * time.Millisecond)
		}
	}
	for i := range nodes {
		for j := range nodes {
			if i != j {
				m.wg.Go(func() { m.requestLoop(clients[i], fence(nodes[j]), &m.streaks[i][j]) })
			}
		}
	}
	for time.Now().Before(deadline) {
		if last, ok := m.settled(settle); ok {
			return since(start, last), nil
		}
		time.Sleep(5 * time.Millisecond)
	}
	return Never, fmt.Errorf("no full mesh within %v: %s", timeout, m.describe(nodes))
}

func fence(n *lab.Node) string { return "fence." + n.Name }

// meshProbe is the state of awaitMesh.
type meshProbe struct {
	clients []*nats.Conn
	stop    chan struct{}
	wg      sync.WaitGroup

	mutex   sync.Mutex
	streaks [][]streak // for requests from node i to node j
}

// streak holds the times of the first and the last response in a series without failures. It is zero while
// requests fail.
type streak struct{ first, last time.Time }

func (m *meshProbe) requestLoop(nc *nats.Conn, subject string, s *streak) {
	for {
		// A short timeout finds the start of a streak precisely. A long one keeps a slow response on a busy
		// machine from ending it.
		timeout := 300 * time.Millisecond
		if !s.first.IsZero() {
			timeout = 2 * maxLatency
		}
		_, err := nc.Request(subject, nil, timeout)
		m.mutex.Lock()
		switch {
		case err != nil:
			*s = streak{}
		case s.first.IsZero():
			s.first = time.Now()
		default:
			s.last = time.Now()
		}
		m.mutex.Unlock()
		select {
		case <-m.stop:
			return
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func (m *meshProbe) settled(settle time.Duration) (last time.Time, ok bool) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	for i, row := range m.streaks {
		for j, s := range row {
			if i != j && s.first.IsZero() {
				return last, false
			}
			last = later(last, s.first)
		}
	}
	for i, row := range m.streaks {
		for j, s := range row {
			if i != j && s.last.Sub(last) < settle {
				return last, false
			}
		}
	}
	return last, true
}

func (m *meshProbe) describe(nodes []*lab.Node) (text string) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	for i, row := range m.streaks {
		for j, s := range row {
			if i != j && s.first.IsZero() {
				text += fmt.Sprintf("%s gets no answer from %s; ", nodes[i].Name, nodes[j].Name)
			}
		}
	}
	return text
}

func (m *meshProbe) close() {
	close(m.stop)
	for _, nc := range m.clients {
		nc.Close()
	}
	m.wg.Wait()
}
