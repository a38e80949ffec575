package mesh

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"shoal/compat/internal/broker"
)

// Topology returns the indexes of the nodes in the --routes of node i.
type Topology func(i, nodes int) []int

// Full gives each node routes to all nodes, including itself.
func Full(_, nodes int) []int {
	all := make([]int, nodes)
	for i := range all {
		all[i] = i
	}
	return all
}

// Seed gives each node a route to the first node only.
func Seed(i, _ int) []int {
	if i == 0 {
		return nil
	}
	return []int{0}
}

// Chain gives each node a route to the previous node only.
func Chain(i, _ int) []int {
	if i == 0 {
		return nil
	}
	return []int{i - 1}
}

// Alone configures no routes.
func Alone(int, int) []int { return nil }

// Options configures a mesh.
type Options struct {
	// Kinds has a letter for each node: n is nats-server, s is shoal.
	Kinds string
	// Shoal is the program that s stands for.
	Shoal broker.Kind
	// Topology selects the configured routes. The default is Full.
	Topology Topology
	// Name is the cluster name. The default is a random name.
	Name string
	// Unnamed lets the servers negotiate the cluster name.
	Unnamed bool
	// User and Password are the optional route credentials.
	User, Password string
	// Flags are extra flags for all nodes.
	Flags []string
	// ShoalFlags are extra flags for shoal nodes only.
	ShoalFlags []string
	// SharedConfig is config file text for all nodes. Config is additional text for nats-server only.
	SharedConfig, Config string
}

// Mesh is a set of nodes that form one cluster.
type Mesh struct {
	Nodes []*Node

	options Options
}

// New chooses addresses for the nodes, and starts nothing yet.
func New(options Options) (*Mesh, error) {
	if options.Topology == nil {
		options.Topology = Full
	}
	if options.Name == "" && !options.Unnamed {
		// Servers of other tests that happen to find this mesh must not join it.
		options.Name = fmt.Sprintf("C%08x", rand.Uint32())
	}
	m := &Mesh{options: options}
	for i, letter := range options.Kinds {
		kind, err := m.Kind(letter)
		if err != nil {
			return nil, err
		}
		n := &Node{Kind: kind, Name: fmt.Sprintf("node%d", i), Cluster: options.Name, mesh: m}
		for _, port := range []*string{&n.port, &n.clusterPort} {
			if *port, err = broker.FreePort(); err != nil {
				return nil, err
			}
		}
		m.Nodes = append(m.Nodes, n)
	}
	for i, n := range m.Nodes {
		for _, known := range options.Topology(i, len(m.Nodes)) {
			n.Routes = append(n.Routes, m.Nodes[known].RouteURL())
		}
	}
	return m, nil
}

// Kind is the program that a letter stands for.
func (m *Mesh) Kind(letter rune) (broker.Kind, error) {
	switch letter {
	case 'n':
		return broker.Oracle, nil
	case 's':
		return m.options.Shoal, nil
	}
	return broker.Kind{}, fmt.Errorf("%q is not a node kind: use n or s", letter)
}

// Start starts all stopped nodes concurrently and returns when they accept clients. Use [Mesh.Await] to wait
// for the routes.
func (m *Mesh) Start() error {
	errs := make([]error, len(m.Nodes))
	var starting sync.WaitGroup
	for i, n := range m.Nodes {
		if !n.Running() {
			starting.Go(func() { errs[i] = n.Start() })
		}
	}
	starting.Wait()
	return errors.Join(errs...)
}

// Running returns the nodes that run.
func (m *Mesh) Running() []*Node {
	return slices.DeleteFunc(slices.Clone(m.Nodes), func(n *Node) bool { return !n.Running() })
}

// Except returns all running nodes except the given ones.
func (m *Mesh) Except(others ...*Node) []*Node {
	return slices.DeleteFunc(m.Running(), func(n *Node) bool { return slices.Contains(others, n) })
}

// Await waits until the running nodes form a full mesh and have exchanged all existing interest.
func (m *Mesh) Await(timeout time.Duration) error {
	deadline := time.Now().Add(timeout)
	if err := m.AwaitRoutes(time.Until(deadline)); err != nil {
		return err
	}
	return m.AwaitInterest(time.Until(deadline))
}

// AwaitRoutes waits until each running node has routes to exactly the other running nodes.
func (m *Mesh) AwaitRoutes(timeout time.Duration) error {
	return Poll(timeout, m.routesComplete)
}

// Poll calls check until it succeeds or the timeout expires. It backs off, because most checks query servers.
func Poll(timeout time.Duration, check func() error) error {
	deadline := time.After(timeout)
	for pause := 5 * time.Millisecond; ; pause = min(2*pause, 50*time.Millisecond) {
		err := check()
		if err == nil {
			return nil
		}
		select {
		case <-time.After(pause):
		case <-deadline:
			return fmt.Errorf("not within %v: %w", timeout, err)
		}
	}
}

func (m *Mesh) routesComplete() error {
	nodes := m.Running()
	for _, n := range nodes {
		got, err := n.Peers()
		if err != nil {
			return err
		}
		var want []string
		for _, other := range nodes {
			if other != n {
				want = append(want, other.id)
			}
		}
		slices.Sort(want)
		if have := got.IDs(); !slices.Equal(have, want) {
			return fmt.Errorf("%s has routes to %s instead of %s", n, m.names(have), m.names(want))
		}
	}
	return nil
}

// names shows server IDs as the names of the nodes.
func (m *Mesh) names(ids []string) string {
	var names []string
	for _, id := range ids {
		name := id + " (gone)"
		for _, n := range m.Nodes {
			if n.id == id {
				name = n.Name
			}
		}
		names = append(names, name)
	}
	return fmt.Sprintf("%q", names)
}

// Addresses returns the sorted client addresses of the nodes.
func Addresses(nodes []*Node) []string {
	var addresses []string
	for _, n := range nodes {
		addresses = append(addresses, n.Addr())
	}
	slices.Sort(addresses)
	return addresses
}

// Stop stops all running nodes. It returns an error if a node had exited unexpectedly.
func (m *Mesh) Stop() error {
	errs := make([]error, len(m.Nodes))
	var stopping sync.WaitGroup
	for i, n := range m.Nodes {
		stopping.Go(func() {
			if n.server != nil {
				errs[i] = n.Term()
			}
		})
	}
	stopping.Wait()
	return errors.Join(errs...)
}

// Log returns the output of all nodes, including earlier runs.
func (m *Mesh) Log() string {
	var out strings.Builder
	for _, n := range m.Nodes {
		fmt.Fprintf(&out, "--- %s\n%s", n, n.Log())
	}
	return out.String()
}
