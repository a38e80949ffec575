package node

import (
	"net"
	"testing"

	"shoal/wire/wiretest"
)

const traceHeader = "Nats-Trace-Dest: a.b"

// nopService is a system service that ignores all events.
type nopService struct{ SystemService }

func (nopService) UserInfo(Asker) []byte                  { return nil }
func (nopService) Connected(string, func() Connection)    {}
func (nopService) Disconnected(string, func() Connection) {}
func (nopService) Refused(func() Connection)              {}
func (nopService) Traced(string, string, *MessageTrace)   {}

// FuzzClient interleaves the input of two clients in pieces. Nothing may panic, and no state may remain after
// they disconnect.
func FuzzClient(f *testing.F) {
	for _, d := range dialogues {
		f.Add([]byte(d.send), []byte(wiretest.ConnectQuiet+"SUB > 1\r\nSUB a.* q 2\r\nUNSUB 2 3\r\nPUB a.b c 1\r\nx\r\n"), uint8(7))
	}
	f.Add([]byte(wiretest.ConnectQuiet+"SUB a.* 1\r\nSUB a.b q 2\r\n"+wiretest.HPub("a.b", "hi", traceHeader)),
		[]byte(`CONNECT {"echo":false,"headers":true}`+
			"\r\nSUB a.b 1\r\n"+wiretest.HPub("a.b r", "hi", traceHeader)), uint8(20))
	n, err := New(Options{MaxPayload: 1 << 16})
	if err != nil {
		f.Fatal(err)
	}
	n.Attach(nopService{})
	f.Fuzz(func(t *testing.T, a, b []byte, split uint8) {
		one := scriptedClient(n)
		two := scriptedClient(n)
		for step := int(split)%64 + 1; len(a)+len(b) > 0; {
			i, k := min(step, len(a)), min(step, len(b))
			one.Feed(a[:i])
			two.Feed(b[:k])
			a, b = a[i:], b[k:]
		}
		closeAll(t, n, one, two)
	})
}

func scriptedClient(n *Node) *wiretest.Script {
	return wiretest.NewScript(func(nc net.Conn) {
		if n.clients.ServeConn(nc) != nil {
			nc.Close()
		}
	})
}

// closeAll closes the connections, and checks that no reader panicked and no session state remains.
func closeAll(t *testing.T, n *Node, conns ...*wiretest.Script) {
	t.Helper()
	for _, p := range conns {
		p.Close()
	}
	n.broker.Engine.Goroutines.Wait()
	s := n.Stats()
	if s.PanickedClients+s.PanickedRoutes != 0 {
		t.Fatal("a reader has panicked")
	}
	if subs := n.Index("").Subscriptions; subs != 0 || s.Routes != 0 || s.CacheBytes != 0 {
		t.Fatalf("%d subscriptions, %d routes and %d bytes of cache are left", subs, s.Routes, s.CacheBytes)
	}
}
