package mesh

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"shoal/node/pubsub"
	"shoal/node/transport"
	"shoal/throttle"
	"shoal/wire"
)

const (
	// defaultFirstPing is the delay of a route's first ping, before up to 20 % of jitter.
	defaultFirstPing = time.Second
	// handshakeTimeout limits the handshake of a route or a stream.
	handshakeTimeout = 5 * time.Second
)

// route is a connection to another server of the cluster. See handshake.go for how it begins.
type route struct {
	pubsub.Route
	mesh *Mesh

	attempt      *attempt // nil if the connection was accepted
	singleServer bool     // the dialed address stands for only one server

	// These fields belong to the reader.
	authenticated bool             // the peer has authenticated
	ticket        *throttle.Ticket // holds an accepted connection's place in the lobby until then
	proof         challenge
	slot          string // identifies the route among those to the same peer
	compression   string // the agreed mode
	awaitsInfo    bool   // the second INFO, which starts compression or carries the proof, is still to come
	isShoal       bool
	pendingPongs  int // PONGs that are held back until registration

	remote     atomic.Pointer[wire.ServerInfo] // the peer's last INFO, or nil before the first
	registered atomic.Bool
	synced     atomic.Bool // the peer's initial interest has arrived
	leaving    atomic.Bool // the peer has said goodbye

	lastIdlePing time.Time // belongs to idlePinger

	suspect func() bool // reports during the login whether the peer is probably guessing

	ping      transport.Alarm
	handshake transport.Alarm
	pongs     atomic.Uint64
	probing   probe
}

// newRoute opens a route on nc. a is nil if the connection was accepted.
func (m *Mesh) newRoute(nc net.Conn, a *attempt) *route {
	r := &route{mesh: m, attempt: a}
	r.Open(m.broker, nc, r)
	r.Log(slog.LevelDebug, "Route connection created")
	return r
}

// start runs the handshake and the reader in a new goroutine.
func (r *route) start() {
	r.serve(func() error {
		if err := r.startTLS(); err != nil {
			return err
		}
		r.greet()
		if r.attempt == nil {
			if err := r.awaitFirstLine(); err != nil {
				return err
			}
		}
		return r.Establish()
	})
}

// serve starts the reader, which routes.add has counted.
func (r *route) serve(handshake func() error) {
	go func() {
		defer r.mesh.engine.Goroutines.Done()
		r.Serve(handshake)
	}()
}

// discard closes a connection that arrived during shutdown.
func (r *route) discard() {
	r.Cut(&transport.Ending{Reason: transport.ReasonServerShutdown})
	r.Serve(nil)
}

// greet sends INFO on an accepted connection, and sets up the alarms.
func (r *route) greet() {
	m := r.mesh
	if r.attempt == nil {
		info := m.routeInfo(nil)
		info.Shoal.Nonce = r.challenge()
		r.SendLine(info.Append(nil))
	}
	r.handshake.Fire = r.checkHandshake
	timeout := handshakeTimeout
	if r.attempt == nil && m.options().Cluster.User != "" {
		timeout = cmp.Or(m.options().Cluster.AuthTimeout, m.options().AuthTimeout)
	}
	m.engine.Alarms.Set(&r.handshake, time.Now().Add(timeout))
	r.ping.Fire = r.checkPing
	r.probing.alarm.Fire = r.checkProbe
}

// peer returns the peer's last INFO, or nil.
func (r *route) peer() *wire.ServerInfo { return r.remote.Load() }

// evict closes an unauthenticated connection because the lobby is full. It may be a gossip stream by now.
func (r *route) evict() {
	if r.mesh.refusalLog.Allow(time.Now(), r.IP()) {
		r.Log(slog.LevelWarn, "Too many unauthenticated connections to the cluster port, closing the oldest from this address")
	}
	r.Cut(&transport.Ending{Reason: transport.ReasonClientClosed})
}

// closeLevel returns the log level for the end of the connection. level is the default for the reason.
func (r *route) closeLevel(level slog.Level, e *transport.Ending) slog.Level {
	switch {
	case r.registered.Load() && e.Err == nil && (e.Reason == transport.ReasonClientClosed || e.Reason == transport.ReasonServerShutdown):
		return slog.LevelDebug // peerLog reports it
	case r.registered.Load():
		return max(level, slog.LevelInfo)
	case r.attempt != nil:
		return slog.LevelDebug // attemptFailed reports it
	case level > slog.LevelDebug && !r.mesh.refusalLog.Allow(time.Now(), r.IP()+string(e.Reason)):
		return slog.LevelDebug // refused servers retry
	}
	return level
}

// isDraining reports whether the peer has announced that it drains or leaves.
func (r *route) isDraining() bool {
	peer := r.peer()
	return r.leaving.Load() || isShoal(peer) && peer.Shoal.Draining
}

// Inspect implements [pubsub.Handler]. An accepted connection must begin with CONNECT or the first line of a
// stream.
func (r *route) Inspect(b []byte) error {
	if r.attempt != nil || r.authenticated {
		return nil
	}
	if err := r.acceptStream(b); err != nil {
		return err
	}
	if transport.StartsTLS(b) {
		return &transport.Ending{Reason: transport.ReasonProtocol, Err: errors.New("the peer starts TLS, but this cluster port has no TLS")}
	}
	if b[0]|0x20 != 'c' {
		return &transport.Ending{Reason: transport.ReasonAuthFailure, Text: wire.TextAuthorization}
	}
	return nil
}

// Handle implements [pubsub.Handler].
func (r *route) Handle(op *wire.Op) error {
	if !r.authenticated && !r.allowsBeforeTrust(op.Verb) {
		return &transport.Ending{Reason: transport.ReasonAuthFailure, Text: wire.TextAuthorization}
	}
	switch op.Verb {
	case wire.RMsg, wire.RHMsg, wire.LMsg:
		r.handleControl(op)
	case wire.Connect:
		return r.handleConnect(op)
	case wire.Info:
		return r.handleInfo(op)
	case wire.Ping:
		r.handlePing()
	case wire.Pong:
		r.handlePong()
	case wire.Err:
		return r.handleErr(op)
	}
	return nil
}

// allowsBeforeTrust reports whether the peer may send an operation before it has authenticated.
func (r *route) allowsBeforeTrust(v wire.Verb) bool {
	switch v {
	case wire.Connect, wire.Info:
		return true
	case wire.Ping, wire.Pong, wire.Err:
		return r.attempt != nil
	}
	return false
}

// Closed implements [pubsub.Handler].
func (r *route) Closed(e *transport.Ending, _ int) {
	m := r.mesh
	m.engine.Alarms.Cancel(&r.ping)
	m.engine.Alarms.Cancel(&r.handshake)
	m.engine.Alarms.Cancel(&r.probing.alarm)
	r.ticket.Leave()
	if e.Reason == transport.ReasonMoved {
		m.routes.unregister(r)
		m.routes.forget(r)
		return
	}
	m.routes.remove(r)
	r.LogClosed("Router", r.closeLevel(e.Reason.Level(), e))
}

// handlePing answers PING. The first PONG signals that all interest was sent, so it waits for registration.
func (r *route) handlePing() {
	if r.peer() != nil && !r.registered.Load() {
		r.pendingPongs++
		return
	}
	r.Reply(pongLine)
}

func (r *route) handlePong() {
	r.pongs.Add(1)
	if r.slot == "" {
		return // the handshake is not finished
	}
	if !r.registered.Load() {
		// The arbiter has accepted this connection, so an older one in the same slot is dead.
		if old := r.mesh.routes.inSlot(r.peer().ID, r.slot); old != nil {
			old.End(&transport.Ending{Reason: transport.ReasonDuplicateRoute})
			r.mesh.routes.unregister(old)
		}
		if err := r.register(); err != nil {
			r.End(err)
			return
		}
	}
	if !r.synced.Swap(true) {
		r.Revise()
		r.mesh.readiness.check()
		r.mesh.routes.fillPool(r)
		r.mesh.wakeDialer()
	}
}

// update applies a later INFO in which the peer describes itself.
func (r *route) update(info *wire.ServerInfo) error {
	defer r.Revise()
	stops := info.Shoal != nil && info.Shoal.Leaving
	if stops {
		r.mesh.targets.markStopped(time.Now(), info.ID)
		r.mesh.members.markLeaving(info.ID)
	}
	if info.LameDuck || stops {
		r.leaving.Store(true)
		r.mesh.peerLog.markLeaving(info.ID)
		r.SetPenalty(pubsub.PenaltyLeaving, true)
		r.mesh.host.PeersChanged()
		return nil
	}
	r.updatePermissions(info)
	if !r.isShoal || info.Shoal == nil {
		return nil
	}
	// Only shoal nodes change the other fields after the handshake.
	for _, c := range r.mesh.routes.to(info.ID) {
		c.SetPenalty(pubsub.PenaltyDraining, info.Shoal.Draining)
	}
	r.remote.Store(info)
	r.mesh.host.PeersChanged()
	return r.mergeClusterName(info.Cluster, info.Shoal.ClusterConfigured, true)
}

// handleErr ends the route after -ERR. Some errors are harmless: nats-server dials an extra route for its
// system account.
func (r *route) handleErr(op *wire.Op) error {
	if string(op.Arg) == "'"+wire.TextStale+"'" {
		return &transport.Ending{Reason: transport.ReasonStale, Err: errors.New("this server has not answered the peer in time")}
	}
	err := fmt.Errorf("peer sent %s", op.Arg)
	if r.registered.Load() {
		r.Log(slog.LevelError, "Route Error "+string(op.Arg))
	} else if strings.Contains(string(op.Arg), wire.TextAuthorization) {
		err = fmt.Errorf("%w%s", err, compareClusters)
	}
	return &transport.Ending{Reason: transport.ReasonClientClosed, Err: err}
}

// checkHandshake ends a connection when its handshake times out.
func (r *route) checkHandshake(time.Time) time.Time {
	e := &transport.Ending{Reason: transport.ReasonAuthTimeout}
	if r.attempt == nil && r.peer() == nil {
		e.Text = wire.TextAuthTimeout
	}
	r.End(e)
	return time.Time{}
}

// checkPing sends the periodic ping. Traffic does not postpone it.
func (r *route) checkPing(now time.Time) time.Time {
	opts := r.mesh.options()
	r.CheckPing(now, opts.Cluster.PingInterval, cmp.Or(opts.Cluster.MaxPingsOut, opts.MaxPingsOut))
	return now.Add(opts.Cluster.PingInterval)
}

var pongLine = []byte("PONG\r\n")
