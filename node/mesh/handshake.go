package mesh

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"shoal/node/pubsub"
	"shoal/node/transport"
	"shoal/wire"
)

// The handshake of a route.
//
// The listener sends INFO at once. The dialer waits for it to learn the cluster name, and responds with
// CONNECT and INFO.
//
// If two servers dial each other at the same time, only one connection may become a route. One server, the
// arbiter, decides. A nats-server is always the arbiter; between shoal nodes it is the one with the lower ID.
// The arbiter registers the first connection whose peer it has identified, and closes all others. The other
// server sends PING after its INFO, and takes the PONG as acceptance.
//
// A server that registers a route writes all its interest before its next PONG. So the first PONG also marks
// the end of the initial interest.
//
// See challenge.go for authentication.

// handleConnect authenticates a dialer by its CONNECT.
func (r *route) handleConnect(op *wire.Op) error {
	if r.attempt != nil || r.authenticated {
		return &transport.Ending{Reason: transport.ReasonProtocol, Err: errors.New("CONNECT was not expected")}
	}
	var o wire.ConnectOptions
	if err := o.Merge(op.Arg); err != nil {
		return err
	}
	switch {
	case o.Lang != "":
		return &transport.Ending{Reason: transport.ReasonWrongPort, Text: wire.TextWrongPort}
	case o.Gateway != "":
		return &transport.Ending{Reason: transport.ReasonWrongPort, Text: fmt.Sprintf("%s%q on the Route port", wire.TextWrongGateway, o.Gateway)}
	}
	if err := r.authenticate(&o); err != nil {
		return err
	}
	// A shoal node has seen the cluster name in INFO, and sends the name that it will use.
	if err := r.mergeClusterName(o.Cluster, !o.ClusterDynamic, o.Shoal > 0); err != nil {
		return err
	}
	r.trust()
	r.SetPeer(pubsub.Peer{}, o.Headers)
	return nil
}

// trust marks the peer as authenticated. Its operations are accepted from now on, and it leaves the lobby.
func (r *route) trust() {
	r.authenticated = true
	r.Trust()
	r.ticket.Leave()
}

// handleInfo dispatches an INFO. The first identifies the peer. Later ones update it or announce other
// servers.
func (r *route) handleInfo(op *wire.Op) error {
	info, err := wire.ParseInfo(op.Arg)
	if err != nil {
		return err
	}
	switch {
	case r.attempt == nil && !r.authenticated:
		return &transport.Ending{Reason: transport.ReasonAuthFailure, Text: wire.TextAuthorization}
	case info.RouteAccReqID != "":
		if r.mesh.options().Cluster.PoolSize > 0 {
			r.acknowledge(info)
		}
		return nil
	case info.Gateway != "":
		return nil
	case r.peer() == nil:
		return r.handleFirstInfo(info)
	case r.awaitsInfo:
		return r.handleSecondInfo(info)
	case !r.authenticated:
		return nil
	case info.ID == r.peer().ID:
		return r.update(info)
	default:
		r.mesh.handleAnnouncement(info)
		return nil
	}
}

// checkClusterPort returns an error if info does not come from a cluster port. All other ports send a client
// ID.
func checkClusterPort(info *wire.ServerInfo) error {
	switch {
	case info.ClientID == 0:
		return nil
	case info.IP != "":
		return errors.New("it is a port for leaf nodes, use the cluster port of that server, usually 6222")
	case info.Cluster == "":
		return errors.New("it is a port for clients, and that server has no cluster port: start it with --cluster nats://:6222, and join it there")
	}
	return errors.New("it is a port for clients, use the cluster port of that server, usually 6222")
}

// handleFirstInfo identifies the peer and negotiates the cluster name and compression.
func (r *route) handleFirstInfo(info *wire.ServerInfo) error {
	m := r.mesh
	if err := checkClusterPort(info); err != nil && r.attempt != nil {
		return &transport.Ending{Reason: transport.ReasonWrongPort, Err: err}
	}
	switch {
	case info.ID == "":
		return &transport.Ending{Reason: transport.ReasonProtocol, Err: errors.New("INFO has no server_id")}
	case info.ID == m.id:
		return &transport.Ending{Reason: transport.ReasonSelfRoute}
	case r.proof.dialerID != "" && r.proof.dialerID != info.ID:
		return refusedLogin(errors.New("its proof is for another server ID"), 0)
	case info.Name == m.name && !hasStartTime(info):
		return r.duplicateName(info)
	}
	r.isShoal = isShoal(info)
	r.remote.Store(info)
	r.SetPeer(pubsub.Peer{Label: displayName(info), Name: ownName(info), Proto: info.Proto}, info.Headers)
	name, fixed, err := r.commonName(info)
	if err != nil && r.attempt != nil {
		// The peer will refuse this CONNECT, so both sides log the reason.
		return r.sendConnect(info, name, fixed)
	}
	if err != nil {
		return err
	}
	mode, err := negotiateCompression(m.options().Cluster.Compression, info.Compression)
	if err != nil {
		return refusal(err.Error())
	}
	r.compression = mode
	if r.attempt != nil {
		if !r.attempt.pooled && m.targets.identify(r.attempt.entry, info.ID) {
			if old := m.routes.inSlot(info.ID, soleSlot); old != nil {
				old.probe(probeTimeout)
			}
			return &transport.Ending{Reason: transport.ReasonDuplicateRoute}
		}
		if err := r.sendConnect(info, name, fixed); err != nil {
			return err
		}
		own := m.routeInfo(r)
		own.Cluster, own.ClusterDynamic, own.Shoal.ClusterConfigured = name, !fixed, fixed
		r.SendLine(own.Append(nil))
	}
	if wantsCompression(mode) {
		// The following bytes are compressed, so the reader must first consume this operation.
		r.AfterOperation(r.startCompression)
		return nil
	}
	switch {
	case r.proof.expected != nil:
		r.awaitsInfo = true
		return nil
	case r.proof.response != "":
		r.sendSecondInfo()
	}
	return r.finishHandshake()
}

// sendConnect sends CONNECT with credentials and the negotiated cluster name.
func (r *route) sendConnect(info *wire.ServerInfo, name string, fixed bool) error {
	o := r.mesh.routeConnect()
	o.Cluster, o.ClusterDynamic = name, !fixed
	l := &login{mesh: r.mesh, attempt: r.attempt, addr: r.RemoteAddr(), tls: r.TLS()}
	if err := l.credentials(o, info); err != nil {
		return err
	}
	r.proof.expected = l.expected
	r.SendLine(o.Append(nil))
	return nil
}

// sendSecondInfo sends the INFO that replaces the first one and carries the listener's proof.
func (r *route) sendSecondInfo() {
	info := r.mesh.routeInfo(r)
	info.Shoal.Proof, r.proof.response = r.proof.response, ""
	r.SendLine(info.Append(nil))
}

// startCompression switches the connection to compression. The compressed data begins with a second INFO. The
// dialer waits for the listener's, because nats-server can switch only between two reads and must not get
// plain and compressed bytes together.
func (r *route) startCompression() error {
	if err := r.Compress(encoderOptions(r.compression, time.Since(r.Start))); err != nil {
		return err
	}
	r.awaitsInfo = true
	if r.attempt == nil {
		r.sendSecondInfo()
	}
	return nil
}

// handleSecondInfo handles the INFO that starts compression or carries the proof.
func (r *route) handleSecondInfo(info *wire.ServerInfo) error {
	if info.ID != r.peer().ID || isShoal(info) != r.isShoal {
		return &transport.Ending{Reason: transport.ReasonProtocol, Err: errors.New("the second INFO is from a different server")}
	}
	if err := r.verify(info); err != nil {
		return err
	}
	r.awaitsInfo = false
	r.remote.Store(info)
	if err := r.joinCluster(); err != nil {
		return err
	}
	if r.attempt != nil && wantsCompression(r.compression) {
		r.SendLine(r.mesh.routeInfo(r).Append(nil))
	}
	return r.finishHandshake()
}

// finishHandshake runs when both sides are identified and authenticated. The arbiter registers the route
// here.
func (r *route) finishHandshake() error {
	r.trust()
	peer := r.peer()
	if peer.Name == r.mesh.name {
		// The newer server stops, but only if the older one is a proven member of the cluster.
		if r.isOlder(peer) && r.isProvenMember(&r.mesh.options().Cluster) {
			r.mesh.fail(&DuplicateNameError{Name: r.mesh.name, Own: r.mesh.Addr().String(), Other: r.hostport()})
		} else if !r.isOlder(peer) {
			r.mesh.targets.markStopped(time.Now(), peer.ID)
		}
		return r.duplicateName(peer)
	}
	if err := r.joinCluster(); err != nil {
		return err
	}
	if err := r.assignSlot(); err != nil {
		return err
	}
	if _, fixed := r.mesh.cluster.get(); !fixed && !r.isShoal && r.attempt == nil && r.mesh.targets.isPending(r.peer().ID) {
		// Servers without a cluster name drop their routes to agree on one. A nats-server then announces this
		// server to the others only if it is dialed, not if it dials.
		return &transport.Ending{Reason: transport.ReasonDuplicateRoute}
	}
	if r.isShoal && r.mesh.id < r.peer().ID { // this server is the arbiter
		if err := r.register(); err != nil {
			return err
		}
	}
	r.SendPing()
	return nil
}

// register makes the connection a route to its peer.
func (r *route) register() *transport.Ending {
	m := r.mesh
	if m.targets.hasStopped(r.peer().ID) {
		// The peer said goodbye on another connection, and will close this one.
		return &transport.Ending{Reason: transport.ReasonClientClosed}
	}
	first, old := m.routes.register(r)
	if old != nil {
		// The old route may be dead. If the probe closes it, the next attempt succeeds.
		old.probe(probeTimeout)
		return &transport.Ending{Reason: transport.ReasonDuplicateRoute}
	}
	r.registered.Store(true)
	m.engine.Alarms.Cancel(&r.handshake)
	m.engine.Alarms.Set(&r.ping, time.Now().Add(m.options().FirstPing+rand.N(m.options().FirstPing/5)))
	r.Log(slog.LevelDebug, "Route registered")
	if r.attempt != nil && r.attempt.pooled {
		m.routes.poolDialed(r.peer().ID, r.attempt.poolIndex, true)
	}
	if first {
		m.announcePeer(r)
	}
	r.Join()
	for ; r.pendingPongs > 0; r.pendingPongs-- {
		r.SendLine(pongLine)
	}
	return nil
}
