package membership

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"shoal/throttle"
)

// label prefixes every gossip packet and stream, so that traffic from other programs is dropped before it is
// parsed. It does not include the cluster name, so mismatched clusters can report why they refuse each other.
// It changes with [Version].
const label = "shoal2"

// labelHeader is memberlist's encoding of the label: a marker, the length and the text.
var labelHeader = append([]byte{244, byte(len(label))}, label...)

const (
	// packetBacklog is the capacity of the packet queue to memberlist. Further packets are dropped, as in the
	// kernel.
	packetBacklog = 512
	// maxPacketSize limits incoming packets. Gossip fits in one frame, and a query response is little more
	// than a kilobyte.
	maxPacketSize = 2048
	// foreignRetryDelay is the delay before retrying a server that does not gossip with this one.
	foreignRetryDelay = time.Minute
	// ioTimeout is the timeout for the first bytes of a stream, and for dialing and writing to a tunnel.
	ioTimeout = 5 * time.Second
)

var errStopped = errors.New("gossip has stopped")

// transport carries memberlist's packets and streams over the caller's sockets. Packets use UDP, or a stream
// if UDP does not reach the member (see tunnels).
type transport struct {
	self        netip.AddrPort
	udp         net.PacketConn // nil if there is none
	dial        func(ctx context.Context, addr string, configured bool) (net.Conn, error)
	isSeed      func(addr string) bool // reports whether addr is a configured seed
	keys        func() [][]byte        // returns the gossip keys; none if gossip is unencrypted
	inspector   *inspector
	serveOffer  func(nc net.Conn) // serves a stream that carries a key offer
	log         *slog.Logger
	limit       *throttle.PerKey
	tunnels     *tunnels
	streamLimit streamLimiter

	packets chan *memberlist.Packet
	streams chan net.Conn
	refused atomic.Uint64 // number of refused packets and streams

	ctx  context.Context // canceled by Shutdown
	stop context.CancelFunc
	wg   sync.WaitGroup

	mu      sync.Mutex           // guards the fields below
	closed  bool                 // no more goroutines are started
	conns   map[*stream]bool     // open streams, inbound and outbound
	dialled map[string]string    // dialed address of each outbound stream, by its local address
	own     map[string]struct{}  // addresses that lead to this node
	foreign map[string]time.Time // retry times of servers that do not gossip with this one, by address
}

var _ memberlist.NodeAwareTransport = (*transport)(nil)

func newTransport(o *Options, in *inspector, limit *throttle.PerKey) *transport {
	t := &transport{
		self: o.Advertise, udp: o.Packets, dial: o.Dial, inspector: in, log: o.Logger, limit: limit,
		packets: make(chan *memberlist.Packet, packetBacklog), streams: make(chan net.Conn),
		conns: make(map[*stream]bool), dialled: make(map[string]string), own: make(map[string]struct{}),
		foreign: make(map[string]time.Time),
	}
	t.ctx, t.stop = context.WithCancel(context.Background())
	t.tunnels = newTunnels(t)
	if t.udp != nil {
		t.wg.Go(t.receive)
	}
	return t
}

// FinalAdvertiseAddr implements memberlist's Transport.
func (t *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.self.Addr().AsSlice(), int(t.self.Port()), nil
}

// PacketCh implements memberlist's Transport.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// StreamCh implements memberlist's Transport.
func (t *transport) StreamCh() <-chan net.Conn { return t.streams }

// WriteTo implements memberlist's Transport.
func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	return t.WriteToAddress(b, memberlist.Address{Addr: addr})
}

// WriteToAddress implements memberlist's NodeAwareTransport. It never waits for a stream.
func (t *transport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	now := time.Now()
	t.inspector.sent(b, now)
	to, err := netip.ParseAddrPort(a.Addr)
	if err != nil {
		return now, err
	}
	to = netip.AddrPortFrom(to.Addr().Unmap(), to.Port())
	if to == t.self { // for example, the response to this node's own query
		t.deliver(bytes.Clone(b), net.UDPAddrFromAddrPort(to), now)
		return now, nil
	}
	if t.udp == nil || t.tunnels.use(a.Addr, now) {
		t.tunnels.send(a.Addr, b)
		return time.Now(), nil
	}
	_, err = t.udp.WriteTo(b, net.UDPAddrFromAddrPort(to))
	return time.Now(), err
}

// deliver hands a packet to memberlist, which keeps b.
func (t *transport) deliver(b []byte, from net.Addr, at time.Time) {
	select {
	case t.packets <- &memberlist.Packet{Buf: b, From: from, Timestamp: at}:
	default:
	}
}

// admitPacket checks a packet's size, label and key, passes it to the inspector, and reports whether to
// deliver it.
func (t *transport) admitPacket(b []byte, from net.Addr, at time.Time) bool {
	if len(b) > maxPacketSize || !bytes.HasPrefix(b, labelHeader) {
		t.refuse("packets that are not gossip", from)
		return false
	}
	if err := t.inspector.received(b, at); err != nil {
		t.refuse("gossip packets: "+err.Error(), from)
		return false
	}
	return true
}

// receive reads the UDP socket until the transport shuts down.
func (t *transport) receive() {
	buf := make([]byte, 1<<16)
	pause := time.Millisecond
	for {
		n, from, err := t.udp.ReadFrom(buf)
		now := time.Now()
		switch {
		case t.ctx.Err() != nil:
			return
		case err != nil:
			// The error affects only one packet, unless the caller has closed the socket too early.
			if errors.Is(err, net.ErrClosed) {
				t.log.Error("The socket for gossip packets was closed", "error", err)
				return
			}
			select {
			case <-t.ctx.Done():
				return
			case <-time.After(pause):
			}
			pause = min(2*pause, time.Second)
			continue
		}
		pause = time.Millisecond
		if t.admitPacket(buf[:n], from, now) {
			t.deliver(bytes.Clone(buf[:n]), from, now)
		}
	}
}

// refuse counts refused input and logs a rate-limited warning.
func (t *transport) refuse(what string, from net.Addr) {
	t.refused.Add(1)
	if ok, suppressed := t.limit.AllowCounting(time.Now(), what); ok {
		t.log.Warn("Refused "+what, "from", from, repeated(suppressed))
	}
}

// DialTimeout implements memberlist's Transport.
func (t *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return t.DialAddressTimeout(memberlist.Address{Addr: addr}, timeout)
}

// DialAddressTimeout implements memberlist's NodeAwareTransport.
func (t *transport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	nc, err := t.dial(ctx, a.Addr, t.isSeed(a.Addr))
	if errors.Is(err, ErrNoGossip) {
		t.markForeign(a.Addr, time.Now())
	}
	if err != nil {
		return nil, err
	}
	s := &stream{Conn: nc, t: t, local: nc.LocalAddr().String()}
	if !t.add(s, a.Addr) {
		nc.Close()
		return nil, errStopped
	}
	_ = s.SetDeadline(time.Now().Add(timeout))
	if err := s.dialHandshake(t.keys()); err != nil {
		s.Close()
		return nil, err
	}
	_ = s.SetDeadline(time.Time{})
	return s, nil
}

// accept serves an inbound stream in a new goroutine. It calls proved once the peer has proved that it has a
// gossip key.
func (t *transport) accept(nc net.Conn, proved func()) {
	s := &stream{Conn: nc, t: t, inbound: true}
	if !t.add(s, "") || !t.spawn(func() { t.serve(s, proved) }) {
		s.Close()
	}
}

// add registers an open stream. It returns false after Shutdown.
func (t *transport) add(s *stream, dialled string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return false
	}
	t.conns[s] = true
	if !s.inbound {
		t.dialled[s.local] = dialled
	}
	return true
}

// markForeign records that the server at addr does not gossip with this one.
func (t *transport) markForeign(addr string, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.foreign) >= maxMembers {
		clear(t.foreign)
	}
	t.foreign[addr] = now.Add(foreignRetryDelay)
}

// isForeign reports whether addr was marked as foreign within the last foreignRetryDelay.
func (t *transport) isForeign(addr string, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return now.Before(t.foreign[addr])
}

// clearForeign undoes markForeign and reports whether addr was marked.
func (t *transport) clearForeign(addr string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, ok := t.foreign[addr]
	delete(t.foreign, addr)
	return ok
}

// serve runs the handshake on an inbound stream and then dispatches the stream by its first bytes.
func (t *transport) serve(s *stream, proved func()) {
	_ = s.SetDeadline(time.Now().Add(ioTimeout))
	keys := t.keys()
	if err := s.acceptHandshake(keys); err != nil {
		if !errors.Is(err, errNoHandshake) {
			t.refuse("gossip: "+err.Error(), s.RemoteAddr())
		}
		s.Close()
		return
	}
	if len(keys) > 0 {
		proved()
	} else if !t.streamLimit.allow(s.RemoteAddr(), time.Now()) {
		t.refuse("streams from an address that opens too many", s.RemoteAddr())
		s.Close()
		return
	}
	head := make([]byte, 1, len(labelHeader))
	if _, err := io.ReadFull(s.Conn, head); err != nil {
		s.Close()
		return
	}
	t.detectSelf(s)
	switch head[0] {
	case tunnelMark:
		t.tunnels.serve(s)
		return
	case offerMark:
		t.serveOffer(s)
		s.Close()
		return
	}
	if head[0] == labelHeader[0] {
		head = head[:len(labelHeader)]
		if _, err := io.ReadFull(s.Conn, head[1:]); err != nil {
			s.Close()
			return
		}
	}
	if !bytes.Equal(head, labelHeader) {
		t.refuse("a stream that is not gossip", s.RemoteAddr())
		s.Close()
		return
	}
	s.unread = head
	_ = s.SetDeadline(time.Time{})
	select {
	case t.streams <- s:
	case <-t.ctx.Done():
		s.Close()
	}
}

// detectSelf checks whether this node dialed the inbound stream s, and if so records the dialed address as
// its own. An outbound stream is always registered before anything is sent on it.
func (t *transport) detectSelf(s *stream) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if addr, ok := t.dialled[s.RemoteAddr().String()]; ok && len(t.own) < maxMembers {
		t.own[addr] = struct{}{}
	}
}

// isOwn reports whether an address is this node's own.
func (t *transport) isOwn(addr string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, ok := t.own[addr]
	return ok || addr == t.self.String()
}

// Shutdown implements memberlist's Transport. It waits for all goroutines of the transport.
func (t *transport) Shutdown() error {
	t.mu.Lock()
	t.closed = true
	conns := make([]*stream, 0, len(t.conns))
	for s := range t.conns {
		conns = append(conns, s)
	}
	t.mu.Unlock()
	t.stop()
	for _, s := range conns {
		s.Close()
	}
	if t.udp != nil {
		// The caller owns the socket, so only interrupt the read.
		if err := t.udp.SetReadDeadline(time.Now()); err != nil && !errors.Is(err, net.ErrClosed) && !errors.Is(err, os.ErrClosed) {
			t.log.Debug("Cannot stop reading gossip packets", "error", err)
		}
	}
	t.wg.Wait()
	return nil
}

// stream is a gossip connection that the transport tracks until it is closed.
type stream struct {
	net.Conn
	t       *transport
	inbound bool
	local   string // local address of an outbound stream
	unread  []byte // bytes consumed by serve, which Read returns first
	once    sync.Once
}

func (s *stream) Read(b []byte) (int, error) {
	if len(s.unread) > 0 {
		n := copy(b, s.unread)
		s.unread = s.unread[n:]
		return n, nil
	}
	return s.Conn.Read(b)
}

func (s *stream) Close() error {
	s.once.Do(func() {
		s.t.mu.Lock()
		delete(s.t.conns, s)
		if !s.inbound {
			delete(s.t.dialled, s.local)
		}
		s.t.mu.Unlock()
	})
	return s.Conn.Close()
}

// String returns the remote address, for memberlist's log.
func (s *stream) String() string { return fmt.Sprint(s.RemoteAddr()) }

// spawn runs f in a goroutine that Shutdown waits for. After Shutdown it does nothing and returns false.
func (t *transport) spawn(f func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return false
	}
	t.wg.Go(f)
	return true
}
