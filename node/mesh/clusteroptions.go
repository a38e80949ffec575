package mesh

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"time"

	"shoal/membership"
	"shoal/node/transport"
)

// Defaults of [ClusterOptions].
const (
	DefaultClusterPort  = 6222
	DefaultReadyTimeout = 5 * time.Second
	DefaultRoutePing    = 30 * time.Second
)

// maxPoolSize bounds the number of connections to one peer.
const maxPoolSize = 64

// ClusterOptions configure the cluster, a full mesh of routes as in nats-server. Without a Port there is no
// cluster.
type ClusterOptions struct {
	// Name is the name of the cluster. Servers with different names refuse each other. A server without one
	// adopts the name of its peers.
	Name string
	// Host is the address that peers connect to; it defaults to 0.0.0.0.
	Host string
	// Port is the cluster port, 1 to 65535. 0 is no cluster, and [transport.RandomPort] picks a free port.
	Port int
	// Advertise is the host:port or host that is announced to peers instead of Host and Port.
	Advertise string
	// User and Password are required from peers, and are used for dialing discovered peers. Password may be a
	// bcrypt hash if all peers are in Routes.
	User, Password string
	// AuthTimeout limits the handshake of a peer that needs a password; 0 is the timeout for clients.
	AuthTimeout time.Duration
	// TLS encrypts routes and streams, unless it is nil.
	TLS *transport.TLSOptions
	// Routes are the URLs of peers to dial, such as nats://user:password@host:6222. The server's own URL may
	// be among them.
	Routes []*url.URL
	// ConnectRetries limits the retries for a discovered peer. With 0 it is dialed for an hour, or until it
	// says goodbye.
	ConnectRetries int
	// NoAdvertise hides the addresses of the client ports from clients and peers.
	NoAdvertise bool
	// ReadyTimeout bounds how long the node waits for the interest of its peers before it serves
	// clients.
	ReadyTimeout time.Duration
	// PingInterval is the time between two PINGs on a route, at most 30 s.
	PingInterval time.Duration
	// MaxPingsOut is the number of unanswered pings after which a route is stale. WriteDeadline limits a
	// blocked write to a route. For both, 0 is the value for clients.
	MaxPingsOut   int
	WriteDeadline time.Duration
	// PoolSize is the number of routes to a peer that also has a pool. Accounts are spread over them, and the
	// larger of the two sizes applies. 0 is one route for all accounts.
	PoolSize int
	// Join lists the gossip seeds, through which all other members are found. A seed is host, host:port,
	// nats://host:port or srv://name. The default port is 6222. A seed that does not gossip is treated like
	// an entry of Routes.
	Join []string
	// NoGossip turns gossip off. Peers are then discovered only over routes, as in nats-server.
	NoGossip bool
	// GossipProfile selects the intervals and timeouts of gossip.
	GossipProfile membership.Profile
	// GossipKeys are the keys for gossip. The first encrypts; the others only decrypt. The default key is
	// derived from Password, or from the first password in Routes.
	GossipKeys [][]byte
	// InsecureGossip allows gossip with other machines without a key or a password. Otherwise such a server
	// gossips only on loopback, and discovers other machines over routes.
	InsecureGossip bool
	// KeepGossipKeys saves the keys, the primary key first, after the cluster has changed them. It may be
	// nil.
	KeepGossipKeys func(keys [][]byte) error
	// StateDir is the directory in which peers are saved, so that the cluster forms again after all servers
	// restart. It may be empty.
	StateDir string
	// Permissions restrict the interest that is exchanged with peers. nil allows everything.
	Permissions *RoutePermissions
	// Compression is the compression mode; the default is [CompressionOff]. A route is compressed if one side
	// asks for it and the other has not turned it off.
	Compression string
}

// requiresPassword reports whether a dialer must send credentials.
func (o *ClusterOptions) requiresPassword() bool { return o.User != "" || o.Password != "" }

// WithDefaults returns o with its zero fields set to their defaults. ping is the ping interval of clients.
func (o ClusterOptions) WithDefaults(ping time.Duration) ClusterOptions {
	o.Host = cmp.Or(o.Host, "0.0.0.0")
	o.ReadyTimeout = cmp.Or(o.ReadyTimeout, DefaultReadyTimeout)
	o.PingInterval = cmp.Or(o.PingInterval, min(ping, DefaultRoutePing))
	o.Compression = cmp.Or(o.Compression, CompressionOff)
	return o
}

// Validate returns an error that names the first invalid option as the command line does. Defaults must be
// set.
func (o *ClusterOptions) Validate() error {
	switch {
	case o.Port != transport.RandomPort && (o.Port < 0 || o.Port > 65535):
		return fmt.Errorf("cluster: %d is not a port, use 1 to 65535, or -1 for a random one", o.Port)
	case o.Port == 0 && len(o.Join) > 0:
		return errors.New("join: it needs --cluster as well, for the port that peers connect to")
	case o.NoGossip && len(o.Join) > 0:
		return errors.New("join: it needs gossip, remove --no_gossip")
	case o.Port == 0 && len(o.Routes) > 0:
		return errors.New("routes: they need --cluster as well, for the port that peers connect to")
	case o.Name == "_":
		return errors.New("cluster_name: the name _ is reserved, choose another")
	case o.ConnectRetries < 0:
		return fmt.Errorf("connect_retries: %d is negative", o.ConnectRetries)
	case o.ReadyTimeout < 0:
		return fmt.Errorf("ready_timeout: %v is negative", o.ReadyTimeout)
	case o.PingInterval < 0:
		return fmt.Errorf("cluster ping_interval: %v is negative", o.PingInterval)
	case o.MaxPingsOut < 0:
		return fmt.Errorf("cluster ping_max: %d is negative", o.MaxPingsOut)
	case o.WriteDeadline < 0:
		return fmt.Errorf("cluster write_deadline: %v is negative", o.WriteDeadline)
	case o.PoolSize < 0 || o.PoolSize > maxPoolSize:
		return fmt.Errorf("pool_size: %d is not from 0 to %d", o.PoolSize, maxPoolSize)
	case !validCompression(o.Compression):
		return fmt.Errorf("compression: %q is not off, accept, s2_auto, s2_uncompressed, s2_fast, s2_better or s2_best", o.Compression)
	}
	if err := o.Permissions.check(); err != nil {
		return fmt.Errorf("cluster.permissions: %w", err)
	}
	for _, r := range o.Name {
		if r <= ' ' || r == 0x7f {
			return fmt.Errorf("cluster_name: %q has a blank in it", o.Name)
		}
	}
	if o.Advertise != "" {
		if _, _, err := transport.SplitAdvertised(o.Advertise); err != nil {
			return fmt.Errorf("cluster_advertise: %w", err)
		}
	}
	if o.TLS != nil {
		if err := o.TLS.Validate(); err != nil {
			return fmt.Errorf("cluster tls: %w", err)
		}
		if o.TLS.MapUser && o.User == "" {
			return errors.New("cluster.tls: verify_and_map: it needs the user of cluster { authorization }, which certificates must name")
		}
		if o.TLS.CheckKnownURLs && !o.TLS.MapUser && len(o.hostNames()) == 0 {
			return errors.New("cluster.tls: verify_cert_and_check_known_urls: it needs host names in routes or join, rather than IP addresses")
		}
	}
	for _, u := range o.Routes {
		err := validateRoute(u)
		if err == nil && u.Scheme == "tls" && o.TLS == nil {
			err = fmt.Errorf("%q needs a certificate, by cluster { tls }", u.Redacted())
		}
		if err != nil {
			return fmt.Errorf("routes: %w", err)
		}
	}
	return nil
}

func validateRoute(u *url.URL) error {
	switch {
	case u.Scheme != "nats" && u.Scheme != "tls" && u.Scheme != "nats-route":
		return fmt.Errorf("%q is not nats://host:port", u.Redacted())
	case u.Hostname() == "":
		return fmt.Errorf("%q has no host", u.Redacted())
	}
	if port := u.Port(); port != "" {
		if n, err := strconv.Atoi(port); err != nil || n < 1 || n > 65535 {
			return fmt.Errorf("%q has no valid port", u.Redacted())
		}
	}
	return nil
}

// routeAddress returns the host:port of a route's URL.
func routeAddress(u *url.URL) string {
	port := u.Port()
	if port == "" {
		port = strconv.Itoa(DefaultClusterPort)
	}
	return net.JoinHostPort(u.Hostname(), port)
}
