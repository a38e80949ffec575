package node

import (
	"fmt"
	"net"

	"shoal/membership"
	"shoal/node/mesh"
)

// meshOptions returns the part of o that the mesh needs.
func (n *Node) meshOptions(o *Options) mesh.Options {
	return mesh.Options{
		Cluster:            o.Cluster,
		ID:                 n.id,
		ServerName:         o.ServerName,
		Start:              n.start,
		Version:            Version,
		ProtocolVersion:    ProtocolVersion,
		Settings:           n.settings(),
		JetStream:          o.JetStream.Enabled,
		SystemAccount:      o.SystemAccount,
		MaxPayload:         o.MaxPayload,
		MaxPingsOut:        o.MaxPingsOut,
		AuthTimeout:        o.AuthTimeout,
		MaxUnauthenticated: o.reservedFiles(),
		FirstPing:          n.tuning.firstRoutePing,
		IdlePing:           n.tuning.idleRoutePing,
		Logger:             o.Logger,
	}
}

// meshHost implements [mesh.Host].
type meshHost struct{ *Node }

func (h meshHost) ClientURLs() (tcp, webSocket []string) { return h.clients.OwnURLs() }

func (h meshHost) Status() (draining, lameDuck, tracing bool) {
	return h.Draining(), h.state.isLameDuck(), h.system != nil
}

func (h meshHost) PeersChanged() {
	h.clients.PeersChanged()
	h.streams.notePeers()
}

func (h meshHost) FreeFile() {
	h.clients.FreeFiles()
}

func (h meshHost) StateSaved(err error) {
	if err != nil {
		h.Warn(WarnStateDir, fmt.Sprintf("Cannot write to state_dir, so this server may not find the others again after a power cut: %v", err))
	} else {
		h.EndWarning(WarnStateDir, "The state_dir can be written again")
	}
}

func (h meshHost) Fail(err error) { h.fail(err) }

// Mesh returns the node's mesh, for requests and streams between servers. The node starts, reloads and closes it.
func (n *Node) Mesh() *mesh.Mesh { return n.mesh }

// Members returns the members that gossip knows, or nil without gossip.
func (n *Node) Members() []membership.Member {
	if c := n.Membership(); c != nil {
		return c.Members()
	}
	return nil
}

// Membership returns the node's gossip, or nil if it does not gossip.
func (n *Node) Membership() *membership.Cluster { return n.mesh.Membership() }

// ClusterAddr returns the address of the cluster port, or nil if there is none.
func (n *Node) ClusterAddr() net.Addr { return n.mesh.Addr() }

// Routes describes the registered routes, the oldest first.
func (n *Node) Routes() []RouteInfo { return n.mesh.Routes(false) }

// RoutesWithInterest is like [Node.Routes], but includes the interest of each peer.
func (n *Node) RoutesWithInterest() []RouteInfo { return n.mesh.Routes(true) }

// Peers describes the addresses that the node wants a route to.
func (n *Node) Peers() []PeerInfo { return n.mesh.Targets() }

// Unreached returns the configured servers that have no route and are unknown to gossip.
func (n *Node) Unreached() []Unreached { return n.mesh.Unreached() }

// Degraded returns the pairs of live members that have had no route for more than five seconds.
func (n *Node) Degraded() []Pair { return n.mesh.Degraded() }

// Drift returns the sections of settings in which live members differ.
func (n *Node) Drift() []Drift { return n.mesh.Drift() }

// Alone returns why the node reaches none of its configured peers, or "" if it is not alone.
func (n *Node) Alone() string { return n.mesh.Alone() }

// Synchronized reports whether every known peer was dialed, and all connected peers have sent their interest.
func (n *Node) Synchronized() bool { return n.mesh.Synchronized() }

// Ready reports whether the node has been synchronized at least once.
func (n *Node) Ready() bool { return n.mesh.Ready() }

// GossipKeyOfPassword reports whether the gossip key is derived from the cluster password.
func (n *Node) GossipKeyOfPassword() bool { return n.mesh.GossipKeyOfPassword() }

// ClusterName returns the current name of the node's cluster. Without a configured name, the node may adopt a
// peer's.
func (n *Node) ClusterName() string {
	name, _ := n.mesh.ClusterName()
	return name
}

// ConfiguredClusterName returns the cluster's name if any server has it configured, and "" if it is
// generated.
func (n *Node) ConfiguredClusterName() string {
	if name, fixed := n.mesh.ClusterName(); fixed {
		return name
	}
	return ""
}
