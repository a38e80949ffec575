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
// Whoever accepts sends INFO at once. Whoever dials waits for it, so as to know the name of the
// cluster, and answers with CONNECT and INFO. Then both have introduced themselves, but when two
// servers dial each other at the same moment, only one of the two connections may become a route.
// One of the servers is the judge of that: nats-server always, and between shoal nodes the one with
// the lower ID. The judge registers the first connection that it knows the other side of, and closes
// any other. The other side sends PING behind its INFO, and learns from the PONG that it was
// accepted. Whoever registers writes all its interest before it sends another PONG, so each side
// knows at its first PONG also that it has seen all the interest of the other.
//
// How they prove to each other that they belong to the cluster is told in challenge.go.

// connect carries out CONNECT of a peer that has dialled.
func (r *route) connect(op *wire.Op) error {
	if r.attempt != nil || r.admitted {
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
	// A shoal node has read the name in our INFO, and says here under which name it joins.
	if err := r.meet(o.Cluster, !o.ClusterDynamic, o.Shoal > 0); err != nil {
		return err
	}
	r.trust()
	r.SetPeer(pubsub.Peer{}, o.Headers)
	return nil
}

// trust notes that the other side may be a peer. From here on it is taken at its word, and has a place for good.
func (r *route) trust() {
	r.admitted = true
	r.Trust()
	r.newcomer.Leave()
}

// info carries out INFO: the first one introduces the other side, later ones are news of it or of
// others.
func (r *route) info(op *wire.Op) error {
	info, err := wire.ParseInfo(op.Arg)
	if err != nil {
		return err
	}
	switch {
	case r.attempt == nil && !r.admitted:
		return &transport.Ending{Reason: transport.ReasonAuthFailure, Text: wire.TextAuthorization}
	case info.RouteAccReqID != "":
		if r.mesh.options().Cluster.PoolSize > 0 {
			r.acknowledge(info)
		}
		return nil
	case info.Gateway != "":
		return nil
	case r.peer() == nil:
		return r.introduce(info)
	case r.awaitsInfo:
		return r.introduceAgain(info)
	case !r.admitted:
		return nil
	case info.ID == r.peer().ID:
		return r.update(info)
	default:
		r.mesh.hear(info)
		return nil
	}
}

// checkClusterPort returns an error if the server that sends info does so at another port than that for servers: only there
// it does not number the connection.
func checkClusterPort(info *wire.ServerInfo) error {
	switch {
	case info.ClientID == 0:
		return nil
	case info.IP != "":
		return errors.New("it is a port for leaf nodes, take the cluster port of that server, usually 6222")
	case info.Cluster == "":
		return errors.New("it is a port for clients, and that server has no cluster port: start it with --cluster nats://:6222, and join it there")
	}
	return errors.New("it is a port for clients, take the cluster port of that server, usually 6222")
}

// introduce notes who is at the other side.
func (r *route) introduce(info *wire.ServerInfo) error {
	n := r.mesh
	if err := checkClusterPort(info); err != nil && r.attempt != nil {
		return &transport.Ending{Reason: transport.ReasonWrongPort, Err: err}
	}
	switch {
	case info.ID == "":
		return &transport.Ending{Reason: transport.ReasonProtocol, Err: errors.New("INFO has no server_id")}
	case info.ID == n.id:
		return &transport.Ending{Reason: transport.ReasonSelfRoute}
	case r.proof.dialler != "" && r.proof.dialler != info.ID:
		return refusedLogin(errors.New("it has proved itself under another ID"), 0)
	case info.Name == n.name && !tellsAge(info):
		return r.duplicateName(info)
	}
	r.isShoal = isShoal(info)
	r.remote.Store(info)
	r.SetPeer(pubsub.Peer{Label: nameIn(info), Name: ownName(info), Proto: info.Proto}, info.Headers)
	name, fixed, err := r.commonName(info)
	if err != nil && r.attempt != nil {
		// It will refuse, so that both sides log why.
		return r.sendConnect(info, name, fixed)
	}
	if err != nil {
		return err
	}
	mode, err := negotiateCompression(n.options().Cluster.Compression, info.Compression)
	if err != nil {
		return refusal(err.Error())
	}
	r.compression = mode
	if r.attempt != nil {
		if !r.attempt.pooled && n.targets.identified(r.attempt.of, info.ID) {
			if old := n.routes.inSlot(info.ID, soleSlot); old != nil {
				old.probe(probeTime)
			}
			return &transport.Ending{Reason: transport.ReasonDuplicateRoute}
		}
		if err := r.sendConnect(info, name, fixed); err != nil {
			return err
		}
		own := n.routeInfo(r)
		own.Cluster, own.ClusterDynamic, own.Shoal.ClusterConfigured = name, !fixed, fixed
		r.SendLine(own.Append(nil))
	}
	if wantsCompression(mode) {
		// The rest of what was read is compressed, so the reader has to come back first.
		r.AfterOperation(r.switchOver)
		return nil
	}
	switch {
	case r.proof.expected != nil:
		r.awaitsInfo = true
		return nil
	case r.proof.answer != "":
		r.sendInfoAgain()
	}
	return r.acquainted()
}

// sendConnect introduces the node to a server that it has dialled, under the name that the cluster will have.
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

// sendInfoAgain sends what replaces the first INFO, with the proof that the node owes the other side.
func (r *route) sendInfoAgain() {
	info := r.mesh.routeInfo(r)
	info.Shoal.Proof, r.proof.answer = r.proof.answer, ""
	r.SendLine(info.Append(nil))
}

// switchOver goes on when both sides have agreed to compress. A compressed stream begins with another
// INFO, which replaces the first. Whoever has dialled sends it only after that of the other side:
// nats-server can switch only between two reads, so it must not be sent anything compressed together
// with what is not.
func (r *route) switchOver() error {
	if err := r.Compress(encoderOptions(r.compression, time.Since(r.Start))); err != nil {
		return err
	}
	r.awaitsInfo = true
	if r.attempt == nil {
		r.sendInfoAgain()
	}
	return nil
}

// introduceAgain carries out the INFO at the start of a compressed stream, or with a proof.
func (r *route) introduceAgain(info *wire.ServerInfo) error {
	if info.ID != r.peer().ID || isShoal(info) != r.isShoal {
		return &transport.Ending{Reason: transport.ReasonProtocol, Err: errors.New("INFO is of another server than the first one")}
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
	return r.acquainted()
}

// acquainted goes on when both sides have introduced themselves and agreed on what is to follow.
func (r *route) acquainted() error {
	r.trust()
	peer := r.peer()
	if peer.Name == r.mesh.name {
		// The newer one ends, and only because of a server that has shown that it belongs to the cluster.
		if r.isOlder(peer) && r.belongs(&r.mesh.options().Cluster) {
			r.mesh.fail(&DuplicateNameError{Name: r.mesh.name, Own: r.mesh.Addr().String(), Other: r.hostport()})
		} else if !r.isOlder(peer) {
			r.mesh.targets.stops(time.Now(), peer.ID)
		}
		return r.duplicateName(peer)
	}
	if err := r.joinCluster(); err != nil {
		return err
	}
	if err := r.place(); err != nil {
		return err
	}
	if _, fixed := r.mesh.cluster.get(); !fixed && !r.isShoal && r.attempt == nil && r.mesh.targets.pending(r.peer().ID) {
		// Servers of a cluster without a name drop routes to agree on one. When a nats-server then
		// dials this node again, it tells nobody of it; when it is dialled, it does.
		return &transport.Ending{Reason: transport.ReasonDuplicateRoute}
	}
	if r.isShoal && r.mesh.id < r.peer().ID { // this node is the judge
		if err := r.register(); err != nil {
			return err
		}
	}
	r.SendLine(pingLine)
	return nil
}

// register makes the connection a route to its peer.
func (r *route) register() *transport.Ending {
	n := r.mesh
	if n.targets.stopped(r.peer().ID) {
		// It has said so on another connection, and is about to close this one.
		return &transport.Ending{Reason: transport.ReasonClientClosed}
	}
	first, old := n.routes.register(r)
	if old != nil {
		// It may be the one that died; if it does, the next attempt succeeds.
		old.probe(probeTime)
		return &transport.Ending{Reason: transport.ReasonDuplicateRoute}
	}
	r.registered.Store(true)
	n.engine.Alarms.Cancel(&r.handshake)
	n.engine.Alarms.Set(&r.ping, time.Now().Add(n.options().FirstPing+rand.N(n.options().FirstPing/5)))
	r.Log(slog.LevelDebug, "Route registered")
	if r.attempt != nil && r.attempt.pooled {
		n.routes.poolDialed(r.peer().ID, r.attempt.poolIndex, true)
	}
	if first {
		n.registered(r)
	}
	r.Join()
	for ; r.owed > 0; r.owed-- {
		r.SendLine(pongLine)
	}
	return nil
}
