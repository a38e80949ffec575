package clustertest

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/catalog"
)

// Account is the account of the streams that this package deals with.
const Account = "A"

// Config returns a configuration with its defaults. It panics if the configuration is invalid.
func Config(config api.StreamConfig) *api.StreamConfig {
	replicas := max(config.Replicas, 1)
	config.Replicas = 1
	if err := config.Prepare(api.Limits{Account: api.Unlimited()}, false); err != nil {
		panic(err)
	}
	config.Replicas = replicas
	return &config
}

// Create creates a stream through the first running node.
func (c *Cluster) Create(config api.StreamConfig) *catalog.Stream {
	c.t.Helper()
	s, _, err := c.Any().Create(c.Context(), Account, Config(config), time.Time{})
	if err != nil {
		c.t.Fatalf("create %s: %v", config.Name, err)
	}
	return s
}

// Stream returns the node's handle of a stream, or nil.
func (n *Node) Stream(name string) *streams.Stream {
	if running := n.Cluster(); running != nil {
		return running.Stream(Account, name)
	}
	return nil
}

// Holders returns the running nodes that have a replica of a stream.
func (c *Cluster) Holders(name string) []*Node {
	return slices.DeleteFunc(c.Nodes(), func(n *Node) bool { return n.Stream(name) == nil })
}

func (c *Cluster) leaders(name string) []*Node {
	return slices.DeleteFunc(c.Nodes(), func(n *Node) bool { s := n.Stream(name); return s == nil || !s.IsLeader() })
}

// LeaderOf waits until exactly one node leads a stream.
func (c *Cluster) LeaderOf(name string) *Node {
	c.t.Helper()
	var leaders []*Node
	c.Await(10*time.Second, func() error {
		if leaders = c.leaders(name); len(leaders) != 1 {
			return fmt.Errorf("%s has %d leaders", name, len(leaders))
		}
		return nil
	})
	return leaders[0]
}

// Publish tries once to store a message at a node that claims to lead the stream. The subject is the stream's
// name, and the payload is also the message ID. After two seconds, the result is 10008.
func (c *Cluster) Publish(name, payload string) streams.Result {
	for _, n := range c.leaders(name) {
		running := n.Cluster()
		if running == nil {
			continue
		}
		s := running.Stream(Account, name)
		if s == nil {
			continue
		}
		results := make(chan streams.Result, 1)
		p := running.Engine().NewPublisher(func(list []streams.Result) { results <- list[0] })
		m := &streams.Pub{Subject: []byte(name), Reply: []byte{'.'}, Header: api.AppendHeader(nil, api.HeaderMsgID, payload), Payload: []byte(payload)}
		if err := p.Add(s, m); err != nil {
			return streams.Result{Err: err}
		}
		p.Flush()
		select {
		case result := <-results:
			return result
		case <-time.After(2 * time.Second):
		}
	}
	return streams.Result{Err: api.CodeUnavailable.Err()}
}

// MustPublish repeats Publish until each payload is acknowledged.
func (c *Cluster) MustPublish(name string, payloads ...string) {
	c.t.Helper()
	for _, payload := range payloads {
		c.Await(10*time.Second, func() error {
			if err := c.Publish(name, payload).Err; err != nil {
				return fmt.Errorf("publish to %s: %w", name, err)
			}
			return nil
		})
	}
}

// Messages returns the payloads in the node's replica of a stream.
func (n *Node) Messages(name string) (payloads []string, err error) {
	s := n.Stream(name)
	if s == nil {
		return nil, errors.New("no replica")
	}
	var b streams.Batch
	err = s.Read(&b, nil, 1, 0, 0)
	for _, m := range b.Msgs {
		payloads = append(payloads, string(m.Payload))
	}
	return payloads, err
}

// WantMessages waits until the stream has a leader, and all its running replicas have exactly these payloads.
func (c *Cluster) WantMessages(name string, want ...string) {
	c.t.Helper()
	c.LeaderOf(name)
	c.Await(10*time.Second, func() error {
		for _, n := range c.Holders(name) {
			if got, err := n.Messages(name); err != nil || !slices.Equal(got, want) {
				return fmt.Errorf("%s on %s has %q (%v), want %q", name, n.Name, got, err, want)
			}
		}
		return nil
	})
}
