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
	// firstRoutePing is when a route is pinged for the first time, up to a fifth more.
	firstRoutePing = time.Second
	// handshakeTime bounds how long the other side may take to introduce itself.
	handshakeTime = 5 * time.Second
)

// route is a connection to another server of the cluster. How it becomes one is told in handshake.go.
type route struct {
	pubsub.Route
	mesh *Mesh

	attempt *attempt // by which the node has dialled, nil if it has accepted
	sole    bool     // no other server is behind the address that was dialled

	// The rest, unless it says otherwise, belongs to the reader.
	admitted    bool             // the other side may be a peer: what it has shown of itself is enough
	newcomer    *throttle.Ticket // until then, if it has dialled
	proof       challenge
	slot        string // of the connection among those to the peer
	compression string // mode that both sides agreed on
	awaitsInfo  bool   // compression has begun here, but not yet at the other side
	isShoal     bool
	owed        int // PONGs that wait for registration

	remote     atomic.Pointer[wire.ServerInfo] // the last INFO of the other side, nil before the first
	registered atomic.Bool
	detaching  atomic.Bool
	synced     atomic.Bool // all interest of the other side is known
	leaving    atomic.Bool // the other side has said that it goes

	tried time.Time // when quietRoutes has tried it, which this belongs to

	suspect func() bool // while the other side logs in: whether it is likely to guess

	ping      transport.Alarm
	handshake transport.Alarm
	pongs     atomic.Uint64
	probing   probe
}

// newRoute makes the connection over nc a route: one that was dialled, or accepted if a is nil.
func (n *Mesh) newRoute(nc net.Conn, a *attempt) *route {
	r := &route{mesh: n, attempt: a}
	r.Open(n.broker, nc, r)
	r.Log(slog.LevelDebug, "Route connection created")
	return r
}

// begin starts the goroutine of a route.
func (r *route) begin() {
	r.serve(func() error {
		if err := r.encrypt(); err != nil {
			return err
		}
		r.greet()
		if r.attempt != nil {
			return nil
		}
		return r.awaitFirstLine()
	})
}

// serve starts the reader, which routes.add has counted.
func (r *route) serve(handshake func() error) {
	go func() {
		defer r.mesh.engine.Goroutines.Done()
		r.Serve(handshake)
	}()
}

// discard closes a connection that came while the node stops.
func (r *route) discard() {
	r.Cut(&transport.Ending{Reason: transport.ReasonServerShutdown})
	r.Serve(nil)
}

// greet sends what an accepting side begins with, and starts the alarms.
func (r *route) greet() {
	n := r.mesh
	if r.attempt == nil {
		info := n.routeInfo(nil)
		info.Shoal.Nonce = r.challenge()
		r.SendLine(info.Append(nil))
	}
	r.handshake.Fire = r.checkHandshake
	patience := handshakeTime
	if r.attempt == nil && n.options().Cluster.User != "" {
		patience = n.options().AuthTimeout
	}
	n.engine.Alarms.Set(&r.handshake, time.Now().Add(patience))
	r.ping.Fire = r.checkPing
	r.probing.alarm.Fire = r.checkProbe
}

// peer returns what the other side has said of itself, or nil.
func (r *route) peer() *wire.ServerInfo { return r.remote.Load() }

// maxStrangers bounds the connections to the cluster port that have not shown yet that they belong to the cluster.
const maxStrangers = 512

// giveWay closes a connection to the cluster port that has proved nothing, since others need its place. It may
// have become a stream of gossip meanwhile.
func (r *route) giveWay() {
	if r.mesh.strangerLines.Allow(time.Now(), r.IP()) {
		r.Log(slog.LevelWarn, "There are too many connections to the cluster port that do not say who they are, closing the oldest of this address")
	}
	r.Cut(&transport.Ending{Reason: transport.ReasonClientClosed})
}

// levelOfEnd returns the level at which the log has the end of the connection, which is given for others.
func (r *route) levelOfEnd(level slog.Level, e *transport.Ending) slog.Level {
	switch {
	case r.registered.Load() && e.Err == nil && (e.Reason == transport.ReasonClientClosed || e.Reason == transport.ReasonServerShutdown):
		return slog.LevelDebug // peerLog tells what has become of the peer
	case r.registered.Load():
		return max(level, slog.LevelInfo)
	case r.attempt != nil:
		return slog.LevelDebug // attemptFailed tells of it
	case level > slog.LevelDebug && !r.mesh.strangerLines.Allow(time.Now(), r.IP()+string(e.Reason)):
		return slog.LevelDebug // whoever is refused comes again
	}
	return level
}

// sendsAway reports whether the other side sends its clients elsewhere, as it has said itself.
func (r *route) sendsAway() bool {
	peer := r.peer()
	return r.leaving.Load() || isShoal(peer) && peer.Shoal.Draining
}

// Inspect implements [pubsub.Handler]. Nothing that comes before CONNECT is worth parsing.
func (r *route) Inspect(b []byte) error {
	if r.attempt != nil || r.admitted {
		return nil
	}
	if err := r.acceptStream(b); err != nil {
		return err
	}
	if transport.StartsTLS(b) {
		return &transport.Ending{Reason: transport.ReasonProtocol, Err: errors.New("it wants TLS, which --cluster does not have here")}
	}
	if b[0]|0x20 != 'c' {
		return &transport.Ending{Reason: transport.ReasonAuthFailure, Text: wire.TextAuthorization}
	}
	return nil
}

// Handle implements [pubsub.Handler].
func (r *route) Handle(op *wire.Op) error {
	if !r.admitted && !r.mayPrecede(op.Verb) {
		return &transport.Ending{Reason: transport.ReasonAuthFailure, Text: wire.TextAuthorization}
	}
	switch op.Verb {
	case wire.RMsg, wire.RHMsg, wire.LMsg:
		r.asked(op)
	case wire.Connect:
		return r.connect(op)
	case wire.Info:
		return r.info(op)
	case wire.Ping:
		r.pinged()
	case wire.Pong:
		r.ponged()
	case wire.Err:
		return r.refused(op)
	}
	return nil
}

// mayPrecede reports whether an operation may come before it is known that the other side belongs to the
// cluster.
func (r *route) mayPrecede(v wire.Verb) bool {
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
	n := r.mesh
	n.engine.Alarms.Cancel(&r.ping)
	n.engine.Alarms.Cancel(&r.handshake)
	n.engine.Alarms.Cancel(&r.probing.alarm)
	r.newcomer.Leave()
	if e.Reason == transport.ReasonDetached {
		return // Mesh.Detach removes the route
	}
	n.routes.remove(r)
	r.LogClosed("Router", r.levelOfEnd(e.Reason.Level(), e))
}

// pinged answers PING. The first answer tells the other side that it has seen all our interest.
func (r *route) pinged() {
	if r.peer() != nil && !r.registered.Load() {
		r.owed++
		return
	}
	r.Reply(pongLine)
}

func (r *route) ponged() {
	r.pongs.Add(1)
	if r.slot == "" {
		return // they are not acquainted yet
	}
	if !r.registered.Load() {
		// The judge has accepted this one, so an older one is dead.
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
		r.mesh.readiness.check()
		r.mesh.routes.fillPool(r)
		r.mesh.wakeDialer()
	}
}

// update carries out a later INFO about the other side itself.
func (r *route) update(info *wire.ServerInfo) error {
	stops := info.Shoal != nil && info.Shoal.Leaving
	if stops {
		r.mesh.targets.stops(time.Now(), info.ID)
		r.mesh.members.leaves(info.ID)
	}
	if info.LameDuck || stops {
		r.leaving.Store(true)
		r.mesh.peerLog.leaves(info.ID)
		r.SetPenalty(pubsub.PenaltyLeaving, true)
		r.mesh.host.PeersChanged()
		return nil
	}
	r.permitted(info)
	if !r.isShoal || info.Shoal == nil {
		return nil
	}
	// nats-server fixes the rest at the handshake; between shoal nodes it may change.
	for _, c := range r.mesh.routes.to(info.ID) {
		c.SetPenalty(pubsub.PenaltyDraining, info.Shoal.Draining)
	}
	r.remote.Store(info)
	r.mesh.host.PeersChanged()
	return r.meet(info.Cluster, info.Shoal.ClusterConfigured, true)
}

// refused carries out -ERR. Some are no fault: nats-server dials once more for its system account.
func (r *route) refused(op *wire.Op) error {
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

// checkHandshake is the alarm of a connection that is not a route in time.
func (r *route) checkHandshake(time.Time) time.Time {
	e := &transport.Ending{Reason: transport.ReasonAuthTimeout}
	if r.attempt == nil && r.peer() == nil {
		e.Text = wire.TextAuthTimeout
	}
	r.End(e)
	return time.Time{}
}

// checkPing is the alarm for the next PING, which traffic does not put off.
func (r *route) checkPing(now time.Time) time.Time {
	opts := r.mesh.options()
	r.CheckPing(now, opts.Cluster.PingInterval, cmp.Or(opts.Cluster.MaxPingsOut, opts.MaxPingsOut))
	return now.Add(opts.Cluster.PingInterval)
}

var pingLine, pongLine = []byte("PING\r\n"), []byte("PONG\r\n")
