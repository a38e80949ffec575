package mesh

import (
	"cmp"
	"slices"
	"time"

	"shoal/membership"
	"shoal/node/pubsub"
	"shoal/wire"
)

// RouteInfo describes a route at one moment.
type RouteInfo struct {
	// ID is the number of the connection.
	ID uint64
	// RemoteID and RemoteName are the ID and the name of the peer.
	RemoteID, RemoteName string
	// Shoal says that the peer is a shoal node, and Version is that of NATS that it speaks.
	Shoal   bool
	Version string
	// Solicited says that this node has dialled, Configured that it was told to.
	Solicited, Configured bool
	// IP and Port are the address of the other side.
	IP   string
	Port int
	// Boot is when the peer was started, by its own clock, which a nats-server does not tell.
	Boot time.Time
	// Start is when the connection was made, LastActivity when something came last.
	Start, LastActivity time.Time
	// Silent is since when the peer has not answered, or has had no route to this node itself, zero if all is well.
	Silent time.Time
	// RTT is the last round trip that was measured, 0 if there is none yet.
	RTT time.Duration
	// Pending is the number of bytes that wait to be written.
	Pending int
	// InMsgs to OutBytes are messages and their bytes of payload.
	InMsgs, InBytes, OutMsgs, OutBytes uint64
	// Subscriptions is the number of entries of the peer's interest.
	Subscriptions int
	// Account is the only account that the connection is for, empty if it is for several.
	Account string
	// Compression is the mode of compression.
	Compression string
	// Synchronized says that the peer's interest at registration has been received.
	Synchronized bool
	// Import and Export are the permissions that the peer has told, nil for what it does not restrict.
	Import, Export *wire.SubjectPermission
	// Subscribed is the peer's interest, if it was asked for.
	Subscribed []pubsub.Subscription
}

// Routes describes the registered routes, the oldest first. withInterest fills in [RouteInfo.Subscribed].
func (n *Mesh) Routes(withInterest bool) []RouteInfo {
	list := n.routes.registered()
	infos := make([]RouteInfo, len(list))
	for i, r := range list {
		infos[i] = r.describe()
		if withInterest {
			infos[i].Subscribed = r.Subscriptions()
		}
	}
	return infos
}

func (r *route) describe() RouteInfo {
	s := r.state(pubsub.RouteState{SessionState: r.State(), Scope: r.Scope()})
	peer := &s.Info
	ip, port := r.address()
	info := RouteInfo{
		ID:            s.ID,
		RemoteID:      peer.ID,
		RemoteName:    nameIn(peer),
		Shoal:         isShoal(peer),
		Version:       peer.Version,
		Solicited:     s.Dialed != "",
		Configured:    s.Configured,
		IP:            ip,
		Port:          port,
		Start:         s.Start,
		Silent:        earlier(r.mesh.peerLog.silentSince(peer.ID), r.mesh.members.missing.from(peer.ID, r.mesh.id)),
		RTT:           s.RTT,
		Pending:       s.Pending,
		InMsgs:        s.InMsgs,
		InBytes:       s.InBytes,
		OutMsgs:       s.OutMsgs,
		OutBytes:      s.OutBytes,
		Subscriptions: s.NumSubscriptions,
		Account:       s.Scope.Account,
		Compression:   s.Compression,
		Import:        peer.Import,
		Export:        peer.Export,
		Synchronized:  s.Synchronized,
		LastActivity:  time.Unix(0, s.LastActive),
	}
	if tellsAge(peer) {
		info.Boot = time.UnixMilli(peer.Shoal.Started)
	}
	return info
}

// PeerInfo describes a server that the node wants a route to.
type PeerInfo struct {
	// Addr is its host:port for routes.
	Addr string
	// ID is that of the server that answered there last, or is said to be there; empty if unknown.
	ID string
	// Configured says that the node was told of it, rather than having heard of it.
	Configured bool
	// State is waiting (for the next attempt), dialing, connected, or self.
	State string
	// Attempts is the number of attempts that have failed since the last success.
	Attempts int
}

// Targets describes the servers that the node wants a route to, by address.
func (n *Mesh) Targets() []PeerInfo {
	var infos []PeerInfo
	for _, t := range n.targets.all() {
		infos = append(infos, PeerInfo{t.addr, t.id, t.configured, string(t.state), t.attempts})
	}
	return infos
}

// Unreached is a server in routes to which there is no route.
type Unreached struct {
	// Name is how it was called when there was one, and otherwise Addr.
	Name, Addr string
	// Since is when the route was lost, zero if that is not known.
	Since time.Time
}

// Unreached returns the servers in routes to which there is no route, except members, of which gossip knows more, and those
// that have said that they stop.
func (n *Mesh) Unreached() []Unreached {
	var list []Unreached
	members := n.members.list()
	for _, t := range n.targets.all() {
		looks := t.state == targetWaiting || t.state == targetDialing
		name := n.peerLog.nameOf(t.id)
		if !t.configured || t.found || !looks || t.attempts == 0 && name == "" || t.passedOver || n.targets.stopped(t.id) {
			continue
		}
		if !slices.ContainsFunc(members, func(m membership.Member) bool { return m.ID == t.id || m.Route == t.addr }) {
			list = append(list, Unreached{cmp.Or(name, t.addr), t.addr, t.lost})
		}
	}
	return list
}

// Peer describes a server to which there is a route.
type Peer struct {
	ID, Name string
	// Routes is the number of connections to it.
	Routes int
	// Draining is true if the server drains or leaves, and so takes no clients.
	Draining bool
	// ClientURLs and WebSocketURLs are the addresses of its ports for clients. They must not be modified.
	ClientURLs, WebSocketURLs []string
}

// Peers describes the connected servers, the oldest connection first.
func (n *Mesh) Peers() []Peer {
	var peers []Peer
	for _, r := range n.routes.list() {
		p := r.peer()
		peers = append(peers, Peer{p.ID, nameIn(p), len(n.routes.to(p.ID)), r.sendsAway(), p.ConnectURLs, p.WSConnectURLs})
	}
	return peers
}

// ClusterName returns the current name of the cluster, and whether any server has it configured.
func (n *Mesh) ClusterName() (name string, configured bool) { return n.cluster.get() }
