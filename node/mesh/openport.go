package mesh

import (
	"fmt"
	"net"
)

// openPort says in one sentence what others can do at the cluster port at addr, empty if only this machine reaches it or a
// secret keeps them out.
func (n *Mesh) openPort(addr *net.TCPAddr) string {
	o, m := &n.options().Cluster, &n.members
	switch {
	case addr.IP.IsLoopback():
		return ""
	case !o.wantsPassword() && o.TLS == nil:
		text := fmt.Sprintf("Whoever reaches port %d can join the cluster, since it has no password: use --cluster_pass_file", addr.Port)
		if m.local {
			text += ". Until then gossip stays on this machine, and servers on others are found by routes alone"
		}
		return text
	case m.local:
		return "Gossip stays on this machine, since the cluster has neither a password nor a gossip key: servers on other " +
			"machines are found by routes alone. See --cluster_pass_file, --gossip_key or --insecure_gossip"
	case o.InsecureGossip && !o.NoGossip && !m.sealed:
		return "Gossip is not encrypted, as --insecure_gossip wants it: whoever reaches the cluster port can read and forge it"
	}
	return ""
}
