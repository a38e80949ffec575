package command

import (
	"net"
	"net/http"
	"testing"
	"time"
)

func TestConnLimiter(t *testing.T) {
	c := newConnLimiter(3)
	c.grace = 0
	conns := make([]net.Conn, 6)
	for i := range conns {
		var other net.Conn
		conns[i], other = net.Pipe()
		defer conns[i].Close()
		defer other.Close()
	}
	want := func(i int, state http.ConnState, surplus net.Conn) {
		t.Helper()
		if got := c.update(conns[i], state); got != surplus {
			t.Errorf("when %d becomes %v, the wrong connection is closed, or none", i, state)
		}
	}
	want(0, http.StateNew, nil)
	want(0, http.StateActive, nil)
	want(1, http.StateNew, nil)
	want(2, http.StateNew, nil)
	want(1, http.StateActive, nil)
	want(1, http.StateIdle, nil)     // idle again, but more recently than 2
	want(3, http.StateNew, conns[2]) // idle longest
	want(3, http.StateActive, nil)   // 0 and 3 are busy
	want(4, http.StateNew, conns[1]) // the only idle connection
	want(4, http.StateActive, nil)   // all are busy
	want(5, http.StateNew, conns[0]) // busy longest
	want(5, http.StateClosed, nil)
	want(0, http.StateNew, nil)
}

// fakeConn is a connection with a chosen remote address.
type fakeConn struct {
	net.Conn
	address string
}

func (v *fakeConn) RemoteAddr() net.Addr {
	return &net.TCPAddr{IP: net.ParseIP(v.address), Port: 1}
}

// TestConnLimiterIsFair checks that a host with many connections cannot displace those of other hosts.
func TestConnLimiterIsFair(t *testing.T) {
	c := newConnLimiter(4)
	honest, busy := &fakeConn{address: "10.0.0.1"}, &fakeConn{address: "10.0.0.1"}
	c.update(honest, http.StateNew)
	c.update(busy, http.StateNew)
	c.update(busy, http.StateActive)
	var greedy []*fakeConn
	for range 20 {
		v := &fakeConn{address: "10.0.0.2"}
		surplus := c.update(v, http.StateNew)
		c.update(v, http.StateActive)
		if greedy = append(greedy, v); len(greedy) > 3 && surplus != greedy[len(greedy)-3] {
			t.Fatalf("connection %d: the wrong connection is closed", len(greedy))
		}
	}
	if c.conns[honest].host == "" || c.conns[busy].host == "" {
		t.Error("a host with few connections has lost one")
	}
}

// TestConnLimiterProtectsNewConnections checks that busy connections are closed before one whose request is
// in transit.
func TestConnLimiterProtectsNewConnections(t *testing.T) {
	c := newConnLimiter(3)
	c.grace = time.Hour
	busy := []*fakeConn{{address: "::1"}, {address: "::1"}}
	for _, v := range busy {
		c.update(v, http.StateNew)
		c.update(v, http.StateActive)
	}
	c.update(&fakeConn{address: "::1"}, http.StateNew)
	for _, v := range busy {
		if surplus := c.update(&fakeConn{address: "::1"}, http.StateNew); surplus != v {
			t.Error("the wrong connection is closed")
		}
	}
}
