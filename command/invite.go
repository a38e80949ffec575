package command

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/urfave/cli/v2"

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
func (a *admin) invite(context.Context, *http.Request) (any, error) {
	s := a.settings()
	c := &s.Node.Cluster
	switch {
	case a.node.ClusterAddr() == nil:
		return nil, errors.New("this server has no cluster port: restart it with --cluster_pass_file FILE, which makes a password as well")
	case c.Password == "" && c.User != "":
		return nil, errors.New("this cluster knows its servers by their certificates: give the next one its own, and the same configuration file")
	case c.Password == "":
		return nil, errors.New("this cluster has no password: restart all its servers with --cluster_pass_file FILE, whose content is the same")
	case auth.IsHash(c.Password):
		return nil, errors.New("this server knows only a hash of the cluster's password: ask one that has it in clear text")
	case !utf8.ValidString(c.User + c.Password + c.Name):
		return nil, errors.New("the user, password or name of this cluster is not UTF-8: give the next server the same configuration file")
	}
	addrs := a.clusterAddrs()
	i := invitation{Addrs: addrs, User: c.User, Password: c.Password, Keys: a.gossipKeys(), Cluster: c.Name, NoGossip: c.NoGossip}
	return inviteResponse{i.token(), !slices.ContainsFunc(addrs, isRemote), s.ClusterTLS != nil}, nil
}

// clusterAddrs returns the route addresses of this server and a few other members.
func (a *admin) clusterAddrs() []string {
	members := a.Clusterz().Members
	if a.node.Membership() == nil {
		var list memberList
		list.addRouted(a.node)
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
		case m.Self && a.settings().Node.Cluster.Advertise != "":
			add(withPort(a.settings().Node.Cluster.Advertise, port))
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

// inviteCommand is `shoal invite`.
func inviteCommand(std streams) *cli.Command {
	a := newAdminClient(std)
	var tokenOnly bool
	return &cli.Command{
		Name:  "invite",
		Usage: "print the command with which another server joins the cluster",
		Description: "The command has a token with addresses of the cluster, its password, and its keys of gossip if it has some. " +
			"Whoever has it can join, so keep it as secret as the password. It works until the password is changed.",
		Flags: a.flags(&cli.BoolFlag{Name: "token", Usage: "print the token alone, for " + inviteVariable + " or a file", Destination: &tokenOnly}),
		Action: func(c *cli.Context) error {
			if err := exactArgs(c, 0); err != nil {
				return err
			}
			var got inviteResponse
			if err := a.call(c.Context, http.MethodPost, "/invite", nil, &got); err != nil {
				return err
			}
			return a.showInvitation(&got, tokenOnly)
		},
	}
}

// showInvitation prints the command to standard output and any advice to standard error.
func (a *adminClient) showInvitation(got *inviteResponse, tokenOnly bool) error {
	text := got.Token
	if !tokenOnly {
		text = inviteVariable + "=" + got.Token + " shoal"
	}
	if _, err := fmt.Fprintln(a.out, text); err != nil {
		return err
	}
	var notes []string
	if isTerminal(a.out) {
		notes = append(notes, "Run this on the next machine. Whoever has it can join the cluster and read every message, so keep it secret.",
			"A second server on the same machine needs other ports: add -p 4333 --cluster nats://:6333")
	}
	if got.Local {
		notes = append(notes, "Only this machine reaches the cluster port. Restart the server with --cluster nats://0.0.0.0:6222, "+
			"or with --cluster_advertise, to invite others.")
	}
	if got.TLS {
		notes = append(notes, "The servers of this cluster talk over TLS: the next one also needs a configuration file with "+
			"cluster { tls { ... } }, a certificate and its key, and the ca_file.")
	}
	if len(notes) > 0 {
		fmt.Fprintln(a.err, "\n"+strings.Join(notes, "\n"))
	}
	return nil
}
