package mesh

import (
	"cmp"
	"errors"
	"log/slog"
	"time"
)

// Options configure a [Mesh].
type Options struct {
	Cluster ClusterOptions

	// ID identifies the server and is new at every start. ServerName is its configured name, or empty.
	ID, ServerName string
	// Start is the start time of the server. If two servers have the same name, the older one stays.
	Start time.Time
	// Version is the version of shoal, and ProtocolVersion the version that INFO announces.
	Version, ProtocolVersion string
	// Settings should be equal on all servers; see [Drift]. The keys are the section and the name.
	Settings map[string]map[string]string
	// JetStream tells peers that the server was started with streams.
	JetStream bool

	// These mean the same as in node.Options, but have no defaults.
	SystemAccount           string
	MaxPayload, MaxPingsOut int
	AuthTimeout             time.Duration

	// MaxUnauthenticated limits the accepted connections that have not authenticated yet. The default and the
	// maximum is 512.
	MaxUnauthenticated int
	// FirstPing is the delay of a route's first ping; 0 is 1 s. IdlePing is the idle time after which a peer
	// without gossip is pinged; 0 is 4 s.
	FirstPing, IdlePing time.Duration

	// Network defaults to the sockets of the operating system.
	Network Network
	// Logger defaults to one that discards everything.
	Logger *slog.Logger
}

// complete sets the defaults, and returns an error that names the first invalid field.
func (o *Options) complete() error {
	o.Cluster = o.Cluster.WithDefaults(DefaultRoutePing)
	o.MaxUnauthenticated = min(cmp.Or(o.MaxUnauthenticated, maxUnauthenticated), maxUnauthenticated)
	o.FirstPing = cmp.Or(o.FirstPing, defaultFirstPing)
	o.IdlePing = cmp.Or(o.IdlePing, defaultIdlePing)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.Network == nil {
		o.Network = new(sockets)
	}
	var problem string
	switch {
	case o.ID == "":
		problem = "ID is missing"
	case o.Start.IsZero():
		problem = "Start is missing"
	case o.SystemAccount == "":
		problem = "SystemAccount is missing"
	case o.MaxPayload <= 0:
		problem = "MaxPayload must be positive"
	case o.MaxPingsOut <= 0:
		problem = "MaxPingsOut must be positive"
	case o.AuthTimeout <= 0:
		problem = "AuthTimeout must be positive"
	case o.MaxUnauthenticated < 0:
		problem = "MaxUnauthenticated is negative"
	case o.FirstPing < time.Millisecond:
		problem = "FirstPing is less than 1 ms"
	case o.IdlePing < 0:
		problem = "IdlePing is negative"
	default:
		return o.Cluster.Validate()
	}
	return errors.New("mesh: invalid options: " + problem)
}

// maxUnauthenticated limits the accepted connections that have not authenticated yet.
const maxUnauthenticated = 512
