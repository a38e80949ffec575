package command

import (
	"errors"
	"fmt"
	"math"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"shoal/command/cmdline"
	"shoal/command/secrets"
	"shoal/node"
	"shoal/node/auth"
	"shoal/node/config"
	"shoal/node/config/errtext"
)

// clusterFlags returns the server's cluster flags.
func clusterFlags(s *settings) []cli.Flag {
	o, c := &s.Node, &s.Node.Cluster
	return []cli.Flag{
		&cli.GenericFlag{Category: categoryCluster, Name: "cluster", Aliases: []string{"cluster_listen"},
			Usage: "listen for other servers on this `URL`, as in nats://user:password@host:6222; they must present the user and " +
				"password; port -1 picks a free port",
			Value: clusterValue{c}},
		&cli.StringFlag{Category: categoryCluster, Name: "cluster_pass_file",
			Usage: "`FILE` with the password that all servers share; it is created if missing, and shoal invite passes the " +
				"password on",
			Value: s.ClusterPassFile, Destination: &s.ClusterPassFile},
		&cli.StringFlag{Category: categoryCluster, Name: "invite",
			Usage: "join a cluster with a `TOKEN` from shoal invite; also accepts a file name, or - for " +
				"standard input [$" + secrets.InviteVariable + "]",
			Destination: &s.invite},
		&cli.GenericFlag{Category: categoryCluster, Name: "routes",
			Usage: "connect to these cluster `URLS`, separated by commas; one running server is enough",
			Value: routesValue{&c.Routes, new(bool)}},
		&cli.StringFlag{Category: categoryCluster, Name: "cluster_name",
			Usage: "`NAME` of the cluster", DefaultText: "adopted from other servers", Value: c.Name, Destination: &c.Name},
		&cli.StringFlag{Category: categoryCluster, Name: "cluster_advertise",
			Usage: "advertise this `HOST:PORT` to other servers", Value: c.Advertise, Destination: &c.Advertise},
		&cli.BoolFlag{Category: categoryCluster, Name: "no_advertise",
			Usage: "do not advertise other servers to clients", Value: c.NoAdvertise, Destination: &c.NoAdvertise},
		&cli.BoolFlag{Category: categoryCluster, Name: "no_balance",
			Usage: "do not move clients from or to this server to spread them evenly", Value: s.NoBalance, Destination: &s.NoBalance},
		&cli.GenericFlag{Category: categoryCluster, Name: "connect_retries",
			Usage: "reconnect attempts for a lost server that is not in --routes, `N`", DefaultText: "no limit",
			Value: cmdline.Int(&c.ConnectRetries, 0, math.MaxInt32)},
		&cli.GenericFlag{Category: categoryCluster, Name: "pool_size",
			Usage: "connections to each server that also uses a pool, `N`", DefaultText: "one",
			Value: cmdline.Int(&c.PoolSize, 0, math.MaxInt32)},
		&cli.StringFlag{Category: categoryCluster, Name: "compression",
			Usage: "compression between servers: off, accept, s2_auto, s2_uncompressed, s2_fast, s2_better or s2_best, `MODE`",
			Value: c.Compression, Destination: &c.Compression},
		&cli.GenericFlag{Category: categoryCluster, Name: "ready_timeout",
			Usage: "maximum `TIME` to wait for the subscriptions of other servers before accepting clients",
			Value: cmdline.Duration(&c.ReadyTimeout)},
		&cli.GenericFlag{Category: categoryCluster, Name: "lame_duck_duration",
			Usage: "maximum `TIME` in lame duck mode", Value: cmdline.Duration(&o.LameDuckDuration)},
		&cli.GenericFlag{Category: categoryCluster, Name: "lame_duck_grace_period",
			Usage: "`TIME` before lame duck mode starts to close connections", DefaultText: node.DefaultLameDuckGrace.String(),
			Value: cmdline.Duration(&o.LameDuckGrace)},
	}
}

// clusterValue is the URL of --cluster: the listen address for routes and the credentials that peers must
// present.
type clusterValue struct{ cluster *node.ClusterOptions }

func (v clusterValue) Set(text string) error {
	switch port, err := strconv.Atoi(text); {
	case err == nil && port > 0:
		return fmt.Errorf("%s is a port, write nats://:%s", text, text)
	case slices.Contains([]string{"0", "off", "no", "none", "false"}, text):
		return errors.New("takes a URL, leave it out for a standalone server")
	case slices.Contains([]string{"on", "yes", "true"}, text):
		return fmt.Errorf("takes a URL, write nats://:%d", node.DefaultClusterPort)
	}
	u, err := config.ClusterURL(text)
	if err != nil {
		return err
	}
	c := *v.cluster
	c.User, c.Password = "", "" // matches nats-server; readSettings warns about it
	if u.User != nil {
		var given bool
		c.User = u.User.Username()
		c.Password, given = u.User.Password()
		switch {
		case c.User == "" || given && c.Password == "":
			return fmt.Errorf("%s: needs both a user and a password before the @, or neither", errtext.RedactURL(text))
		case auth.CheckSecret(c.Password) != nil:
			return fmt.Errorf("%s: the password looks like a bcrypt hash but is damaged, "+
				"quote it so that the shell does not expand $", errtext.RedactURL(text))
		}
	}
	if c.Host = u.Hostname(); c.Host == "" {
		c.Host = node.DefaultHost
	}
	if c.Port, err = config.ListenPort(u, text); err != nil {
		return fmt.Errorf("%s: %w", errtext.RedactURL(text), err)
	}
	*v.cluster = c
	return nil
}

// String returns text that Set accepts. Package cli requires this of a flag with aliases.
func (v clusterValue) String() string {
	if v.cluster == nil || v.cluster.Port == 0 {
		return ""
	}
	u := url.URL{Scheme: "nats", Host: net.JoinHostPort(v.cluster.Host, strconv.Itoa(v.cluster.Port))}
	if v.cluster.User != "" {
		u.User = url.UserPassword(v.cluster.User, v.cluster.Password)
	}
	return u.String()
}

// routesValue holds the URLs of --routes. The flag is repeatable and replaces the routes in the configuration
// file.
type routesValue struct {
	routes *[]*url.URL
	given  *bool
}

func (v routesValue) Set(text string) error {
	return cmdline.AppendList(text, v.routes, v.given, config.RouteURL)
}

func (v routesValue) String() string {
	if v.routes == nil {
		return ""
	}
	var urls []string
	for _, u := range *v.routes {
		urls = append(urls, u.String())
	}
	return strings.Join(urls, ",")
}
