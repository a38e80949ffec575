package link

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"shoal/streams/group"
	"shoal/streams/link/linktest"
)

const nodeA, nodeB, nodeC = 1 << 16, 2 << 16, 3 << 16

type testHub struct {
	*Hub
	received chan group.Envelope
	log      bytes.Buffer
}

// bubble runs a test with a fake clock. It fails if a goroutine is left.
func bubble(t *testing.T, f func(*testing.T, *linktest.Network)) {
	synctest.Test(t, func(t *testing.T) {
		n := linktest.New()
		n.SetLatency(time.Millisecond)
		f(t, n)
	})
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func echo(_ context.Context, _ uint64, body []byte) ([]byte, error) { return body, nil }

func start(t *testing.T, n *linktest.Network, name string, node uint64, cluster string, servers ...string) *testHub {
	h := &testHub{received: make(chan group.Envelope, 1000)}
	h.Hub = New(Options{Name: name, Dial: n.Dialer(name), Log: slog.New(slog.NewTextHandler(&h.log, nil)),
		Receive: func(e group.Envelope) { h.received <- e }})
	t.Cleanup(h.Close)
	h.Handle("echo", echo)
	h.HandleOpen("open", echo)
	h.SetIdentity(node, cluster)
	n.Listen(name, h.Accept)
	h.SetServers(servers)
	return h
}

func pair(t *testing.T, n *linktest.Network) (a, b *testHub) {
	a, b = start(t, n, "a", nodeA, "c", "b"), start(t, n, "b", nodeB, "c", "a")
	pass(time.Second)
	return a, b
}

func envelope(typ pb.MessageType, index uint64, data []byte) group.Envelope {
	m := &pb.Message{Type: &typ, From: new(uint64(nodeA | 1)), Index: &index, Entries: []*pb.Entry{{Data: data}}}
	return group.Envelope{Group: 2, Message: m}
}

func (h *testHub) wantCall(t *testing.T, node uint64, method string, want error) {
	t.Helper()
	if got, err := h.Call(t.Context(), node, method, []byte("x")); !errors.Is(err, want) || err == nil && string(got) != "x" {
		t.Errorf("%s: got %q and %v, want error %v", method, got, err, want)
	}
}

// wantLog checks that the log is one line with the text, or empty if the text is.
func (h *testHub) wantLog(t *testing.T, text string) {
	t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	if log := h.log.String(); strings.Count(log, "\n") != min(len(text), 1) || !strings.Contains(log, text) {
		t.Errorf("the log of %s is %q, want %q", h.options.Name, log, text)
	}
}

func TestHeartbeatsOvertakeOrderedEntries(t *testing.T) {
	bubble(t, func(t *testing.T, n *linktest.Network) {
		a, b := pair(t, n)
		n.SetLatency(900 * time.Millisecond) // the first entry takes longer than a peer may be silent
		data := bytes.Repeat([]byte("0123456"), 1<<20)
		for i := range uint64(24) {
			a.Send(nodeB, envelope(pb.MsgApp, i, data[:len(data)>>i]))
		}
		a.Send(nodeB, envelope(pb.MsgHeartbeat, 0, nil))
		pass(time.Minute)
		if len(b.received) != 25 || (<-b.received).Message.GetType() != pb.MsgHeartbeat {
			t.Fatalf("%d messages are left, want the heartbeat and then 24", len(b.received))
		}
		for i := range uint64(24) {
			if m := (<-b.received).Message; m.GetIndex() != i || !bytes.Equal(m.Entries[0].Data, data[:len(data)>>i]) {
				t.Fatalf("message %d differs", i)
			}
		}
	})
}

func TestCalls(t *testing.T) {
	bubble(t, func(t *testing.T, n *linktest.Network) {
		a, b := pair(t, n)
		running := make(chan bool, 100)
		b.Handle("fail", func(context.Context, uint64, []byte) ([]byte, error) { return nil, errors.New("no") })
		b.Handle("hang", func(ctx context.Context, _ uint64, _ []byte) ([]byte, error) {
			running <- true
			<-ctx.Done()
			<-running
			return nil, nil
		})
		ctx, cancel := context.WithCancel(t.Context())
		for range 3 * maxBulkCalls {
			go a.CallBulk(ctx, nodeB, "hang", nil)
		}
		if pass(time.Minute); len(running) != maxBulkCalls {
			t.Errorf("%d handlers run", len(running))
		}
		a.wantCall(t, nodeB, "echo", nil)
		a.wantCall(t, nodeA, "echo", nil)
		a.wantCall(t, nodeB, "fail", RemoteError("no"))
		a.wantCall(t, nodeB, "unknown", ErrNotSent)
		a.wantCall(t, nodeC, "echo", ErrNotSent)
		cancel()
		if pass(time.Second); len(running) != 0 {
			t.Errorf("%d handlers outlive their calls", len(running))
		}
	})
}

func TestCutIsNoticedAndHeals(t *testing.T) {
	for _, cuts := range [][]string{{"ab"}, {"ba"}, {"ab", "ba"}} {
		bubble(t, func(t *testing.T, n *linktest.Network) {
			a, b := pair(t, n)
			for _, c := range cuts {
				n.Cut(c[:1], c[1:])
			}
			began := time.Now()
			if _, err := a.Call(t.Context(), nodeB, "echo", nil); err == nil || errors.Is(err, ErrNotSent) || time.Since(began) > 5*time.Second {
				t.Errorf("%v: got %v after %v, want an unknown outcome", cuts, err, time.Since(began))
			}
			pass(time.Minute)
			a.wantCall(t, nodeB, "echo", ErrNotSent)
			a.wantLog(t, "no link")
			n.HealAll()
			pass(2 * time.Second)
			b.wantCall(t, nodeA, "echo", nil)
		})
	}
}

func TestIdleLinkSendsOnlyKeepalives(t *testing.T) {
	bubble(t, func(t *testing.T, n *linktest.Network) {
		a, _ := pair(t, n)
		a.wantCall(t, nodeB, "echo", nil)
		a.Send(nodeB, envelope(pb.MsgApp, 1, nil))
		pass(2 * time.Second)
		before := n.Written()
		if pass(100 * time.Second); n.Written()-before > 400 {
			t.Errorf("%d bytes in 100 s", n.Written()-before)
		}
		if p := a.Peers()[0]; p.Err != nil || p.Name != "b" || p.Node != nodeB || time.Since(p.Heard) > time.Second {
			t.Errorf("peer: %+v", p)
		}
	})
}

func TestOnlyOpenMethodsCrossClusters(t *testing.T) {
	for cluster, log := range map[string]string{"": "", "other": "different clusters"} {
		bubble(t, func(t *testing.T, n *linktest.Network) {
			a, b := start(t, n, "a", nodeA, "c", "b"), start(t, n, "b", nodeB, cluster) // only a dials
			pass(time.Minute)
			a.Send(nodeB, envelope(pb.MsgVote, 1, nil))
			b.wantCall(t, nodeA, "open", nil)
			b.wantCall(t, nodeA, "echo", ErrNotSent)
			a.wantLog(t, log)
			b.wantLog(t, log)
			if len(b.received) > 0 {
				t.Error("an envelope passed")
			}
			b.SetIdentity(nodeB, "c")
			b.wantCall(t, nodeA, "echo", nil)
		})
	}
}

func TestCopiedStoreIsRefused(t *testing.T) {
	bubble(t, func(t *testing.T, n *linktest.Network) {
		a, b := pair(t, n)
		twin := start(t, n, "twin", nodeB, "c", "a", "b")
		pass(time.Minute)
		a.wantCall(t, nodeB, "open", ErrNotSent)
		for _, h := range []*testHub{b, twin} {
			h.wantCall(t, nodeA, "open", ErrNotSent)
			h.wantLog(t, "same store identity")
		}
		twin.Close()
		pass(time.Second)
		a.wantCall(t, nodeB, "echo", nil)
	})
}

func TestBadPeersAreLoggedOnce(t *testing.T) {
	var forged encoder
	forged.greeting(laneControl, hello{instance: 2, node: nodeC, cluster: "c"})
	forged.frame(&frame{kind: kindEnvelope, envelope: envelope(pb.MsgVote, 1, nil)})
	for input, log := range map[string]string{
		"GET / HTTP/1.1\r\n": "does not speak",
		magic + "\x02":       "version 2",
		string(forged.buf):   "as member 10001",
	} {
		bubble(t, func(t *testing.T, n *linktest.Network) {
			b := start(t, n, "b", nodeB, "c")
			for range 50 {
				nc, _ := n.Dialer("x")(t.Context(), "b")
				nc.Write([]byte(input))
				pass(refusedRedial)
			}
			b.wantLog(t, log)
			if len(b.received) > 0 || len(b.Peers()) > 0 {
				t.Errorf("%d envelopes, peers %v", len(b.received), b.Peers())
			}
		})
	}
}
