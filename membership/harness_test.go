package membership

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	mrand "math/rand/v2"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"
)

// testTimeout limits the wait for events that normally take a fraction of a second.
const testTimeout = 30 * time.Second

func TestMain(m *testing.M) {
	code := m.Run()
	// memberlist's shutdown does not wait for a probe in progress, which takes up to 4 s.
	for deadline := time.Now().Add(testTimeout); code == 0; {
		err := goleak.Find()
		if err == nil {
			break
		}
		if time.Now().After(deadline) {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
	os.Exit(code)
}

// network connects the nodes of a test. It simulates partitions and packet loss.
type network struct {
	mu           sync.Mutex
	side         map[string]int // side of the partition by gossip address; the default is 0
	noUDP, noTCP bool
	loss         float64                  // fraction of packets that are dropped
	drops        func(packet []byte) bool // selects more packets to drop; may be nil
}

func newNetwork() *network { return &network{side: make(map[string]int)} }

// partition moves nodes to one side of a network partition.
func (n *network) partition(side int, nodes ...*testNode) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, t := range nodes {
		n.side[t.addr] = side
	}
}

func (n *network) set(f func(*network)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f(n)
}

func (n *network) connected(a, b string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.side[a] == n.side[b] && !n.noTCP
}

func (n *network) carries(a, b string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.side[a] == n.side[b] && !n.noUDP && mrand.Float64() >= n.loss
}

func (n *network) drop(packet []byte) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.drops != nil && n.drops(packet)
}

// packetConn is a UDP socket on a network.
type packetConn struct {
	net.PacketConn
	network *network
	addr    string
}

func (p *packetConn) WriteTo(b []byte, to net.Addr) (int, error) {
	if !p.network.carries(p.addr, to.String()) || p.network.drop(b) {
		return len(b), nil
	}
	return p.PacketConn.WriteTo(b, to)
}

// testNode stands in for a server. It listens on a cluster port and passes connections to its Cluster.
type testNode struct {
	*Cluster
	t       testing.TB
	network *network
	addr    string
	ln      net.Listener
	udp     net.PacketConn
	log     *logBuffer
	wg      sync.WaitGroup
	once    sync.Once
	ready   chan struct{}
	proved  atomic.Int64 // number of inbound streams that proved a key
}

func newID() string {
	const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"
	b := make([]byte, 56)
	rand.Read(b)
	for i := range b {
		b[i] = letters[b[i]%32]
	}
	b[0] = 'N'
	return string(b)
}

// logBuffer collects log output.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// listen opens a TCP listener and a UDP socket on the same port.
func listen(t testing.TB, addr string) (net.Listener, net.PacketConn) {
	t.Helper()
	for range 100 {
		ln, err := net.Listen("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		udp, err := net.ListenPacket("udp", ln.Addr().String())
		if err == nil {
			return ln, udp
		}
		ln.Close()
	}
	t.Fatal("no port is free for both TCP and UDP")
	return nil, nil
}

// prepare opens the port of a node, so that its address is known before it starts.
func prepare(t testing.TB, nw *network, at string) *testNode {
	t.Helper()
	n := &testNode{t: t, network: nw, log: new(logBuffer), ready: make(chan struct{})}
	n.ln, n.udp = listen(t, at)
	n.addr = n.ln.Addr().String()
	return n
}

// start runs the node with the Local profile until the test ends. The tune functions modify its options.
func (n *testNode) start(name string, join []string, tune ...func(*Options)) *testNode {
	n.t.Helper()
	if err := n.tryStart(name, join, tune...); err != nil {
		n.t.Fatal(err)
	}
	return n
}

func (n *testNode) tryStart(name string, join []string, tune ...func(*Options)) error {
	o := Options{
		ID: newID(), Name: name, Version: "1.0", Profile: Local,
		Route: ":" + n.addr[strings.LastIndex(n.addr, ":")+1:], Client: ":4222", Monitor: ":8222",
		Cluster:   func() (string, bool) { return "test", true },
		Advertise: netip.MustParseAddrPort(n.addr), Join: join,
		Packets: &packetConn{n.udp, n.network, n.addr},
		Dial: func(ctx context.Context, addr string, _ bool) (net.Conn, error) {
			if !n.network.connected(n.addr, addr) {
				return nil, errors.New("no route to host")
			}
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		},
		Logger: slog.New(slog.NewTextHandler(n.log, &slog.HandlerOptions{Level: slog.LevelInfo})),
	}
	for _, f := range tune {
		f(&o)
	}
	c, err := Start(context.Background(), o)
	if err != nil {
		n.ln.Close()
		n.udp.Close()
		return err
	}
	n.Cluster = c
	n.wg.Go(func() {
		for {
			nc, err := n.ln.Accept()
			if err != nil {
				return
			}
			c.ServeStream(nc, func() { n.proved.Add(1) })
		}
	})
	n.t.Cleanup(n.kill)
	return nil
}

// startNode starts a node.
func startNode(t testing.TB, nw *network, name string, join []string, tune ...func(*Options)) *testNode {
	t.Helper()
	return prepare(t, nw, "127.0.0.1:0").start(name, join, tune...)
}

// kill stops a node without calling Leave.
func (n *testNode) kill() {
	n.once.Do(func() {
		n.ln.Close()
		if err := n.Close(); err != nil {
			n.t.Errorf("%s: %v", n.o.Name, err)
		}
		n.udp.Close()
		n.wg.Wait()
		if n.t.Failed() {
			n.t.Logf("log of %s:\n%s", n.o.Name, n.log)
		}
	})
}

// startCluster starts n nodes that join the first.
func startCluster(t testing.TB, nw *network, n int, tune ...func(*Options)) []*testNode {
	t.Helper()
	list := make([]*testNode, n)
	for i := range list {
		list[i] = prepare(t, nw, "127.0.0.1:0")
	}
	var wg sync.WaitGroup
	for i, node := range list {
		wg.Go(func() {
			if err := node.tryStart(fmt.Sprint("n", i), []string{list[0].addr}, tune...); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if t.Failed() {
		t.FailNow()
	}
	return list
}

// eventually polls until ok returns an empty string. Any other string describes the unmet condition.
func eventually(t testing.TB, what string, ok func() string) {
	t.Helper()
	deadline := time.Now().Add(testTimeout)
	for {
		missing := ok()
		if missing == "" {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: %s", what, missing)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// sees returns "" if every node in nodes sees exactly the members in others as alive.
func sees(nodes, others []*testNode) string {
	for _, n := range nodes {
		living := make(map[string]bool)
		for _, m := range n.Members() {
			if m.Liveness == Alive {
				living[m.ID] = true
			}
		}
		for _, o := range others {
			if !living[o.o.ID] {
				m, ok := n.Member(o.o.ID)
				return fmt.Sprintf("%s does not see %s: %s since %v, known %v, memberlist knows %d", n.o.Name, o.o.Name, m.Liveness, time.Since(m.Since), ok, n.list.NumMembers())
			}
		}
		if len(living) != len(others) {
			return fmt.Sprintf("%s sees %d members, not %d", n.o.Name, len(living), len(others))
		}
	}
	return ""
}

// waitConverged waits until the nodes see each other, and no other member, as alive.
func waitConverged(t testing.TB, nodes []*testNode) {
	t.Helper()
	eventually(t, "one cluster", func() string { return sees(nodes, nodes) })
}

// waitLiveness waits until all nodes report the wanted liveness for a member.
func waitLiveness(t testing.TB, nodes []*testNode, of *testNode, want Liveness) {
	t.Helper()
	eventually(t, fmt.Sprintf("%s is %s", of.o.Name, want), func() string {
		for _, n := range nodes {
			m, ok := n.Member(of.o.ID)
			if !ok {
				return n.o.Name + " does not know it"
			}
			if m.Liveness != want {
				return fmt.Sprintf("%s thinks it is %s", n.o.Name, m.Liveness)
			}
		}
		return ""
	})
}

// waitLog waits until the node has logged a line that contains all parts.
func (n *testNode) waitLog(parts ...string) {
	n.t.Helper()
	eventually(n.t, "log of "+n.o.Name, func() string {
		for line := range strings.Lines(n.log.String()) {
			all := true
			for _, p := range parts {
				all = all && strings.Contains(line, p)
			}
			if all {
				return ""
			}
		}
		return fmt.Sprintf("no line with %q in\n%s", parts, n.log)
	})
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	rand.Read(b)
	return b
}
