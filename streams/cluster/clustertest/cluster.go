package clustertest

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"shoal/streams"
	"shoal/streams/cluster"
	"shoal/streams/disk/disktest"
	"shoal/streams/link/linktest"
	"shoal/wire/wiretest"
)

// Cluster is a set of nodes on one network, where each has its name as its server ID.
type Cluster struct {
	Network *linktest.Network
	Options cluster.Options // for the nodes that are added next
	Seed    uint64          // of the next disk

	t     testing.TB
	nodes atomic.Pointer[[]*Node]
	log   wiretest.Log // of all nodes
}

// New returns a cluster without nodes. The end of the test stops them, and shows their log after a failure.
func New(t testing.TB) *Cluster {
	c := &Cluster{t: t, Network: linktest.New(), Options: cluster.Options{
		Engine:   streams.Options{SealSize: 256 << 10},
		Settings: cluster.Settings{Cluster: "C", MaxMemory: -1, MaxStorage: -1},
	}}
	c.nodes.Store(new([]*Node))
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("log of the nodes:\n" + c.Log())
		}
		for _, n := range c.Nodes() {
			n.Kill()
		}
	})
	return c
}

// Start returns a settled cluster of that many nodes.
func Start(t testing.TB, nodes int) *Cluster {
	t.Helper()
	c := New(t)
	c.Grow(nodes)
	return c
}

// Grow adds and starts nodes, and waits until the cluster has settled.
func (c *Cluster) Grow(nodes int) {
	c.t.Helper()
	for range nodes {
		c.Add().Start()
	}
	c.Settle()
}

// Add adds a node without starting it. The names are n1, n2 and so on, and n1 is the seed of the others.
func (c *Cluster) Add(tags ...string) *Node {
	all := c.Nodes()
	n := &Node{Name: fmt.Sprint("n", len(all)+1), Disk: c.newDisk(), Options: c.Options, Seeded: len(all) > 0, owner: c}
	n.Options.Settings.Tags = tags
	c.nodes.Store(new(append(all, n)))
	return n
}

func (c *Cluster) newDisk() *disktest.Disk {
	c.Seed++
	return disktest.New(c.Seed)
}

// Nodes returns all nodes.
func (c *Cluster) Nodes() []*Node { return slices.Clone(*c.nodes.Load()) }

// Running returns the nodes that are started.
func (c *Cluster) Running() []*Node {
	return slices.DeleteFunc(c.Nodes(), func(n *Node) bool { return n.Cluster() == nil })
}

// Any returns the first running node.
func (c *Cluster) Any() *cluster.Cluster { return c.Running()[0].Cluster() }

// Route tells each running node of the others on its island.
func (c *Cluster) Route() {
	running := c.Running()
	for _, n := range running {
		var servers []string
		for _, other := range running {
			if other != n && other.Island == n.Island {
				servers = append(servers, other.Name)
			}
		}
		n.Cluster().SetServers(servers)
		n.hasRoute.Store(len(servers) > 0)
	}
}

// Isolate cuts the listed nodes off from the others, until Network.HealAll.
func (c *Cluster) Isolate(nodes ...*Node) {
	for _, other := range c.Nodes() {
		for _, n := range nodes {
			if !slices.Contains(nodes, other) {
				c.Network.Cut(n.Name, other.Name)
				c.Network.Cut(other.Name, n.Name)
			}
		}
	}
}

// Context returns a context for one request.
func (c *Cluster) Context() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	c.t.Cleanup(cancel)
	return ctx
}

// Await fails the test unless check returns nil within the limit.
func (c *Cluster) Await(limit time.Duration, check func() error) {
	c.t.Helper()
	start := time.Now()
	for err := check(); err != nil; err = check() {
		if time.Since(start) > limit {
			c.t.Fatalf("after %v: %v", limit, err)
		}
		time.Sleep(time.Millisecond + time.Since(start)/16)
	}
}

// Settle waits up to a minute until CheckSettled returns nil.
func (c *Cluster) Settle() {
	c.t.Helper()
	c.Await(time.Minute, c.CheckSettled)
}

// CheckSettled returns nil if the running nodes are one healthy cluster in which no group lacks a member.
func (c *Cluster) CheckSettled() error {
	running := c.Running()
	for _, n := range running {
		if err := n.Cluster().Health(); err != nil {
			return fmt.Errorf("%s: %w", n.Name, err)
		}
		if online := len(n.Cluster().Online()); online != len(running) {
			return fmt.Errorf("%s sees %d of %d nodes", n.Name, online, len(running))
		}
		for _, g := range n.Cluster().Report().Groups {
			if !g.Settled {
				return fmt.Errorf("%s sees a group that has not settled: %+v", n.Name, *g.Cluster)
			}
		}
	}
	return nil
}
