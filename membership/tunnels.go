package membership

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"
)

const (
	// tunnelMark is the first byte of a stream that carries packets. Each packet follows its two-byte,
	// big-endian length.
	tunnelMark = 'P'
	// tunnelBacklog is the capacity of a tunnel's queue. It is small, because packets go stale quickly.
	tunnelBacklog = 32
	// tunnelIdleTimeout is how long an idle tunnel stays open.
	tunnelIdleTimeout = time.Minute
	// tunnelRetryDelay is how long packets are dropped after a tunnel has failed.
	tunnelRetryDelay = time.Second
	// udpRetryDelay is how long a member gets its packets through a tunnel before UDP is tried again.
	udpRetryDelay = 5 * time.Minute
)

// tunnels sends packets over streams when there is no UDP socket or the network drops UDP. memberlist alone
// would keep such members alive with fallback probes over TCP, but gossip, query responses and round trips
// would take ten times as long.
//
// As with UDP, sending drops a packet rather than block, so a member that does not read cannot delay the
// others.
type tunnels struct {
	t *transport

	mu     sync.Mutex           // guards the fields below
	byAddr map[string]*tunnel   // tunnels with a running goroutine
	until  map[string]time.Time // addresses that UDP did not reach, and when to try again
}

// tunnel is the packet stream to one member.
type tunnel struct {
	queue chan []byte
}

func newTunnels(t *transport) *tunnels {
	return &tunnels{t: t, byAddr: make(map[string]*tunnel), until: make(map[string]time.Time)}
}

// enable sends packets for addr through a tunnel for the next udpRetryDelay. It reports whether addr used UDP
// until now.
func (ts *tunnels) enable(addr string, now time.Time) bool {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	was := now.Before(ts.until[addr])
	if len(ts.until) >= maxMembers {
		clear(ts.until)
	}
	ts.until[addr] = now.Add(udpRetryDelay)
	return !was
}

// use reports whether packets for addr go through a tunnel. It removes an expired entry.
func (ts *tunnels) use(addr string, now time.Time) bool {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	until, ok := ts.until[addr]
	if ok && now.After(until) {
		delete(ts.until, addr)
		ok = false
	}
	return ok
}

// blocked returns the number of members that UDP does not reach.
func (ts *tunnels) blocked() int {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return len(ts.until)
}

// send queues a copy of a packet.
func (ts *tunnels) send(addr string, b []byte) {
	if len(b) > maxPacketSize {
		return
	}
	frame := make([]byte, 2+len(b))
	binary.BigEndian.PutUint16(frame, uint16(len(b)))
	copy(frame[2:], b)

	ts.mu.Lock()
	defer ts.mu.Unlock()
	to := ts.byAddr[addr]
	if to == nil {
		if len(ts.byAddr) >= maxMembers {
			return
		}
		to = &tunnel{queue: make(chan []byte, tunnelBacklog)}
		if !ts.t.spawn(func() { ts.run(addr, to) }) {
			return
		}
		ts.byAddr[addr] = to
	}
	select {
	case to.queue <- frame:
	default:
	}
}

// run serves a tunnel until it is idle or fails, and then removes it.
func (ts *tunnels) run(addr string, to *tunnel) {
	broken := ts.write(addr, to)
	if broken {
		select {
		case <-time.After(tunnelRetryDelay):
		case <-ts.t.ctx.Done():
		}
	}
	ts.mu.Lock()
	delete(ts.byAddr, addr)
	ts.mu.Unlock()
}

// write dials addr and writes the queued packets. It reports whether the stream failed.
func (ts *tunnels) write(addr string, to *tunnel) (broken bool) {
	nc, err := ts.t.DialTimeout(addr, ioTimeout)
	if err != nil {
		return true
	}
	defer nc.Close()
	// The member sends nothing, so a read returns when it closes the stream, as it does in an upgrade. Writes would
	// notice that only after they have lost packets.
	opened, closed := time.Now(), make(chan struct{})
	ts.t.spawn(func() {
		defer close(closed)
		_, _ = io.Copy(io.Discard, nc)
	})
	w := bufio.NewWriter(nc)
	w.WriteByte(tunnelMark)
	idle := time.NewTimer(tunnelIdleTimeout)
	defer idle.Stop()
	for {
		select {
		case <-ts.t.ctx.Done():
			return false
		case <-closed:
			return time.Since(opened) < tunnelRetryDelay
		case <-idle.C:
			return false
		case frame := <-to.queue:
			w.Write(frame)
			if len(to.queue) > 0 {
				continue
			}
			_ = nc.SetWriteDeadline(time.Now().Add(ioTimeout))
			if w.Flush() != nil {
				return true
			}
			idle.Reset(tunnelIdleTimeout)
		}
	}
}

// serve reads packets from a stream until it ends.
func (ts *tunnels) serve(s *stream) {
	defer s.Close()
	from := s.RemoteAddr()
	if addr, err := netip.ParseAddrPort(from.String()); err == nil {
		from = net.UDPAddrFromAddrPort(addr)
	}
	r := bufio.NewReader(s.Conn)
	var head [2]byte
	for {
		_ = s.SetReadDeadline(time.Now().Add(2 * tunnelIdleTimeout))
		if _, err := io.ReadFull(r, head[:]); err != nil {
			return
		}
		n := int(binary.BigEndian.Uint16(head[:]))
		if n > maxPacketSize {
			ts.t.refuse("a stream that is not gossip", s.RemoteAddr())
			return
		}
		b := make([]byte, n)
		if _, err := io.ReadFull(r, b); err != nil {
			return
		}
		if now := time.Now(); ts.t.admitPacket(b, from, now) {
			ts.t.deliver(b, from, now)
		}
	}
}
