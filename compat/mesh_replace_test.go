package compat

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/mesh"
)

// TestMeshReplace replaces the nodes of a mesh one by one with another kind of server, and then back. Clients
// of the other nodes must not be affected.
func TestMeshReplace(t *testing.T) {
	t.Parallel()
	for _, test := range firstOf(2, []struct{ from, to string }{{"nnn", "sss"}, {"sss", "sss"}, {"nnn", "nnn"}}) {
		if *onlyKinds != "" && *onlyKinds != test.from {
			continue
		}
		t.Run(test.from+" by "+test.to, func(t *testing.T) {
			t.Parallel()
			m := startMesh(t, mesh.Options{Kinds: test.from})
			for _, kinds := range []string{test.to, test.from} {
				for i, letter := range kinds {
					n := m.Nodes[i]
					work := startWorkload(t, m, m.Except(n))
					work.awaitMore(t)
					must(t, n.Term())
					n.Kind, _ = m.Kind(letter)
					must(t, n.Start())
					awaitMesh(t, m)
					work.awaitMore(t)
					work.stop(t, m)
				}
			}
		})
	}
}

// workload is continuous background traffic.
type workload struct {
	clients []*nats.Conn
	done    chan struct{}
	running sync.WaitGroup

	sent     []atomic.Int64
	tallies  [][]*tally // indexed by subscriber, then publisher
	requests []atomic.Int64
}

// maxWorkloadMessages limits the messages per publisher. No test runs long enough to reach it.
const maxWorkloadMessages = 200_000

// startWorkload starts clients on each node. They publish 1,000 messages per second, subscribe to all
// publishers, and send and answer requests. The nodes must not be restarted while it runs.
func startWorkload(t *testing.T, m *mesh.Mesh, nodes []*mesh.Node) *workload {
	t.Helper()
	w := &workload{done: make(chan struct{}), sent: make([]atomic.Int64, len(nodes)), requests: make([]atomic.Int64, len(nodes))}
	for _, n := range nodes {
		receiver, responder := connectNode(t, n), connectNode(t, n)
		w.clients = append(w.clients, receiver, responder)
		var tallies []*tally
		for j, other := range nodes {
			c := newTally(maxWorkloadMessages, "messages to %s from %s", n, other)
			tallies = append(tallies, c)
			_, err := receiver.Subscribe(fmt.Sprintf("work.%d.*", j), c.add)
			must(t, err)
		}
		w.tallies = append(w.tallies, tallies)
		_, err := responder.QueueSubscribe("question", "answers", func(question *nats.Msg) { _ = question.Respond(question.Data) })
		must(t, err)
	}
	settle(t, m, w.clients...)
	for i, n := range nodes {
		publisher, requester := connectNode(t, n), connectNode(t, n)
		w.clients = append(w.clients, publisher, requester)
		w.running.Go(func() {
			tick := time.NewTicker(5 * time.Millisecond)
			defer tick.Stop()
			for j := 0; j < maxWorkloadMessages; j++ {
				if err := publisher.Publish(fmt.Sprintf("work.%d.%d", i, j%7), number(j)); err != nil {
					t.Errorf("publish on %s: %v", n, err)
					return
				}
				w.sent[i].Add(1)
				if j%5 != 4 {
					continue
				}
				select {
				case <-w.done:
					return
				case <-tick.C:
				}
			}
		})
		w.running.Go(func() {
			tick := time.NewTicker(5 * time.Millisecond)
			defer tick.Stop()
			for {
				if _, err := requester.Request("question", nil, stallTimeout); err != nil {
					t.Errorf("request %d from a client of %s: %v", w.requests[i].Load(), n, err)
					return
				}
				w.requests[i].Add(1)
				select {
				case <-w.done:
					return
				case <-tick.C:
				}
			}
		})
	}
	return w
}

// awaitMore waits until each node has published some more messages.
func (w *workload) awaitMore(t *testing.T) {
	t.Helper()
	for i := range w.sent {
		before := w.sent[i].Load()
		awaitTrue(t, "more work", func() bool { return t.Failed() || w.sent[i].Load() > before+250 })
	}
}

// stop ends the traffic and checks that each subscriber received every message exactly once. A failed request
// has already failed the test.
func (w *workload) stop(t *testing.T, m *mesh.Mesh) {
	t.Helper()
	close(w.done)
	w.running.Wait()
	settle(t, m, w.clients...)
	for _, tallies := range w.tallies {
		for j, c := range tallies {
			c.awaitCount(int(w.sent[j].Load()))
		}
	}
	settle(t, m, w.clients...)
	for _, tallies := range w.tallies {
		for j, c := range tallies {
			c.check(t, int(w.sent[j].Load()))
		}
	}
	for i := range w.sent {
		t.Logf("%d messages and %d requests", w.sent[i].Load(), w.requests[i].Load())
	}
	for _, nc := range w.clients {
		nc.Close()
	}
}

// TestMeshFirstPublish restarts a node repeatedly and publishes as soon as it accepts a client. Only shoal
// guarantees delivery to remote subscribers, because it accepts clients only after it has learned their
// interest.
func TestMeshFirstPublish(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		kinds  string
		victim int
	}{{"sss", 0}, {"nns", 2}, {"sns", 0}} {
		if !wantKinds(test.kinds) {
			continue
		}
		t.Run(test.kinds, func(t *testing.T) {
			t.Parallel()
			m := startMesh(t, mesh.Options{Kinds: test.kinds})
			victim := m.Nodes[test.victim]
			const rounds = 5
			others := m.Except(victim)
			clients := connectNodes(t, others)
			tallies := make([]*tally, len(others))
			for i, nc := range clients {
				tallies[i] = newTally(rounds, "the subscriber on %s", others[i])
				_, err := nc.Subscribe("first", tallies[i].add)
				must(t, err)
			}
			flushAll(t, clients...)
			for round := range rounds {
				must(t, victim.Term())
				must(t, victim.Launch())
				publishFirst(t, victim, round)
				must(t, victim.WaitReady())
				awaitMesh(t, m)
			}
			settle(t, m, clients...)
			for _, c := range tallies {
				switch {
				case isShoal(victim):
					c.check(t, rounds)
				default:
					t.Logf("%s: %d of %d", c.name, c.total.Load(), rounds)
				}
			}
		})
	}
}

// publishFirst publishes a message as soon as a node accepts clients.
func publishFirst(t *testing.T, n *mesh.Node, i int) {
	t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	deadline := time.After(meshTimeout)
	for {
		nc, err := n.Connect(nats.NoReconnect())
		if err == nil {
			must(t, nc.Publish("first", number(i)))
			must(t, nc.FlushTimeout(meshTimeout))
			nc.Close()
			return
		}
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatal(err)
		}
	}
}
