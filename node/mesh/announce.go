package mesh

import (
	"net"
	"strconv"
	"time"

	"shoal/membership"
	"shoal/wire"
)

// The values of gossip_mode in INFO, which controls how far the announcement of a server is forwarded over
// routes.
const (
	gossipDefault = 0
	gossipStop    = 1  // the receiver does not forward it
	gossipForce   = 2  // the receiver forwards it even for a discovered server
	gossipKeep    = -1 // internal: a target keeps its mode
)

// announcePeer introduces a newly connected peer and the other peers to each other.
func (m *Mesh) announcePeer(r *route) {
	m.targets.markConnected(r.peer().ID)
	m.peerLog.wake()
	line := r.announcement().Append(nil)
	// A discovered peer is not announced again, because the server that announced it has informed the others
	// too.
	announce := r.peer().GossipMode != gossipStop && (r.attempt == nil || r.attempt.configured || r.attempt.mode == gossipForce)
	gossips := m.members.isLive(r.peer())
	for _, other := range m.routes.perPeer() {
		if other.peer().ID == r.peer().ID {
			continue // another connection to the same server
		}
		if gossips && m.members.isLive(other.peer()) {
			continue // gossip introduces them, which saves one announcement per route
		}
		if announce {
			other.SendLine(line)
		}
		if r.isShoal {
			// nats-server lets the others dial a new server. A shoal node gets their addresses, so that it
			// can wait for their interest before it serves clients.
			r.SendLine(other.announcement().Append(nil))
		}
	}
	m.rememberPeer(r)
}

// rememberPeer passes the addresses of a connected peer to gossip, the dialer and the host.
func (m *Mesh) rememberPeer(r *route) {
	addr := r.hostport()
	if c := m.members.cluster.Load(); c != nil && r.isShoal && r.peer().Shoal.Gossip == membership.Version && m.members.mayGossipWith(addr) {
		// Servers that met over routes also gossip.
		c.Hint(addr)
	}
	m.targets.addHeard(time.Now(), r.peer().ID, addr, gossipKeep, needsPassword(r.peer()))
	m.host.PeersChanged()
}

// announcement returns the INFO that describes the peer to other servers.
func (r *route) announcement() *wire.ServerInfo {
	info := withoutProof(r.peer())
	info.IP = r.url()
	info.GossipMode = gossipStop
	// These fields describe the connection, not the server.
	info.RouteAccount, info.RoutePoolIdx = "", 0
	return &info
}

// needsPassword reports whether a server requires the password itself rather than a proof.
func needsPassword(info *wire.ServerInfo) bool { return info.AuthRequired && !isShoal(info) }

// handleAnnouncement adds a server that a peer has announced to the targets.
func (m *Mesh) handleAnnouncement(info *wire.ServerInfo) {
	if info.ID == "" || info.ID == m.id || info.LameDuck || m.routes.has(info.ID) {
		return
	}
	host, port := routeAddressOf(info, info.Host)
	addr := net.JoinHostPort(host, strconv.Itoa(port))
	m.log.Debug("Discovered a server", "name", displayName(info), "addr", addr)
	m.targets.addHeard(time.Now(), info.ID, addr, info.GossipMode, needsPassword(info))
}
