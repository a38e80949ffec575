package node

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"shoal/node/auth"
	"shoal/wire/wiretest"
)

// publishUntil publishes messages of the given size until done returns true. It waits until each is
// processed.
func publishUntil(t *testing.T, p *wiretest.Conn, subject string, size int, done func() bool) (messages int) {
	t.Helper()
	payload := strings.Repeat("x", size)
	line := wiretest.Msg("", "", payload)
	line = "PUB " + subject + line[len("MSG  "):]
	for deadline := time.Now().Add(wiretest.Timeout); !done(); messages++ {
		if time.Now().After(deadline) {
			t.Fatal("timed out while publishing")
		}
		p.Send(line)
		p.Sync()
	}
	return messages
}

func TestSlowConsumerIsCut(t *testing.T) {
	const size = 256 << 10
	n := startNode(t, Options{MaxPending: 4 << 20})
	slow := dial(t, n, wiretest.ConnectQuiet+"SUB s 1\r\n")
	slow.Sync()
	fast := dial(t, n, wiretest.ConnectQuiet+"SUB s 1\r\n")
	fast.Sync()
	received := make(chan int64, 1)
	go func() {
		got, _ := io.Copy(io.Discard, fast.Conn)
		received <- got
	}()
	p := dial(t, n, wiretest.ConnectQuiet)
	messages := publishUntil(t, p, "s", size, func() bool { return n.Stats().SlowConsumers > 0 })
	wiretest.Eventually(t, "the slow consumer is gone", func() bool { return n.Stats().Connections == 2 })
	if got := n.Stats().SlowConsumers; got != 1 {
		t.Errorf("%d slow consumers, want 1", got)
	}
	gone, _ := n.Connections(ConnectionQuery{State: ConnectionClosed})
	if len(gone) != 1 || gone[0].Pending <= 4<<20 {
		t.Errorf("closed connections = %+v, want one with its backlog", gone)
	}
	// A slow consumer gets no error. It reads the data in the kernel's buffers, and then EOF.
	rest, _ := io.ReadAll(slow.Reader)
	if bytes.Contains(rest[max(0, len(rest)-100):], []byte("-ERR")) {
		t.Error("the slow consumer was sent an error")
	}
	ctx, cancel := context.WithTimeout(context.Background(), wiretest.Timeout)
	defer cancel()
	if err := n.Shutdown(ctx); err != nil {
		t.Fatal(err)
	}
	want := int64(messages * len(wiretest.Msg("s", "1", strings.Repeat("x", size))))
	if got := <-received; got != want {
		t.Errorf("the fast consumer received %d bytes, want %d", got, want)
	}
}

func TestWriteDeadline(t *testing.T) {
	t.Parallel()
	n := startNode(t, Options{WriteDeadline: 50 * time.Millisecond})
	dial(t, n, wiretest.ConnectQuiet+"SUB s 1\r\n").Sync()
	p := dial(t, n, wiretest.ConnectQuiet)
	publishUntil(t, p, "s", 512<<10, func() bool { return n.Stats().SlowConsumers > 0 })
	wiretest.Eventually(t, "no bytes are pending", func() bool { return n.Stats().PendingBytes == 0 })
}

// TestLargeMessageOnASlowPath reads a large routed message in small steps. Each step meets the write
// deadline, but their sum does not.
func TestLargeMessageOnASlowPath(t *testing.T) {
	t.Parallel()
	const size = 32 << 20
	n := startPeer(t, "n", ClusterOptions{Name: "C", WriteDeadline: 2 * time.Second}, nil)
	reload(t, n, func(o *Options) { o.MaxPending, o.MaxPayload = 2*size, size })
	p := joinRoute(t, n, "X")
	p.Send("RS+ $G s\r\n")
	waitForInterest(t, n, 1)
	sendLarge(dial(t, n, wiretest.ConnectQuiet), "PUB s", size)
	p.Want(fmt.Sprintf("RMSG $G s %d\r\n", size))
	step := time.NewTicker(100 * time.Millisecond)
	defer step.Stop()
	for range size >> 20 {
		p.Read(1 << 20)
		<-step.C
	}
	p.Want("\r\n")
}

// TestRouteBacklogMayExceedMaxPending checks that the client limit does not apply to routes. Many publishers
// together can exceed it, as can messages that name many queue groups.
func TestRouteBacklogMayExceedMaxPending(t *testing.T) {
	t.Parallel()
	const clients, size = 16, 512 << 10
	n := startPeer(t, "n", ClusterOptions{Name: "C"}, nil)
	reload(t, n, func(o *Options) { o.MaxPending = 2 << 20; o.MaxPayload = 1 << 20 })
	p := joinRoute(t, n, "X")
	p.Send("RS+ $G s\r\n")
	waitForInterest(t, n, 1)
	payload := strings.Repeat("x", size)
	for range clients {
		dial(t, n, wiretest.ConnectQuiet+fmt.Sprintf("PUB s %d\r\n%s\r\n", size, payload))
	}
	wiretest.Eventually(t, "all was received", func() bool { return n.Stats().InMsgs == clients })
	want := fmt.Sprintf("RMSG $G s %d\r\n%s\r\n", size, payload)
	for range clients {
		p.Want(want)
	}
	if got := n.Stats().SlowRoutes; got != 0 {
		t.Errorf("%d routes were cut", got)
	}
}

// TestRouteWriteDeadline checks that routes use the cluster's write deadline.
func TestRouteWriteDeadline(t *testing.T) {
	t.Parallel()
	n := startPeer(t, "n", ClusterOptions{Name: "C", WriteDeadline: 50 * time.Millisecond}, nil)
	joinRoute(t, n, "X").Send("RS+ $G s\r\n")
	waitForInterest(t, n, 1)
	p := dial(t, n, wiretest.ConnectQuiet)
	publishUntil(t, p, "s", 512<<10, func() bool { return n.Stats().SlowRoutes > 0 })
}

func TestPendingBudget(t *testing.T) {
	for _, sid := range []int{0, 1} {
		t.Run(fmt.Sprint("sids differ by ", sid), func(t *testing.T) { testPendingBudget(t, sid) })
	}
}

func testPendingBudget(t *testing.T, sid int) {
	const consumers, budget = 10, 16 << 20
	n := startTuned(t, Options{PendingBudget: budget}, tuning{wideFanOut: consumers})
	for i := range consumers {
		dial(t, n, wiretest.ConnectQuiet+fmt.Sprintf("SUB s %d\r\n", 10+i*sid)).Sync()
	}
	p := dial(t, n, wiretest.ConnectQuiet)
	var peak int64
	publishUntil(t, p, "s", 512<<10, func() bool {
		s := n.Stats()
		peak = max(peak, s.PendingBytes)
		return s.SlowConsumers == consumers
	})
	// A buffer that is being written is freed only after its connection is closed.
	if peak > budget+consumers*(1<<20) {
		t.Errorf("%d bytes were waiting, the budget is %d", peak, budget)
	}
	wiretest.Eventually(t, "no bytes are pending", func() bool { return n.Stats().PendingBytes == 0 })
}

// TestPendingBudgetOfAccounts fills the budget with many clients of one account. The client of another
// account stays connected, although it has the largest single backlog.
func TestPendingBudgetOfAccounts(t *testing.T) {
	const crowd, size, each = 8, 128 << 10, 16
	n := startNode(t, Options{
		Accounts:      []AccountOptions{{Name: "X"}, {Name: "Y"}},
		Authenticator: users(t, auth.User{Name: "x", Account: "X"}, auth.User{Name: "y", Account: "Y"}),
	})
	subscribe := func(user, subject string) *wiretest.Conn {
		nc, err := n.InProcessConn() // has no buffer
		if err != nil {
			t.Fatal(err)
		}
		p := wiretest.Open(t, nc, login(user, "p")+"SUB "+subject+" 1\r\n")
		p.Sync()
		return p
	}
	x, y := dial(t, n, login("x", "p")), dial(t, n, login("y", "p"))
	for i := range crowd {
		subject := fmt.Sprint("s", i)
		subscribe("x", subject)
		sent := 0
		publishUntil(t, x, subject, size, func() bool { sent++; return sent > each })
	}
	reload(t, n, func(o *Options) { o.PendingBudget = int(n.Stats().PendingBytes) + 2*each*size })
	slow := subscribe("y", "s")
	sent := publishUntil(t, y, "s", size, func() bool { return n.Stats().SlowConsumers > 0 })
	if sent <= each {
		t.Errorf("only %d messages were waiting", sent)
	}
	want := wiretest.Msg("s", "1", strings.Repeat("x", size))
	for range sent {
		slow.Want(want)
	}
	slow.Sync()
	for _, a := range n.Accounts() {
		if a.Name == "Y" && a.SlowConsumers > 0 {
			t.Errorf("%d slow consumers of the other account", a.SlowConsumers)
		}
	}
}

// TestMessageLargerThanPendingBudget publishes one huge message to many subscribers that do not read. The
// node may buffer it during delivery, but not once per subscriber.
func TestMessageLargerThanPendingBudget(t *testing.T) {
	const consumers, budget, size = 10, 1 << 20, 16 << 20
	for _, differ := range []int{0, 1} {
		t.Run(fmt.Sprint("sids differ by ", differ), func(t *testing.T) {
			n := startTuned(t, Options{PendingBudget: budget, MaxPayload: size}, tuning{wideFanOut: consumers + differ})
			for i := range consumers {
				dial(t, n, wiretest.ConnectQuiet+fmt.Sprintf("SUB s %d\r\n", 10+i*differ)).Sync()
			}
			p := dial(t, n, wiretest.ConnectQuiet)
			sendLarge(p, "PUB s", size)
			var peak int64
			wiretest.Eventually(t, "all consumers are closed", func() bool {
				s := n.Stats()
				peak = max(peak, s.PendingBytes)
				return s.SlowConsumers == consumers
			})
			p.Sync()
			if peak > budget+2*size {
				t.Errorf("%d bytes were waiting", peak)
			}
			wiretest.Eventually(t, "no bytes are pending", func() bool { return n.Stats().PendingBytes == 0 })
		})
	}
}

// TestBackloggedSubscribersKeepTheirIDs checks the subscription IDs in shared messages that were queued
// behind full sockets.
func TestBackloggedSubscribersKeepTheirIDs(t *testing.T) {
	const receivers, size = 5, 16 << 10
	t.Run("written by the reader", func(t *testing.T) { testFullSockets(t, defaultWideFanOut, receivers, size) })
	t.Run("written by other goroutines", func(t *testing.T) { testFullSockets(t, 1, receivers, size) })
}

func testFullSockets(t *testing.T, wideFanOut, receivers, size int) {
	n := startTuned(t, Options{}, tuning{wideFanOut: wideFanOut})
	var peers []*wiretest.Conn
	for i := range receivers {
		p := dial(t, n, wiretest.ConnectQuiet+fmt.Sprintf("SUB s %d\r\nSUB s.> %d\r\nSUB * %d\r\n", 1+i, 10+i, 20+i))
		p.Sync()
		peers = append(peers, p)
	}
	p := dial(t, n, wiretest.ConnectQuiet)
	payload := strings.Repeat("x", size) + "\r\n"
	// Fill the sockets, and then queue another 100 messages behind them.
	messages := 0
	for queued := 0; queued < 100; messages++ {
		if messages*size > 32<<20 {
			t.Fatal("the sockets do not fill up")
		}
		subject := []string{"s", "s.a"}[messages%2]
		p.Send(fmt.Sprintf("PUB %s %d\r\n%06d%s", subject, 6+size, messages, payload))
		p.Sync()
		if connections(n, ConnectionOpen)[0].Pending > 8*size {
			queued++
		}
	}
	for k, p := range peers {
		p.Send("PING\r\n")
		for i := range messages {
			if i%2 == 1 {
				p.Want(fmt.Sprintf("MSG s.a %d %d\r\n%06d", 10+k, 6+size, i))
				p.Want(payload)
				continue
			}
			want := []string{fmt.Sprint(1 + k), fmt.Sprint(20 + k)}
			for range 2 {
				sid := strings.Fields(p.Line())[2]
				at := slices.Index(want, sid)
				if at < 0 {
					t.Fatalf("receiver %d: message %d for %q, want %q", k, i, sid, want)
				}
				want = slices.Delete(want, at, at+1)
				p.Want(fmt.Sprintf("%06d", i))
				p.Want(payload)
			}
		}
		p.Want("PONG\r\n")
	}
}

// TestFastProducerIsStalled publishes faster than the consumers read. No consumer may be disconnected.
func TestFastProducerIsStalled(t *testing.T) {
	t.Run("connection limit", func(t *testing.T) { testFastProducer(t, Options{MaxPending: 4 << 20}, 1) })
	t.Run("budget", func(t *testing.T) { testFastProducer(t, Options{PendingBudget: 8 << 20}, 1) })
	t.Run("shared budget", func(t *testing.T) { testFastProducer(t, Options{PendingBudget: 16 << 20}, 2) })
}

// testFastProducer runs one publisher per consumer.
func testFastProducer(t *testing.T, opts Options, consumers int) {
	const messages, size = 400, 64 << 10
	const rate = 30 << 20 // bytes per second per consumer: slower than a free publisher, faster than a stalled one
	n := startNode(t, opts)
	done := make(chan error, consumers)
	for i := range consumers {
		subject := fmt.Sprint("s", i)
		slow := dial(t, n, wiretest.ConnectQuiet+"SUB "+subject+" 1\r\n")
		slow.Sync()
		want := int64(messages * len(wiretest.Msg(subject, "1", strings.Repeat("x", size))))
		go func() {
			began := time.Now()
			buf := make([]byte, size)
			for got := int64(0); got < want; {
				k, err := slow.Reader.Read(buf)
				if err != nil {
					done <- err
					return
				}
				got += int64(k)
				// Pace by the total, to catch up after a late wakeup.
				time.Sleep(time.Duration(got)*time.Second/rate - time.Since(began))
			}
			done <- nil
		}()
	}
	var publishers sync.WaitGroup
	for i := range consumers {
		p := dial(t, n, wiretest.ConnectQuiet)
		publishers.Go(func() {
			message := fmt.Sprintf("PUB s%d %d\r\n%s\r\n", i, size, strings.Repeat("x", size))
			for range messages {
				p.Send(message)
			}
		})
	}
	publishers.Wait()
	for range consumers {
		if err := <-done; err != nil {
			t.Errorf("a consumer was lost: %v", err)
		}
	}
}

// TestFloodDoesNotStarveOthers checks that a client is served while publishers flood the node.
func TestFloodDoesNotStarveOthers(t *testing.T) {
	n := startNode(t, Options{})
	batch := []byte(strings.Repeat("PUB flood 16\r\n0123456789abcdef\r\n", 2000))
	for range 4 {
		p := dial(t, n, wiretest.ConnectQuiet)
		p.Conn.(*net.TCPConn).SetWriteBuffer(len(batch)) // leaves less to process at shutdown
		repeat(t, func() error {
			p.Conn.SetWriteDeadline(time.Now().Add(wiretest.Timeout))
			_, err := p.Conn.Write(batch)
			return err
		})
	}
	p := dial(t, n, wiretest.ConnectQuiet+"SUB echo 1\r\n")
	for range 30 {
		p.Send("PUB echo 2\r\nhi\r\n")
		p.Want(wiretest.Msg("echo", "1", "hi"))
	}
}

// TestDroppingSparesProtocolLines checks that a client gets its PONG while messages to it are being dropped.
func TestDroppingSparesProtocolLines(t *testing.T) {
	t.Parallel()
	n := startNode(t, Options{MaxPending: 2 << 20, NoFastProducerStall: true})
	slow := dial(t, n, wiretest.ConnectQuiet+"SUB s 1\r\nSUB own 2\r\n")
	slow.Sync()
	p := dial(t, n, wiretest.ConnectQuiet)
	before := uint64(0)
	publishUntil(t, p, "s", 64<<10, func() bool {
		dropped := n.Stats().OutMsgs == before // the last message was not queued
		before = n.Stats().OutMsgs
		return before > 0 && dropped
	})
	slow.Send("PUB own 1\r\n!\r\nPING\r\n")
	readUntil(slow, "PONG")
	if got := n.Stats().SlowConsumers; got != 0 {
		t.Errorf("%d slow consumers were cut", got)
	}
}
