package node

import (
	"io"
	"net"
	"sync"
	"testing"

	"shoal/node/transport"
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
			one.feed(a[:i])
			two.feed(b[:k])
			a, b = a[i:], b[k:]
		}
		closeAll(t, n, one, two)
	})
}

// scriptedConn is a connection whose reads the test supplies one by one. It records all writes.
type scriptedConn struct {
	net.Conn // handles writes

	sent   wiretest.Log
	input  chan []byte
	rest   []byte        // unread part of the last input
	idle   chan struct{} // signaled when the reader waits for input
	closed chan struct{}
	once   sync.Once
}

func scriptedClient(n *Node) *scriptedConn {
	p := newScriptedConn()
	if n.clients.ServeConn(p) == nil {
		<-p.idle
	}
	return p
}

func (p *scriptedConn) Read(b []byte) (int, error) {
	for len(p.rest) == 0 {
		select {
		case p.idle <- struct{}{}:
		default:
		}
		select {
		case p.rest = <-p.input:
		case <-p.closed:
			return 0, io.EOF
		}
	}
	n := copy(b, p.rest)
	p.rest = p.rest[n:]
	return n, nil
}

func (p *scriptedConn) Close() error {
	p.once.Do(func() { close(p.closed) })
	return nil
}

// feed returns when the reader has executed b. It reports whether the connection is still open.
func (p *scriptedConn) feed(b []byte) bool {
	select {
	case p.input <- b:
	case <-p.closed:
		return false
	}
	select {
	case <-p.idle:
		return true
	case <-p.closed:
		return false
	}
}

// closeAll closes the connections, and checks that no reader panicked and no session state remains.
func closeAll(t *testing.T, n *Node, conns ...*scriptedConn) {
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

func newScriptedConn() *scriptedConn {
	p := &scriptedConn{input: make(chan []byte), idle: make(chan struct{}, 1), closed: make(chan struct{})}
	p.Conn = transport.ToWriter(&p.sent)
	return p
}
