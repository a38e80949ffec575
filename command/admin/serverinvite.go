package admin

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"shoal/command/secrets"
	"shoal/node"
	"shoal/node/auth"
	"shoal/node/monitor"
)

// maxInvitedAddrs limits the addresses in an invitation. One running server is enough to join.
const maxInvitedAddrs = 4

// inviteResponse is the response to /invite.
type inviteResponse struct {
	Token string `json:"token"`
	Local bool   `json:"local"` // all addresses in the token are loopback addresses
	TLS   bool   `json:"tls"`   // the new server also needs a certificate
}

// invite returns an invitation to the cluster.
func (s *Server) invite(context.Context, *http.Request) (any, error) {
	c := s.ClusterOptions()
	switch {
	case s.Node.ClusterAddr() == nil:
		return nil, errors.New("this server has no cluster port: restart it with --cluster_pass_file FILE, which also creates a password")
	case c.Password == "" && c.User != "":
		return nil, errors.New("this cluster authenticates servers by certificate: give the new server a certificate and the same configuration file")
	case c.Password == "":
		return nil, errors.New("this cluster has no password: restart all its servers with --cluster_pass_file FILE, using the same password")
	case auth.IsHash(c.Password):
		return nil, errors.New("this server knows only a hash of the cluster's password: run shoal invite on a server that has the plain password")
	case !utf8.ValidString(c.User + c.Password + c.Name):
		return nil, errors.New("the user, password or name of this cluster is not UTF-8: give the next server the same configuration file")
	}
	addrs := s.clusterAddrs()
	i := secrets.Invitation{Addrs: addrs, User: c.User, Password: c.Password, Keys: s.GossipKeys(), Cluster: c.Name, NoGossip: c.NoGossip}
	return inviteResponse{i.Token(), !slices.ContainsFunc(addrs, isRemote), c.TLS != nil}, nil
}

// clusterAddrs returns the route addresses of this server and a few other members.
func (s *Server) clusterAddrs() []string {
	members := s.Clusterz().Members
	if s.Node.Membership() == nil {
		var list memberList
		list.addRouted(s.Node)
		for _, row := range list.Members {
			members = append(members, row.Member)
		}
	}
	var addrs []string
	add := func(addr string) {
		if len(addrs) < maxInvitedAddrs && !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	// List this server first, with its advertised address.
	if i := slices.IndexFunc(members, func(m monitor.Member) bool { return m.Self }); i > 0 {
		members[0], members[i] = members[i], members[0]
	}
	for _, m := range members {
		host, port, err := net.SplitHostPort(m.Route)
		switch {
		case err != nil || m.Liveness != "alive":
		case m.Self && s.ClusterOptions().Advertise != "":
			add(withPort(s.ClusterOptions().Advertise, port))
		case m.Self && net.ParseIP(host).IsUnspecified(): // without gossip
			add(net.JoinHostPort(node.ReachableHosts(host)[0], port))
		default:
			add(m.Route)
		}
	}
	return addrs
}

// withPort adds port to addr if addr has none.
func withPort(addr, port string) string {
	if _, _, err := net.SplitHostPort(addr); err == nil {
		return addr
	}
	return net.JoinHostPort(strings.Trim(addr, "[]"), port)
}

// isRemote reports whether other machines may reach an address.
func isRemote(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	ip := net.ParseIP(host)
	return host != "localhost" && (ip == nil || !ip.IsLoopback())
}
