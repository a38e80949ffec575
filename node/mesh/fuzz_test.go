package mesh

import (
	"net"
	"slices"
	"testing"

	"shoal/node/pubsub"
	"shoal/node/transport"
	"shoal/wire/wiretest"
)

// FuzzRoute sends arbitrary route input, whole and byte by byte, while a client subscribes. Nothing may panic
// or leak.
func FuzzRoute(f *testing.F) {
	hello := wiretest.RouteHandshake("X")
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
	m := newMesh(f, Options{Cluster: ClusterOptions{Name: "C", Port: transport.RandomPort, PoolSize: 2}})
	m.broker.SetSystem(new(traceRecorder))
	f.Fuzz(func(t *testing.T, hello, rest []byte) {
		for _, step := range []int{1 << 20, 1} {
			c, _ := playClient(m)
			if !c.Feed([]byte(wiretest.ConnectQuiet + "SUB a.b q 1\r\nSUB > 2\r\n")) {
				t.Fatal("the client was closed")
			}
			r, _ := playRoute(m)
			for _, part := range [][]byte{hello, rest} {
				for chunk := range slices.Chunk(part, step) {
					r.Feed(chunk)
				}
			}
			closeAll(t, m, r, c)
		}
	})
}

// play starts the session that open makes on a scripted connection.
func play(m *Mesh, open func(net.Conn) *pubsub.Session) (p *wiretest.Script, s *pubsub.Session) {
	p = wiretest.NewScript(func(nc net.Conn) {
		s = open(nc)
		m.engine.Goroutines.Go(func() { s.Serve(nil) })
	})
	return p, s
}

func playRoute(m *Mesh) (*wiretest.Script, *pubsub.Session) {
	return play(m, func(nc net.Conn) *pubsub.Session {
		r := m.newRoute(nc, nil)
		r.greet()
		return &r.Session
	})
}

// closeAll closes the scripts, and checks that nothing has panicked and that nothing of their sessions is left.
func closeAll(t *testing.T, m *Mesh, scripts ...*wiretest.Script) {
	t.Helper()
	for _, p := range scripts {
		p.Close()
	}
	m.engine.Goroutines.Wait()
	s := m.broker.Stats()
	if s.PanickedClients+s.PanickedRoutes != 0 {
		t.Fatal("a reader has panicked")
	}
	if subs := m.broker.Index("").Subscriptions; subs != 0 || len(m.Routes(false)) != 0 || s.CacheBytes != 0 {
		t.Fatalf("%d subscriptions, %d routes and %d bytes of cache are left", subs, len(m.Routes(false)), s.CacheBytes)
	}
}

func playClient(m *Mesh) (*wiretest.Script, *pubsub.Session) {
	return play(m, func(nc net.Conn) *pubsub.Session { return &openClient(m, nc).Session })
}

const tracedTail = " 34 36\r\nNATS/1.0\r\nNats-Trace-Dest: a.b\r\n\r\nhi\r\n"
