package mesh

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

// fences numbers the subjects that AwaitInterest uses, so that each is unique.
var fences atomic.Uint64

// AwaitInterest waits until every confirmed subscribe and unsubscribe has reached all running nodes.
//
// Every node sends a request to a responder on every other node. This is enough because a node
// sends interest changes in order, and before any later message such as the response.
func (m *Mesh) AwaitInterest(timeout time.Duration) error {
	deadline := time.Now().Add(timeout)
	nodes := m.Running()
	clients := make([]*nats.Conn, len(nodes))
	subjects := make([]string, len(nodes))
	for i, n := range nodes {
		nc, err := n.Connect(nats.NoReconnect())
		if err != nil {
			return err
		}
		defer nc.Close()
		clients[i] = nc
		subjects[i] = fmt.Sprintf("fence.%d", fences.Add(1))
		_, err = nc.Subscribe(subjects[i], func(request *nats.Msg) { _ = request.Respond(nil) })
		if err != nil {
			return err
		}
		if err := nc.Flush(); err != nil {
			return err
		}
	}
	errs := make([]error, len(nodes))
	var asking sync.WaitGroup
	for i, n := range nodes {
		asking.Go(func() {
			for j, other := range nodes {
				err := Poll(time.Until(deadline), func() error { return sendRequest(clients[i], subjects[j]) })
				if err != nil {
					errs[i] = fmt.Errorf("%s asks %s: %w", n, other, err)
					return
				}
			}
		})
	}
	asking.Wait()
	return errors.Join(errs...)
}

// requestTimeout limits the wait when a server accepts a request that no responder receives.
const requestTimeout = 2 * time.Second

func sendRequest(nc *nats.Conn, subject string) error {
	_, err := nc.Request(subject, nil, requestTimeout)
	return err
}

// Connect connects a client that ignores discovered servers and so stays with this node.
func (n *Node) Connect(options ...nats.Option) (*nats.Conn, error) {
	all := append([]nats.Option{nats.Timeout(10 * time.Second), nats.IgnoreDiscoveredServers(), nats.Name("no-balance")}, options...)
	nc, err := nats.Connect(n.URL(), all...)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", n, err)
	}
	return nc, nil
}
