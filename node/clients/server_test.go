package clients

import (
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"
	"unsafe"

	"shoal/node/transport"
	"shoal/wire/wiretest"
)

// TestAdvertised checks how an advertised address replaces the listening address.
func TestAdvertised(t *testing.T) {
	for advertised, want := range map[string]string{
		"":                 "10.0.0.1:4222",
		"example.com":      "example.com:4222",
		"example.com:4333": "example.com:4333",
		"[fd00::7]":        "[fd00::7]:4222",
		"[fd00::7]:4333":   "[fd00::7]:4333",
	} {
		a := address{"10.0.0.1", 4222}.advertisedAs(advertised)
		if urls := a.urls(true); len(urls) != 1 || urls[0] != want || strings.Contains(a.host, "[") {
			t.Errorf("%q makes the host %q and %q, want %q", advertised, a.host, urls, want)
		}
	}
}

// TestParkingLosesNothing parks a reader repeatedly in the middle of operations.
func TestParkingLosesNothing(t *testing.T) {
	s := start(t, Options{})
	p := dial(t, s, wiretest.ConnectQuiet+"SUB echo 1\r\n")
	p.Sync()
	c := s.clients.all()[0]
	for i := range 300 {
		half := fmt.Sprintf("PUB echo %d\r\n%d", len(fmt.Sprint(i)), i)
		p.Send(half[:i%len(half)])
		park(c)
		p.Send(half[i%len(half):] + "\r\n")
		p.Want(wiretest.Msg("echo", "1", fmt.Sprint(i)))
	}
	park(c)
	s.Close()
	p.WantEnd("")
}

// barrierConn is a connection whose Close blocks until all others of its group are closing too.
type barrierConn struct {
	net.Conn
	once sync.Once
	all  *sync.WaitGroup
}

func (m *barrierConn) Close() error {
	m.once.Do(m.all.Done)
	m.all.Wait()
	return m.Conn.Close()
}

// TestCutInParallel checks that a client that is slow to close does not delay the others.
func TestCutInParallel(t *testing.T) {
	s := start(t, Options{})
	var all sync.WaitGroup
	all.Add(2)
	for range 2 {
		ours, theirs := net.Pipe()
		defer theirs.Close()
		must(t, s.ServeConn(&barrierConn{Conn: ours, all: &all}))
	}
	over := make(chan struct{})
	go func() {
		defer close(over)
		s.Cut()
	}()
	select {
	case <-over:
	case <-time.After(10 * time.Second):
		t.Fatal("the clients are cut one after the other")
	}
}

// park makes a client's reader release its cache and its goroutine, as after a long silence.
func park(c *client) {
	c.CheckPing(time.Now().Add(time.Minute), time.Hour, 0) // with these limits it neither pings nor ends the client
	c.Wake()
}

// TestLateClient checks that a stopping server still delivers the messages of a client that it refuses.
func TestLateClient(t *testing.T) {
	s := start(t, Options{})
	sub := dial(t, s, wiretest.ConnectQuiet+"SUB a 1\r\n")
	sub.Sync()
	s.clients.suspend(&transport.Ending{Reason: transport.ReasonServerShutdown})
	dial(t, s, wiretest.ConnectQuiet+"PUB a 2\r\nhi\r\n")
	sub.Want(wiretest.Msg("a", "1", "hi"))
}

func TestInvalidOptions(t *testing.T) {
	s := startWeb(t, Options{}, nil)
	before := s.options()
	for field, change := range map[string]func(*Options){
		"port":                    func(o *Options) { o.Port = 1 << 16 },
		"client_advertise":        func(o *Options) { o.Advertise = "a:b" },
		"auth_timeout":            func(o *Options) { o.AuthTimeout = 0 },
		"ping_interval":           func(o *Options) { o.PingInterval = -1 },
		"ping_max":                func(o *Options) { o.MaxPingsOut = 0 },
		"FirstPing":               func(o *Options) { o.FirstPing = -1 },
		"tls":                     func(o *Options) { o.TLS = &transport.TLSOptions{} },
		"websocket tls":           func(o *Options) { o.WebSocket.NoTLS = false },
		"websocket ping_interval": func(o *Options) { o.WebSocket.PingInterval = 0 },
	} {
		o, web := *before, *before.WebSocket
		o.WebSocket = &web
		change(&o)
		if _, err := New(s.broker, testHost{}, o); err == nil || !strings.HasPrefix(err.Error(), field+": ") {
			t.Errorf("got error %v, want one about %s", err, field)
		}
	}
}

// TestClientSize keeps a client within the allocator's size class of 1,280 bytes, of which 8 are a header.
func TestClientSize(t *testing.T) {
	if size := unsafe.Sizeof(client{}); size > 1280-8 {
		t.Errorf("a client takes %d bytes, so each connection needs a larger size class", size)
	}
}
