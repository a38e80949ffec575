package node

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"shoal/wire/wiretest"
)

func TestShutdownClosesClientsWithoutError(t *testing.T) {
	n := startNode(t, Options{})
	p := dial(t, n, wiretest.ConnectQuiet+"SUB a 1\r\n")
	p.Sync()
	pipe, err := n.InProcessConn()
	if err != nil {
		t.Fatal(err)
	}
	q := wiretest.Open(t, pipe, wiretest.ConnectQuiet)
	q.Sync()
	ctx, cancel := context.WithTimeout(context.Background(), wiretest.Timeout)
	defer cancel()
	if err := n.Shutdown(ctx); err != nil {
		t.Fatal(err)
	}
	p.WantEnd("")
	q.WantEnd("")
	if _, err := n.InProcessConn(); err == nil {
		t.Error("a stopped node gave a connection")
	}
	if _, err := net.Dial("tcp", n.Addr().String()); err == nil {
		t.Error("a stopped node still listens")
	}
	if err := n.Shutdown(ctx); err != nil {
		t.Errorf("second shutdown: %v", err)
	}
	if err := n.Start(ctx); err == nil {
		t.Error("a stopped node started again")
	}
}

func TestContextEndsNode(t *testing.T) {
	t.Parallel()
	n, err := New(Options{Host: "127.0.0.1", Port: RandomPort})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	if err := n.Start(ctx); err != nil {
		t.Fatal(err)
	}
	p := dial(t, n, wiretest.ConnectQuiet)
	p.Sync()
	cancel()
	p.WantEnd("")
	<-n.Done()
}

func TestShutdownGivesUpOnConsumersThatDoNotRead(t *testing.T) {
	t.Parallel()
	n := startNode(t, Options{})
	dial(t, n, wiretest.ConnectQuiet+"SUB s 1\r\n").Sync()
	p := dial(t, n, wiretest.ConnectQuiet)
	publishUntil(t, p, "s", 512<<10, func() bool { return n.Stats().PendingBytes > 8<<20 })
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if err := n.Shutdown(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("shutdown: %v", err)
	}
	if got := n.Stats().PendingBytes; got != 0 {
		t.Errorf("%d bytes are still pending", got)
	}
}

func TestStartReportsOccupiedPort(t *testing.T) {
	t.Parallel()
	n := startNode(t, Options{})
	port := n.Addr().(*net.TCPAddr).Port
	m, err := New(Options{Host: "127.0.0.1", Port: port})
	if err != nil {
		t.Fatal(err)
	}
	if err := m.Start(context.Background()); err == nil || !strings.Contains(err.Error(), fmt.Sprint(port)) {
		t.Errorf("start on an occupied port: %v", err)
	}
	<-m.Done()
}

func TestTraceHidesSecrets(t *testing.T) {
	t.Parallel()
	var log wiretest.Log
	n := startNode(t, Options{
		MaxTracedPayload: 4,
		Logger:           slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: LevelTrace})),
	})
	p := dial(t, n, `CONNECT {"verbose":false,"user":"u","pass":"hunter2","auth_token":"hunter2","name":"app"}`+"\r\n")
	p.Send("SUB a 1\r\nPUB a 6\r\nsecret\r\n")
	p.Want(wiretest.Msg("a", "1", "secret"))
	p.Sync()
	dial(t, n, `CONNECT {"pass":"hunter2"`+"\r\n").WantEnd("")
	wiretest.Eventually(t, "the connection's end is logged", func() bool {
		return strings.Contains(log.String(), "Protocol Violation")
	})
	for _, want := range []string{"<<- [PUB a 6]", `MSG_PAYLOAD: [\"secr\"]...`, "->> [MSG a 1 6]", "->> [PONG]", "[REDACTED]"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the trace lacks %q", want)
		}
	}
	if strings.Contains(log.String(), "hunter2") {
		t.Error("a secret got into the log")
	}
}

func TestInProcessConn(t *testing.T) {
	t.Parallel()
	n := startNode(t, Options{})
	nc, err := n.InProcessConn()
	if err != nil {
		t.Fatal(err)
	}
	p := wiretest.Open(t, nc, wiretest.ConnectQuiet+"SUB a 1\r\n")
	p.Sync()
	q := dial(t, n, wiretest.ConnectQuiet)
	payload := strings.Repeat("x", 100000)
	q.Send("PUB a 100000\r\n" + payload + "\r\n")
	p.Want(wiretest.Msg("a", "1", payload))
	p.Send("PUB b 1\r\n")
	p.Send("!\r\n")
	p.Sync()
}

// TestConnectionChurn checks that short-lived connections leave no state behind.
func TestConnectionChurn(t *testing.T) {
	t.Parallel()
	n := startNode(t, Options{})
	var wg sync.WaitGroup
	for i := range 200 {
		wg.Go(func() {
			nc, err := net.Dial("tcp", n.Addr().String())
			if err != nil {
				t.Error(err)
				return
			}
			defer nc.Close()
			fmt.Fprintf(nc, "SUB s.%d 1\r\nSUB s.* q 2\r\nPUB s.%d 2\r\nhi\r\n", i, i)
			if i%3 != 0 {
				return
			}
			nc.SetReadDeadline(time.Now().Add(wiretest.Timeout))
			for r := bufio.NewReader(nc); ; {
				line, err := r.ReadString('\n')
				if err != nil {
					t.Error(err)
					return
				}
				if strings.HasPrefix(line, "MSG") {
					return
				}
			}
		})
	}
	wg.Wait()
	wiretest.Eventually(t, "all clients are gone", func() bool {
		s := n.Stats()
		return s.Connections == 0 && s.Subscriptions == 0 && s.PendingBytes == 0
	})
	if got := n.Stats().TotalConnections; got != 200 {
		t.Errorf("%d connections, want 200", got)
	}
}

// TestReady checks that the first message of a new node's first client reaches subscribers elsewhere.
func TestReady(t *testing.T) {
	nodes := startMesh(t, 3)
	var subs []*wiretest.Conn
	for _, n := range nodes {
		s := dial(t, n, wiretest.ConnectQuiet+"SUB first 1\r\n")
		s.Sync()
		subs = append(subs, s)
	}
	for i := range 20 {
		n := startPeer(t, fmt.Sprintf("late%d", i), ClusterOptions{}, nodes[i%3:i%3+1])
		p := dial(t, n, wiretest.ConnectQuiet+"PUB first 2\r\nhi\r\n")
		p.Sync()
		for _, s := range subs {
			s.Want(wiretest.Msg("first", "1", "hi"))
		}
		p.Conn.Close() // so that Shutdown does not wait for it
		if err := n.Shutdown(context.Background()); err != nil {
			t.Fatal(err)
		}
	}
}

// TestReadyTimeout checks that a silent peer delays the start only until the timeout.
func TestReadyTimeout(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0") // never responds
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	cluster := ClusterOptions{ReadyTimeout: 10 * time.Millisecond}
	cluster.Routes = append(cluster.Routes, mustURL(t, "nats://"+l.Addr().String()))
	n := startPeer(t, "n", cluster, nil)
	if n.Synchronized() {
		t.Error("the node reports that it is synchronized")
	}
	dial(t, n, wiretest.ConnectQuiet).Sync()
}

// TestShutdownForwardsUnreadMessages stops a node that has unread input from a publisher, while a peer keeps
// sending to the node. Every message must reach the peer.
func TestShutdownForwardsUnreadMessages(t *testing.T) {
	const count = 100_000 // takes longer to process than the node waits for a silent client
	for range 2 {
		nodes := startMembers(t, 2) // gossip announces the leave before the last message arrives
		s := dial(t, nodes[0], wiretest.ConnectQuiet+"SUB p 1\r\n")
		s.Sync()
		dial(t, nodes[1], wiretest.ConnectQuiet+"SUB noise 1\r\n").Sync()
		waitForInterest(t, nodes[0], 1)
		waitForInterest(t, nodes[1], 1)
		noise := dial(t, nodes[0], wiretest.ConnectQuiet)
		batch := []byte(strings.Repeat("PUB noise 100\r\n"+strings.Repeat("x", 100)+"\r\n", 100))
		stop := repeat(t, func() error {
			_, err := noise.Conn.Write(batch)
			return err
		})
		p := dial(t, nodes[1], wiretest.ConnectQuiet)
		p.Send(strings.Repeat("PUB p 2\r\nhi\r\n", count))
		if err := nodes[1].Shutdown(context.Background()); err != nil {
			t.Fatal(err)
		}
		stop()
		for range count / 100 {
			s.Want(strings.Repeat(wiretest.Msg("p", "1", "hi"), 100))
		}
		s.Sync()
	}
}

// TestShutdownWaitsForSlowPeer stops a node whose peer reads late and keeps sending. No message may be lost.
func TestShutdownWaitsForSlowPeer(t *testing.T) {
	n := startPeer(t, "n", ClusterOptions{Name: "C"}, nil)
	p := joinRoute(t, n, "X")
	p.Send("RS+ $G p\r\n")
	p.Sync()
	const count, size = 20, 100_000
	c := dial(t, n, wiretest.ConnectQuiet)
	c.Send(strings.Repeat(fmt.Sprintf("PUB p %d\r\n%s\r\n", size, strings.Repeat("x", size)), count))
	c.Sync()
	ended := make(chan error)
	go func() { ended <- n.Shutdown(context.Background()) }()
	c.WantEnd("")
	for range 100 { // the node has stopped reading the route for most of this time
		if _, err := io.WriteString(p.Conn, "RS+ $G q\r\nRS- $G q\r\n"); err != nil {
			break
		}
		time.Sleep(3 * time.Millisecond)
	}
	p.Conn.SetReadDeadline(time.Now().Add(wiretest.Timeout))
	got, err := io.ReadAll(p.Reader)
	if n := strings.Count(string(got), "RMSG $G p "); n != count || err != nil {
		t.Errorf("%d of %d messages came (%v)", n, count, err)
	}
	p.Conn.Close()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
