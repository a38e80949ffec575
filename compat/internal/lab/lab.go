package lab

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"

	"shoal/compat/internal/broker"
)

// Check returns an error if this machine cannot run a lab.
func Check() error {
	if os.Geteuid() != 0 {
		return errors.New("only root may make network namespaces")
	}
	if _, err := exec.LookPath("ip"); err != nil {
		return errors.New("the ip command is missing: install iproute2")
	}
	l, err := New(Options{Nodes: 2, Kind: broker.Shoal, Cables: true})
	if err != nil {
		return err
	}
	l.Close()
	return nil
}

// Options configures a lab.
type Options struct {
	// Nodes is the number of nodes, at most 200.
	Nodes int
	// Kind is the program that the nodes run.
	Kind broker.Kind
	// Flags are extra flags for all nodes.
	Flags []string
	// Join is the flag that names the seed node. The default is --join for shoal and --routes for
	// nats-server.
	Join string
	// Seeds makes every node name this many first nodes. By default, the first node is the seed and names none.
	Seeds int
	// Config returns the text of a node's config file. It may be nil.
	Config func(name string) string
	// Cables inserts a relay between each node and its bridge. [Node.Break] requires it.
	Cables bool
}

// Lab is a network and the nodes on it.
type Lab struct {
	Nodes []*Node

	fabric *Namespace
}

// New creates the network but starts no node. The caller must call Close.
func New(o Options) (_ *Lab, err error) {
	if o.Join == "" {
		o.Join = "--routes"
		if o.Kind.Name == broker.Shoal.Name {
			o.Join = "--join"
		}
	}
	credentials := "lab:" + rand.Text() + "@" // route credentials
	l := &Lab{}
	defer func() {
		if err != nil {
			l.Close()
		}
	}()
	if l.fabric, err = NewNamespace(); err != nil {
		return nil, err
	}
	err = l.fabric.IP(
		"link add left type bridge", "link set left up",
		"link add right type bridge", "link set right up",
		"link add line type veth peer name enil",
		"link set line master left up", "link set enil master right up")
	if err != nil {
		return nil, err
	}
	for i := range o.Nodes {
		n := &Node{Name: fmt.Sprintf("node-%d", i+1), IP: address(i), kind: o.Kind, right: i >= o.Nodes/2}
		if n.namespace, err = NewNamespace(); err != nil {
			return nil, err
		}
		l.Nodes = append(l.Nodes, n)
		n.flags = append([]string{
			"-a", "0.0.0.0", "-p", clientPort, "-m", monitorPort, "-n", n.Name,
			"--cluster", "nats://" + credentials + "0.0.0.0:" + clusterPort, "--cluster_name", "lab",
		}, o.Flags...)
		if i > 0 || o.Seeds > 0 {
			n.flags = append(n.flags, o.Join, o.seedURLs(credentials))
		}
		if o.Config != nil {
			n.config = o.Config(n.Name)
		}
		if err := l.connect(n, fmt.Sprintf("port%d", i+1), o.Cables); err != nil {
			return nil, err
		}
	}
	if o.Nodes > manyNodes {
		if err := l.addARPEntries(); err != nil {
			return nil, err
		}
	}
	return l, nil
}

// address returns the IP address of the node with index i.
func address(i int) string { return fmt.Sprintf("10.77.0.%d", i+1) }

func (o Options) seedURLs(credentials string) string {
	if o.Join != "--routes" {
		credentials = "" // --join needs none in the URL
	}
	var urls []string
	for i := range max(o.Seeds, 1) {
		urls = append(urls, "nats://"+credentials+address(i)+":"+clusterPort)
	}
	return strings.Join(urls, ",")
}

// connect joins a node to its bridge.
func (l *Lab) connect(n *Node, port string, cables bool) (err error) {
	if cables {
		if n.cable, err = plug(n.namespace, "eth0", l.fabric, port); err != nil {
			return err
		}
	} else if err := l.fabric.IP(fmt.Sprintf("link add %s type veth peer name eth0 netns %d", port, n.namespace.thread)); err != nil {
		return err
	}
	bridge := "left"
	if n.right {
		bridge = "right"
	}
	if err := l.fabric.IP("link set " + port + " master " + bridge + " up"); err != nil {
		return err
	}
	return n.namespace.IP("link set eth0 address "+macAddress(n.IP), "addr add "+n.IP+"/16 dev eth0", "link set eth0 up")
}

// macAddress returns the MAC address of the interface with the given IP address.
func macAddress(ip string) string {
	parts := strings.Split(ip, ".")
	last, _ := strconv.Atoi(parts[len(parts)-1])
	return fmt.Sprintf("02:00:0a:4d:00:%02x", last)
}

// manyNodes is the cluster size above which nodes get static ARP entries. All namespaces share the kernel's
// table of dynamic entries, which holds 1024 by default.
const manyNodes = 20

// addARPEntries gives every node a static ARP entry for every other node.
func (l *Lab) addARPEntries() error { return l.Drop(func(_, _ *Node) bool { return false }) }

// Drop silently discards the packets between the selected nodes, and lets all others pass. The sender gets an ARP entry
// with an address that nobody has.
func (l *Lab) Drop(selected func(from, to *Node) bool) error {
	for _, n := range l.Nodes {
		var lines []string
		for _, other := range l.Nodes {
			mac := macAddress(other.IP)
			if selected(n, other) {
				mac = macAddress("0.0.0.0")
			}
			if other != n {
				lines = append(lines, fmt.Sprintf("neigh replace %s lladdr %s dev eth0 nud permanent", other.IP, mac))
			}
		}
		if err := n.namespace.IP(lines...); err != nil {
			return err
		}
	}
	return nil
}

// Start starts the first node and then all others at once, and returns when they accept clients.
func (l *Lab) Start() error {
	if err := l.Nodes[0].Start(); err != nil {
		return err
	}
	errs := make([]error, len(l.Nodes))
	var starting sync.WaitGroup
	for i, n := range l.Nodes {
		if i > 0 {
			starting.Go(func() { errs[i] = n.Start() })
		}
	}
	starting.Wait()
	return errors.Join(errs...)
}

// Partition takes down the link between the two halves of the network.
func (l *Lab) Partition() error { return l.fabric.IP("link set line down") }

// Heal brings the link between the halves up again.
func (l *Lab) Heal() error { return l.fabric.IP("link set line up") }

// Halves returns the nodes on each side of the link.
func (l *Lab) Halves() (left, right []*Node) {
	for _, n := range l.Nodes {
		if n.right {
			right = append(right, n)
		} else {
			left = append(left, n)
		}
	}
	return left, right
}

// maxLogLines is how many lines of each node's log are shown for a large cluster.
const maxLogLines = 5

// Log returns the output of all nodes.
func (l *Lab) Log() string {
	var out strings.Builder
	for _, n := range l.Nodes {
		log := n.Log()
		if lines := strings.Split(strings.TrimSpace(log), "\n"); len(l.Nodes) > manyNodes && len(lines) > maxLogLines {
			log = "...\n" + strings.Join(lines[len(lines)-maxLogLines:], "\n") + "\n"
		}
		fmt.Fprintf(&out, "--- %s\n%s", n.Name, log)
	}
	return out.String()
}

// Close kills all nodes and removes the network.
func (l *Lab) Close() {
	var closing sync.WaitGroup
	for _, n := range l.Nodes {
		closing.Go(n.close)
	}
	closing.Wait()
	if l.fabric != nil {
		l.fabric.Close()
	}
}
