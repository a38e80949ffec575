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
	// Shoal is true if the peer is a shoal node. Version is the NATS version that it announces.
	Shoal   bool
	Version string
	// Solicited is true if this server dialed, and Configured if the address comes from its configuration.
	Solicited, Configured bool
	// IP and Port are the address of the peer's cluster port.
	IP   string
	Port int
	// Boot is the peer's start time by its own clock. It is zero for a nats-server.
	Boot time.Time
	// Start is when the connection was opened, and LastActivity when the last operation arrived.
	Start, LastActivity time.Time
	// Silent is when the peer stopped responding or lost its route to this server. It is zero for a healthy
	// route.
	Silent time.Time
	// RTT is the last measured round trip time, or 0.
	RTT time.Duration
	// Pending is the number of bytes that wait to be written.
	Pending int
	// These count messages and their payload bytes.
	InMsgs, InBytes, OutMsgs, OutBytes uint64
	// Subscriptions is the number of entries of the peer's interest.
	Subscriptions int
	// Account is the account of a dedicated route, or empty.
	Account string
	// Compression is the agreed mode.
	Compression string
	// Synchronized is true once the peer's initial interest has arrived.
	Synchronized bool
	// Import and Export are the permissions that the peer has announced. nil means unrestricted.
	Import, Export *wire.SubjectPermission
	// Subscribed is the peer's interest, if requested.
	Subscribed []pubsub.Subscription
}

// Routes describes the registered routes, the oldest first. withInterest fills in [RouteInfo.Subscribed].
func (m *Mesh) Routes(withInterest bool) []RouteInfo {
	list := m.routes.registered()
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
	s, peer := r.State(), r.peer()
	ip, port := r.address()
	info := RouteInfo{
		ID:            s.ID,
		RemoteID:      peer.ID,
		RemoteName:    displayName(peer),
		Shoal:         isShoal(peer),
		Version:       peer.Version,
		Solicited:     r.attempt != nil,
		Configured:    r.attempt != nil && r.attempt.configured,
		IP:            ip,
		Port:          port,
		Start:         s.Start,
		Silent:        earlier(r.mesh.peerLog.silentSince(peer.ID), r.mesh.members.missing.degradedSince(peer.ID, r.mesh.id)),
		RTT:           s.RTT,
		Pending:       s.Pending,
		InMsgs:        s.InMsgs,
		InBytes:       s.InBytes,
		OutMsgs:       s.OutMsgs,
		OutBytes:      s.OutBytes,
		Subscriptions: s.NumSubscriptions,
		Account:       r.Scope().Account,
		Compression:   r.compression,
		Import:        peer.Import,
		Export:        peer.Export,
		Synchronized:  r.synced.Load(),
		LastActivity:  time.Unix(0, s.LastActive),
	}
	if hasStartTime(peer) {
		info.Boot = time.UnixMilli(peer.Shoal.Started)
	}
	return info
}

// PeerInfo describes an address that the mesh wants a route to.
type PeerInfo struct {
	// Addr is the host:port of the cluster port.
	Addr string
	// ID is the server that last answered or was announced there, or empty.
	ID string
	// Configured is false if the address was discovered.
	Configured bool
	// State is waiting (for the next attempt), dialing, connected, or self.
	State string
	// Attempts is the number of attempts that have failed since the last success.
	Attempts int
}

// Targets describes the addresses that the mesh wants a route to, sorted by address.
func (m *Mesh) Targets() []PeerInfo {
	var infos []PeerInfo
	for _, t := range m.targets.all() {
		infos = append(infos, PeerInfo{t.addr, t.id, t.configured, string(t.state), t.failures})
	}
	return infos
}

// Unreached is a configured server without a route.
type Unreached struct {
	// Name is its last known name, or else Addr.
	Name, Addr string
	// Since is when the route was lost, or zero if unknown.
	Since time.Time
}

// Unreached returns the configured servers without a route, except those that gossip knows or that have said
// goodbye.
func (m *Mesh) Unreached() []Unreached {
	var list []Unreached
	members := m.members.list()
	for _, t := range m.targets.all() {
		pending := t.state == targetWaiting || t.state == targetDialing
		name := m.peerLog.nameOf(t.id)
		if !t.configured || t.resolved || !pending || t.failures == 0 && name == "" || t.notChosen || m.targets.hasStopped(t.id) {
			continue
		}
		if !slices.ContainsFunc(members, func(member membership.Member) bool { return member.ID == t.id || member.Route == t.addr }) {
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
	// IsShoal is false for a nats-server. JetStream is true if the server was started with streams.
	IsShoal, JetStream bool
}

// Peers describes the connected servers, the oldest connection first.
func (m *Mesh) Peers() []Peer {
	var peers []Peer
	for _, r := range m.routes.perPeer() {
		p := r.peer()
		peers = append(peers, Peer{p.ID, displayName(p), len(m.routes.to(p.ID)), r.isDraining(), p.ConnectURLs, p.WSConnectURLs, isShoal(p), p.JetStream})
	}
	return peers
}

// ClusterName returns the current name of the cluster, and whether any server has it configured.
func (m *Mesh) ClusterName() (name string, configured bool) { return m.cluster.get() }
