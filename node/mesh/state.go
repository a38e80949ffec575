package mesh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"time"

	"shoal/node/pubsub"
	"shoal/node/transport"
	"shoal/wire"
)

// State describes a registered route as plain data, without secrets.
type State struct {
	pubsub.RouteState

	// ServerID is the ID of this server, as the peer knows it.
	ServerID string
	// ClusterName is the agreed name of the cluster. ClusterConfigured is false if it is generated.
	ClusterName       string
	ClusterConfigured bool
	// Info is the last INFO of the peer, without nonce and proof.
	Info wire.ServerInfo
	// Compression is the agreed mode.
	Compression string
	// Synchronized is true once the peer's initial interest has arrived. Leaving is true once it has said goodbye.
	Synchronized, Leaving bool

	// Dialed is the host:port that this server dialed, or empty if it accepted the route.
	Dialed string
	// Configured is true if the address comes from the configuration, and Vouched if a peer announced it.
	Configured, Vouched bool
	// GossipMode is the gossip_mode that this server sent when it dialed.
	GossipMode int

	// LastRequest is the number of this server's last request, and LastPeerRequest that of the peer's last verified
	// one. A number that repeats is refused as a replay.
	LastRequest, LastPeerRequest uint64
}

// Validate returns an error that names the first field with which the route cannot be restored.
func (s *State) Validate() error {
	if err := s.RouteState.Validate(); err != nil {
		return err
	}
	var problem string
	switch _, _, addrErr := net.SplitHostPort(s.Dialed); {
	case s.ServerID == "":
		problem = "ServerID is missing"
	case s.ClusterName == "":
		problem = "ClusterName is missing"
	case s.Info.ID == "" || s.Info.ID == s.ServerID:
		problem = "Info.ID is missing or equals ServerID"
	case s.Compression != CompressionOff:
		problem = `Compression is not "off"`
	case addrErr != nil && (s.Dialed != "" || s.Configured || s.Vouched):
		problem = "Dialed is not host:port"
	case s.Scope.Index >= max(1, s.Scope.Size, s.Info.RoutePoolSize):
		problem = "Scope.Index is outside the pool"
	case s.GossipMode < gossipDefault || s.GossipMode > gossipForce:
		problem = "GossipMode is unknown"
	case s.LastRequest > math.MaxInt64:
		problem = "LastRequest is too large"
	default:
		return nil
	}
	return errors.New("mesh: invalid state: " + problem)
}

// state adds the mesh's part to the state of the session. Any goroutine may call it for a registered route.
func (r *route) state(session pubsub.RouteState) State {
	s := State{
		RouteState:   session,
		ServerID:     r.mesh.id,
		Info:         withoutProof(r.peer()),
		Compression:  r.compression,
		Synchronized: r.synced.Load(),
		Leaving:      r.leaving.Load(),
	}
	s.ClusterName, s.ClusterConfigured = r.mesh.cluster.get()
	if a := r.attempt; a != nil {
		s.Dialed, s.Configured, s.Vouched, s.GossipMode = a.addr, a.configured, a.vouched, a.mode
	}
	return s
}

// Detach takes the route with the given [RouteInfo.ID] out of the mesh, and returns its open socket and its state for
// [Mesh.Restore]. The mesh does not dial a replacement, because the peer still has the route.
//
// A compressed route cannot be detached, and stays connected. For other errors see [pubsub.Route.Detach].
func (m *Mesh) Detach(ctx context.Context, id uint64) (net.Conn, State, error) {
	routes := m.routes.registered()
	i := slices.IndexFunc(routes, func(r *route) bool { return r.ID == id })
	if i < 0 || routes[i].detaching.Swap(true) {
		return nil, State{}, fmt.Errorf("mesh: there is no route %d", id)
	}
	r := routes[i]
	nc, session, err := r.Detach(ctx)
	if err != nil {
		if e := r.Ending(); e != nil && e.Reason == transport.ReasonDetached {
			m.routes.remove(r) // the route is lost
		}
		r.detaching.Store(false)
		return nil, State{}, err
	}
	m.routes.pausePool(r.peer().ID, true)
	m.routes.unregister(r)
	m.routes.forget(r)
	m.host.PeersChanged()
	s := r.state(session)
	s.LastRequest, s.LastPeerRequest = m.requests.numbers(s.Info.ID)
	return nc, s, nil
}

// Restore continues a detached route on nc. The mesh must have the same server ID. Call it between Listen and Start,
// so that the mesh does not dial the peer first. After Start, it dials at once the routes of a pool
// that are not restored yet.
//
// Restore fails if TLS was turned on or off, or if the pool size has changed. A route whose certificate is not pinned
// is restored and then closed. The peer does not prove the password again, so change that with a later reload.
//
// After an error nc is untouched, unless a shutdown or another route to the peer came during the call: then it is closed.
func (m *Mesh) Restore(nc net.Conn, s State) error {
	if err := s.Validate(); err != nil {
		return err
	}
	r := m.routeFrom(&s)
	opts := &m.options().Cluster
	scopeSize := min(opts.PoolSize, poolSize(opts.PoolSize, s.Info.RoutePoolSize)) // as assignSlot would set it
	errTaken := fmt.Errorf("mesh: cannot restore route %d: there is a route with the same Info.ID and Scope", s.ID)
	switch _, _, nameErr := m.cluster.preview(s.ClusterName, s.ClusterConfigured, true); {
	case m.listener == nil || m.routes.isClosed():
		return fmt.Errorf("mesh: cannot restore route %d: the cluster port is not open", s.ID)
	case s.ServerID != m.id:
		return fmt.Errorf("mesh: cannot restore route %d: ServerID is that of another server", s.ID)
	case nameErr != nil:
		return fmt.Errorf("mesh: cannot restore route %d: ClusterName %q is that of another cluster", s.ID, s.ClusterName)
	case (s.TLSVersion != 0) != (opts.TLS != nil):
		return fmt.Errorf("mesh: cannot restore route %d: TLSVersion does not match the TLS options", s.ID)
	case s.Scope.Account == "" && s.Scope.Size != scopeSize:
		return fmt.Errorf("mesh: cannot restore route %d: Scope.Size does not match the pool size", s.ID)
	case m.routes.inSlot(s.Info.ID, r.slot) != nil:
		return errTaken
	}
	if err := r.Restore(m.broker, nc, r, s.RouteState); err != nil {
		return err
	}
	if !m.routes.add(r) {
		r.discard()
		return fmt.Errorf("mesh: cannot restore route %d: %w", s.ID, net.ErrClosed)
	}
	defer r.serve(nil)
	m.requests.restore(s.Info.ID, s.LastRequest, s.LastPeerRequest)
	if _, old := m.routes.register(r); old != nil {
		r.Cut(&transport.Ending{Reason: transport.ReasonDuplicateRoute})
		return errTaken
	}
	m.cluster.restore(s.ClusterName, s.ClusterConfigured, len(m.routes.registered()) == 1)
	m.resume(r)
	r.EndUnpinned(m.options().Cluster.TLS)
	return nil
}

// routeFrom returns a route as it is after the handshake, still without its session.
func (m *Mesh) routeFrom(s *State) *route {
	r := &route{mesh: m, authenticated: true, isShoal: isShoal(&s.Info), compression: s.Compression}
	r.slot = cmp.Or(s.Scope.Account, strconv.Itoa(s.Scope.Index))
	r.ping.Fire, r.probing.alarm.Fire = r.checkPing, r.checkProbe
	r.remote.Store(new(withoutProof(&s.Info)))
	r.registered.Store(true)
	r.synced.Store(s.Synchronized)
	r.leaving.Store(s.Leaving)
	if s.Dialed == "" {
		return r
	}
	r.attempt = &attempt{poolIndex: s.Scope.Index, target: target{addr: s.Dialed, id: s.Info.ID, mode: s.GossipMode,
		configured: s.Configured, vouched: s.Vouched, foreign: s.Vouched && needsPassword(&s.Info)}}
	for _, u := range m.options().Cluster.Routes {
		if routeAddress(u) == s.Dialed {
			r.attempt.url = u // the password is not part of the state
		}
	}
	return r
}

// resume starts the pings of a restored route, and reports it to the dialer and the host. The peers know it already.
func (m *Mesh) resume(r *route) {
	now, id := time.Now(), r.peer().ID
	m.engine.Alarms.Set(&r.ping, now.Add(m.options().FirstPing))
	m.targets.markConnected(id)
	if a := r.attempt; a != nil {
		m.targets.addDiscovered(now, id, a.addr, a.mode, a.foreign, a.vouched)
		m.routes.fillPool(r)
		m.routes.pausePool(id, false)
	}
	m.peerLog.wake()
	m.rememberPeer(r)
}
