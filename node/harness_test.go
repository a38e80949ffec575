package node

import (
	"bytes"
	"cmp"
	"context"
	"flag"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"shoal/node/auth"
	"shoal/node/pubsub"
	"shoal/node/pubsub/replies"
	"shoal/wire/wiretest"
)

// TestMain lets many tests run at once, because the parallel tests mostly wait. A test stays sequential if it
// keeps the CPU busy, depends on timing, or dials a closed port that another test could take.
func TestMain(m *testing.M) {
	flag.Set("test.parallel", "8") // the command line overrides this
	goleak.VerifyTestMain(m)
}

// startNode runs a node on a free loopback port until the test ends. It calls tune before it starts the node.
func startNode(t testing.TB, opts Options, tune ...func(*Node)) *Node {
	t.Helper()
	return startTuned(t, opts, tuning{}, tune...)
}

// startTuned is startNode with other internal settings.
func startTuned(t testing.TB, opts Options, settings tuning, tune ...func(*Node)) *Node {
	t.Helper()
	opts.Host, opts.Port = cmp.Or(opts.Host, "127.0.0.1"), RandomPort
	// The default timeouts are too short for a busy machine.
	opts.AuthTimeout = cmp.Or(opts.AuthTimeout, wiretest.Timeout)
	opts.WriteDeadline = cmp.Or(opts.WriteDeadline, 2*wiretest.Timeout)
	settings.noQueueWatch = true // its pings would disturb tests that expect exact bytes
	settings.firstPing, settings.loginLimiter = time.Hour, auth.NewLimiter()
	settings.firstRoutePing, settings.idleRoutePing = time.Hour, time.Hour
	n, err := newNode(opts, settings)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range tune {
		f(n)
	}
	if err := n.Start(context.Background()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), wiretest.Timeout)
		defer cancel()
		if err := n.Shutdown(ctx); err != nil {
			t.Errorf("shutdown: %v", err)
		}
	})
	return n
}

// dial connects, reads INFO and writes send.
func dial(t testing.TB, n *Node, send string) *wiretest.Conn {
	t.Helper()
	nc, err := net.Dial("tcp", n.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	return wiretest.Open(t, nc, send)
}

// setLameDuck sets the lame duck times without validation, so that they can be very short.
func setLameDuck(n *Node, duration, grace time.Duration) {
	o := *n.options()
	o.LameDuckDuration, o.LameDuckGrace = duration, grace
	n.opts.Store(&o)
}

// defaultWideFanOut is the default of tuning.wideFanOut.
const defaultWideFanOut = 2048

// connections describes the clients of a node, the oldest first.
func connections(n *Node, state ConnectionState) []Connection {
	all, _ := n.Connections(ConnectionQuery{State: state})
	return all
}

// noResponders returns the status message for a request to subject. args are the reply subject and its sid.
func noResponders(args, subject string) string {
	header := "NATS/1.0 503\r\nNats-Subject: " + subject + "\r\n\r\n"
	return fmt.Sprintf("HMSG %s %d %d\r\n%s\r\n", args, len(header), len(header), header)
}

// repeat calls f in a goroutine until it fails or stop is called. stop waits for the goroutine.
func repeat(t *testing.T, f func() error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for ctx.Err() == nil {
			if err := f(); err != nil {
				t.Error(err)
				return
			}
		}
	})
	stop = func() {
		cancel()
		wg.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// keepPublishing sends batch repeatedly from a new client. It waits until each batch is processed, so that no
// backlog builds up.
func keepPublishing(t *testing.T, n *Node, batch string) (stop func()) {
	t.Helper()
	p := dial(t, n, wiretest.ConnectQuiet)
	data := []byte(batch + "PING\r\n")
	return repeat(t, func() error {
		p.Conn.SetDeadline(time.Now().Add(wiretest.Timeout))
		if _, err := p.Conn.Write(data); err != nil {
			return err
		}
		_, err := p.Reader.ReadString('\n')
		return err
	})
}

// reload changes the options of a node.
func reload(t testing.TB, n *Node, change func(*Options)) {
	t.Helper()
	o := *n.options()
	change(&o)
	if err := n.Reload(t.Context(), o); err != nil {
		t.Fatal(err)
	}
}

// readUntil reads up to the line last, and returns the non-empty lines before it.
func readUntil(p *wiretest.Conn, last string) (lines []string) {
	p.T.Helper()
	for {
		line := p.Line()
		if line == last {
			return lines
		}
		if line != "" { // an empty payload
			lines = append(lines, line)
		}
	}
}

// dialerFrom returns a dialer with the given source address.
func dialerFrom(ip string) *net.Dialer {
	return &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}}
}

// dialFrom connects to a node from the given loopback address.
func dialFrom(t testing.TB, n *Node, ip string) net.Conn {
	t.Helper()
	nc, err := dialerFrom(ip).Dial("tcp", n.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	return nc
}

func dialRaw(t testing.TB, n *Node) net.Conn {
	t.Helper()
	nc, err := net.Dial("tcp", n.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	nc.SetDeadline(time.Now().Add(wiretest.Timeout))
	return nc
}

// hasInterest reports whether a node knows a subscriber to a subject in an account.
func hasInterest(n *Node, account, subject string) bool {
	l, err := n.broker.NewLocal(pubsub.LocalOptions{Account: account})
	if err != nil {
		panic(err)
	}
	defer l.Close()
	return l.HasInterest(subject)
}

// pendingReplies returns the responses that services still have to send to other accounts.
func pendingReplies(n *Node) (all []replies.Reply) {
	defer n.broker.StopTracking()
	for _, a := range n.broker.ReplyChanges() {
		all = append(all, a.Open...)
	}
	return all
}

// waitForEmptyAccounts waits until no account counts a client.
func waitForEmptyAccounts(t *testing.T, n *Node) {
	t.Helper()
	wiretest.Eventually(t, "no account counts a client", func() bool {
		return !slices.ContainsFunc(n.broker.AllAccounts(), func(a AccountInfo) bool { return a.Connections != 0 })
	})
}

// sendLarge sends a command with a payload of the given size, without building the payload in memory.
func sendLarge(p *wiretest.Conn, command string, size int) {
	p.T.Helper()
	p.Send(fmt.Sprintf("%s %d\r\n", command, size))
	for chunk := bytes.Repeat([]byte("x"), 64<<10); size > 0; size -= len(chunk) {
		if _, err := p.Conn.Write(chunk[:min(size, len(chunk))]); err != nil {
			p.T.Fatal(err)
		}
	}
	p.Send("\r\n")
}
