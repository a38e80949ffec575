package node

import "crypto/tls"

// ClusterName returns the name of the cluster that the node belongs to at this moment. A node without
// a configured name may take over another one when it meets peers.
func (n *Node) ClusterName() string {
	name, _ := n.mesh.ClusterName()
	return name
}

// GivenClusterName is [Node.ClusterName] if somebody has configured that, on this node or another one, and otherwise
// empty.
func (n *Node) GivenClusterName() string {
	if name, fixed := n.mesh.ClusterName(); fixed {
		return name
	}
	return ""
}

// Options returns what the node is configured with at this moment, defaults included. It has secrets,
// and nothing in it may be changed.
func (n *Node) Options() Options { return *n.options() }

// TLSConfig returns the settings of TLS that the next client gets, nil if there is no TLS.
func (n *Node) TLSConfig() *tls.Config {
	if t := n.options().TLS; t != nil {
		return t.Config()
	}
	return nil
}
