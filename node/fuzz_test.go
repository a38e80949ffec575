package node

import (
	"io"
	"net"
	"slices"
	"sync"
	"testing"

	"shoal/node/pubsub"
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

// FuzzRoute feeds a node what a peer could send, whole and byte by byte, while a client of the node
// subscribes, and checks that nothing panics and that nothing is left of the peer in the end.
func FuzzRoute(f *testing.F) {
	hello := aRoute("X")
	for _, seed := range []string{
		"PONG\r\nRS+ $G a.b\r\nRS+ $G a.b q 3\r\nRMSG $G a.b 2\r\nhi\r\nRS- $G a.b\r\nRS- $G a.b q\r\n",
		"PONG\r\nRMSG $G a.b + r q1 q2 2\r\nhi\r\nHMSG $G a.b | q2 12 14\r\nNATS/1.0\r\n\r\nhi\r\nLMSG l $G a.b 0 0\r\n\r\n",
		"RS+ $G a.b\r\nHMSG $G a.b" + tracedTail + "PONG\r\nHMSG $G a.b | q" + tracedTail,
		"LS+ l $G a.b q 1\r\nPONG\r\nRS+ $G a.b q 1\r\nRMSG $G a.b | q nope 0\r\n\r\n",
		`INFO {"server_id":"Y","ip":"nats-route://127.0.0.1:9/","cluster":"C"}` + "\r\n" + `INFO {"server_id":"X","ldm":true}` + "\r\n",
		`INFO {"server_id":"","route_acc_add_reqid":"x","route_account":"A"}` + "\r\nA+ x\r\n-ERR 'x'\r\n",
	} {
		f.Add([]byte(hello), []byte(seed))
	}
	f.Add([]byte(`CONNECT {"cluster":"C"}`+"\r\n"), []byte(`INFO {"server_id":"X","route_account":"$SYS","shoal":{"proto":1}}`+"\r\nRS+ a\r\nRMSG a 0\r\n\r\n"))
	n, err := New(Options{Cluster: ClusterOptions{Name: "C", Port: RandomPort, PoolSize: 2}})
	if err != nil {
		f.Fatal(err)
	}
	n.Attach(deaf{})
	f.Fuzz(func(t *testing.T, hello, rest []byte) {
		for _, step := range []int{1 << 20, 1} {
			c := playClient(n)
			if !c.feed([]byte(wiretest.ConnectQuiet + "SUB a.b q 1\r\nSUB > 2\r\n")) {
				t.Fatal("the client was closed")
			}
			r, _ := playRoute(n)
			for _, part := range [][]byte{hello, rest} {
				for chunk := range slices.Chunk(part, step) {
					r.feed(chunk)
				}
			}
			closeAll(t, n, r, c)
		}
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

// play starts the session that open makes on a new tape.
func play(n *Node, open func(net.Conn) *pubsub.Session) (*tape, *pubsub.Session) {
	p := newTape()
	s := open(p)
	n.engine.Goroutines.Go(func() { s.Serve(nil) })
	<-p.idle
	return p, s
}

func playClient(n *Node) *tape {
	p := newTape()
	if n.clients.ServeConn(p) == nil {
		<-p.idle
	}
	return p
}

func playRoute(n *Node) (*tape, *pubsub.Session) {
	return play(n, func(nc net.Conn) *pubsub.Session {
		r := n.newRoute(nc, nil)
		r.greet()
		return &r.Session
	})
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
