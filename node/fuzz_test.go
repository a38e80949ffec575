package node

import (
	"io"
	"net"
	"sync"
	"testing"

	"shoal/node/transport"
	"shoal/wire/wiretest"
)

// tracedTail is what follows the subject of a message that is traced.
const tracedTail = " 34 36\r\nNATS/1.0\r\nNats-Trace-Dest: a.b\r\n\r\nhi\r\n"

// deaf is a service of the system that forgets what it is told.
type deaf struct{ SystemService }

func (deaf) UserInfo(Asker) []byte                  { return nil }
func (deaf) Connected(string, func() Connection)    {}
func (deaf) Disconnected(string, func() Connection) {}
func (deaf) Refused(func() Connection)              {}
func (deaf) Traced(string, string, *MessageTrace)   {}

// FuzzClient feeds a node what two clients could send, split at every possible place, and checks
// that nothing panics and that nothing is left of them in the end.
func FuzzClient(f *testing.F) {
	for _, d := range dialogues {
		f.Add([]byte(d.send), []byte(wiretest.ConnectQuiet+"SUB > 1\r\nSUB a.* q 2\r\nUNSUB 2 3\r\nPUB a.b c 1\r\nx\r\n"), uint8(7))
	}
	f.Add([]byte(wiretest.ConnectQuiet+"SUB a.* 1\r\nSUB a.b q 2\r\nHPUB a.b"+tracedTail), []byte(`CONNECT {"echo":false,"headers":true}`+
		"\r\nSUB a.b 1\r\nHPUB a.b r"+tracedTail), uint8(20))
	n, err := New(Options{MaxPayload: 1 << 16})
	if err != nil {
		f.Fatal(err)
	}
	n.Attach(deaf{})
	f.Fuzz(func(t *testing.T, a, b []byte, split uint8) {
		one := playClient(n)
		two := playClient(n)
		for step := int(split)%64 + 1; len(a)+len(b) > 0; {
			i, k := min(step, len(a)), min(step, len(b))
			one.feed(a[:i])
			two.feed(b[:k])
			a, b = a[i:], b[k:]
		}
		closeAll(t, n, one, two)
	})
}

// tape is a connection that the test feeds read by read. It records all that it is sent.
type tape struct {
	net.Conn // receives

	sent   wiretest.Log
	input  chan []byte
	rest   []byte        // of the last input
	idle   chan struct{} // gets a value when the reader wants more
	closed chan struct{}
	once   sync.Once
}

func playClient(n *Node) *tape {
	p := newTape()
	if n.clients.ServeConn(p) == nil {
		<-p.idle
	}
	return p
}

func (p *tape) Read(b []byte) (int, error) {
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

func (p *tape) Close() error {
	p.once.Do(func() { close(p.closed) })
	return nil
}

// feed returns when the reader has executed b. It reports whether the connection is still open.
func (p *tape) feed(b []byte) bool {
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

// closeAll closes the tapes, and checks that nothing has panicked and that nothing of their sessions is left.
func closeAll(t *testing.T, n *Node, tapes ...*tape) {
	t.Helper()
	for _, p := range tapes {
		p.Close()
	}
	n.engine.Goroutines.Wait()
	s := n.Stats()
	if s.PanickedClients+s.PanickedRoutes != 0 {
		t.Fatal("a reader has panicked")
	}
	if subs := n.Index("").Subscriptions; subs != 0 || s.Routes != 0 || s.CacheBytes != 0 {
		t.Fatalf("%d subscriptions, %d routes and %d bytes of cache are left", subs, s.Routes, s.CacheBytes)
	}
}

func newTape() *tape {
	p := &tape{input: make(chan []byte), idle: make(chan struct{}, 1), closed: make(chan struct{})}
	p.Conn = transport.ToWriter(&p.sent)
	return p
}
