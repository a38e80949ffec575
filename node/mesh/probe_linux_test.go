package mesh

import (
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"shoal/wire/wiretest"
)

// dropPackets makes the kernel drop all incoming packets of a TCP connection until resume is called.
func dropPackets(t *testing.T, nc net.Conn) (resume func()) {
	t.Helper()
	raw, err := nc.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	control := func(f func(fd int) error) {
		t.Helper()
		var failed error
		if err := raw.Control(func(fd uintptr) { failed = f(int(fd)) }); err != nil || failed != nil {
			t.Fatal(err, failed)
		}
	}
	drop := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}
	control(func(fd int) error {
		return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: 1, Filter: &drop})
	})
	return func() {
		control(func(fd int) error { return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0) })
	}
}

// TestProbeWithPacketLoss checks that a probe is extended while TCP retransmits, but not once the peer is
// unreachable.
func TestProbeWithPacketLoss(t *testing.T) {
	t.Parallel()
	m := startLone(t, func(m *Mesh) { m.network = new(sockets) })
	p := joinRoute(t, m, "X")
	r := m.routes.registered()[0]
	if got := r.reach(); got != reachable {
		t.Errorf("a peer that has acknowledged everything: %v", got)
	}
	resume := dropPackets(t, p.Conn)
	r.probe(time.Hour)
	wiretest.Eventually(t, "it is late", func() bool { return r.reach() == retransmitting })
	r.probe(time.Millisecond)
	if at := r.checkProbe(time.Now().Add(time.Second)); at.IsZero() {
		t.Error("it has no more time")
	}
	resume()
	p.Want("PING\r\n")
	p.Send("PONG\r\n")
	p.Sync()
	if r.reach() != reachable || len(m.Routes(false)) != 1 {
		t.Errorf("it is back: %v", r.reach())
	}
	dropPackets(t, p.Conn)
	r.SendLine([]byte("+OK\r\n"))
	wiretest.Eventually(t, "it is out of reach", func() bool { return r.reach() == unreachable })
	r.probe(0)
	wiretest.Eventually(t, "the route is cut", func() bool { return len(m.Routes(false)) == 0 })
}

// TestCutIfUnreachable checks that a route is cut when the peer becomes unreachable, and not before.
func TestCutIfUnreachable(t *testing.T) {
	t.Parallel()
	m := startLone(t, func(m *Mesh) { m.network = new(sockets) })
	p := joinRoute(t, m, "X")
	r := m.routes.registered()[0]
	dropPackets(t, p.Conn)
	r.SendLine([]byte("+OK\r\n"))
	r.cutIfUnreachable()
	if len(m.Routes(false)) != 1 {
		t.Error("the route is cut at once")
	}
	wiretest.Eventually(t, "the route is cut", func() bool { r.cutIfUnreachable(); return len(m.Routes(false)) == 0 })
}
