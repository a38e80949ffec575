package mesh

import (
	"fmt"
	"net"
)

// openPortWarning returns a warning about an unprotected cluster port, or "" if the port is on loopback or
// has a secret.
func (m *Mesh) openPortWarning(addr *net.TCPAddr) string {
	o, g := &m.options().Cluster, &m.members
	switch {
	case addr.IP.IsLoopback():
		return ""
	case !o.requiresPassword() && o.TLS == nil:
		text := fmt.Sprintf("Anyone who reaches port %d can join the cluster, since it has no password: use --cluster_pass_file", addr.Port)
		if g.local {
			text += ". Until then gossip stays on this machine, and servers on others are found by routes alone"
		}
		return text
	case g.local:
		return "Gossip stays on this machine, since the cluster has neither a password nor a gossip key: servers on other " +
			"machines are found by routes alone. See --cluster_pass_file, --gossip_key or --insecure_gossip"
	case o.InsecureGossip && !o.NoGossip && !g.encrypted:
		return "Gossip is not encrypted, because of --insecure_gossip: anyone who reaches the cluster port can read and forge it"
	}
	return ""
}
