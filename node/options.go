package node

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"shoal/node/jetstream"
	"shoal/node/pubsub"
	"shoal/node/transport"
	"shoal/streams/api"
)

// Version is the version of shoal. Only the linker changes it: -X shoal/node.Version=1.2.3.
var Version = "0.1.0"

// ProtocolVersion is the version that INFO announces. Client libraries parse it as a semantic
// version and switch features on by it, so it names the nats-server release whose client protocol
// shoal speaks, not the version of shoal.
const ProtocolVersion = api.Version

// LevelTrace is the log level of protocol lines, below [slog.LevelDebug].
const LevelTrace = pubsub.LevelTrace

// LevelFatal is the log level of the one line that precedes an exit with an error.
const LevelFatal = slog.LevelError + 4

// Defaults of [Options]. They equal those of nats-server, so that a cluster can mix both.
const (
	DefaultHost           = "0.0.0.0"
	DefaultPort           = 4222
	DefaultMaxConnections = 64 << 10
	DefaultMaxControlLine = 4 << 10
	DefaultMaxPayload     = 1 << 20
	DefaultMaxPending     = 64 << 20
	DefaultPendingBudget  = 1 << 30
	DefaultWriteDeadline  = 10 * time.Second
	DefaultPingInterval   = 2 * time.Minute
	DefaultMaxPingsOut    = 2
	DefaultAuthTimeout    = 2 * time.Second
	DefaultLameDuck       = 2 * time.Minute
	DefaultLameDuckGrace  = 10 * time.Second
	// DefaultMaxClosedClients costs a few megabytes.
	DefaultMaxClosedClients = 10000
)

// DefaultWebSocketHandshake is the default timeout for opening a WebSocket connection.
const DefaultWebSocketHandshake = 5 * time.Second

// Options configure a [Node]. The zero value of every field means its default, so that
// Options{} describes a usable node on 0.0.0.0:4222.
type Options struct {

	// ServerName is the node's name, which must be unique in the cluster. See [Node.Name] for the default.
	ServerName string
	// Host is the listening address for clients. It defaults to 0.0.0.0, which means all IPv4 and IPv6
	// addresses.
	Host string
	// Port is the client port, 1 to 65535; it defaults to 4222. [RandomPort] picks a free one.
	Port int
	// ClientAdvertise is the host:port or host that the node advertises to clients instead of Host and Port.
	ClientAdvertise string

	// MaxConnections limits the number of connected clients; a negative value refuses all.
	MaxConnections int
	// OpenFiles is the process's limit of open files; 0 is no limit. Each client needs one file, so a low
	// value reduces MaxConnections.
	OpenFiles int
	// MaxSubscriptions limits the subscriptions of one connection; 0 is no limit.
	MaxSubscriptions int
	// MaxSubscriptionTokens limits the tokens in a subscription's subject. It is at most 255; 0 is no limit.
	MaxSubscriptionTokens int
	// MaxControlLine limits the arguments of one protocol line, in bytes.
	MaxControlLine int
	// MaxPayload limits the size of a message in bytes, including headers. It must not exceed MaxPending.
	MaxPayload int
	// MaxPending is the number of bytes that may wait for one connection before it is closed as a
	// slow consumer.
	MaxPending int
	// PendingBudget is the number of bytes that may wait for all connections together. When it is
	// exceeded, connections that hold more than an equal share of it are closed as slow consumers.
	PendingBudget int
	// WriteDeadline is how long a blocked write may take before the connection is closed as a slow
	// consumer.
	WriteDeadline time.Duration
	// NoFastProducerStall keeps publishers at full speed when a consumer nears MaxPending: instead
	// of pausing the publisher, messages for that consumer are dropped.
	NoFastProducerStall bool

	// PingInterval is the time between two PINGs to a silent client.
	PingInterval time.Duration
	// MaxPingsOut is the number of unanswered PINGs after which a connection is stale.
	MaxPingsOut int

	// Authenticator decides which clients may connect; nil admits all.
	Authenticator Authenticator
	// AuthTimeout is the time that a client has to log in. It defaults to 2 s, or with TLS to the handshake
	// timeout plus 1 s.
	AuthTimeout time.Duration

	// TLS, if set, encrypts client connections.
	TLS *TLSOptions

	// ProxyProtocol accepts a PROXY header with the client's address on the client port. The header is
	// optional, and any program that reaches the port can forge it.
	ProxyProtocol bool

	// WebSocket, if set, opens a second port for WebSocket clients.
	WebSocket *WebSocketOptions

	// Accounts are the accounts besides [GlobalAccount] and the system account.
	Accounts []AccountOptions
	// SystemAccount is the name of the account for traffic about the servers themselves; it defaults
	// to [SystemAccount].
	SystemAccount string

	// MaxClosedClients is the number of closed connections that [Node.Connections] remembers; a negative
	// value means none.
	MaxClosedClients int

	// Tags are labels for the node that monitoring shows, and by which streams are placed.
	Tags []string

	// Metadata holds the operator's own keys and values about the node.
	Metadata map[string]string

	// LameDuckDuration is the time over which [Node.LameDuck] disconnects clients. It includes LameDuckGrace,
	// the wait before the first disconnection.
	LameDuckDuration, LameDuckGrace time.Duration

	// Cluster connects the node to other servers.
	Cluster ClusterOptions
	// Leave is called when another server orders this one to leave. It begins to stop the process, at once if now is
	// set, and reports whether it does. If Leave is nil, the node refuses such orders.
	Leave func(now bool) bool

	// JetStream configures streams. They are off unless its field Enabled is set.
	JetStream jetstream.Options

	// Predecessor is the node that this one replaces with [Node.TakeOver], or nil.
	Predecessor *Identity

	// NoHeaders disables message headers, for very old clients.
	NoHeaders bool
	// MaxTracedPayload is the number of payload bytes that a traced message shows; 0 shows all.
	MaxTracedPayload int

	// Logger receives the node's log; nil discards it. Protocol lines are logged at [LevelTrace] if that
	// level is enabled when the node is created or reloaded.
	Logger *slog.Logger
}

// withDefaults returns o with every zero field set to its default.
func (o Options) withDefaults() Options {
	o.Host = cmp.Or(o.Host, DefaultHost)
	o.Port = cmp.Or(o.Port, DefaultPort)
	o.MaxConnections = cmp.Or(o.MaxConnections, DefaultMaxConnections)
	o.MaxControlLine = cmp.Or(o.MaxControlLine, DefaultMaxControlLine)
	o.MaxPayload = cmp.Or(o.MaxPayload, DefaultMaxPayload)
	o.MaxPending = cmp.Or(o.MaxPending, DefaultMaxPending)
	o.PendingBudget = cmp.Or(o.PendingBudget, DefaultPendingBudget)
	o.WriteDeadline = cmp.Or(o.WriteDeadline, DefaultWriteDeadline)
	o.PingInterval = cmp.Or(o.PingInterval, DefaultPingInterval)
	o.MaxPingsOut = cmp.Or(o.MaxPingsOut, DefaultMaxPingsOut)
	if o.TLS != nil {
		o.AuthTimeout = cmp.Or(o.AuthTimeout, o.TLS.HandshakeTimeout()+time.Second)
	}
	o.AuthTimeout = cmp.Or(o.AuthTimeout, DefaultAuthTimeout)
	o.SystemAccount = cmp.Or(o.SystemAccount, SystemAccount)
	o.MaxClosedClients = cmp.Or(o.MaxClosedClients, DefaultMaxClosedClients)
	o.LameDuckDuration = cmp.Or(o.LameDuckDuration, DefaultLameDuck)
	o.LameDuckGrace = cmp.Or(o.LameDuckGrace, min(DefaultLameDuckGrace, o.LameDuckDuration))
	if o.WebSocket != nil {
		w := *o.WebSocket
		w.Host = cmp.Or(w.Host, o.Host)
		w.HandshakeTimeout = cmp.Or(w.HandshakeTimeout, DefaultWebSocketHandshake)
		w.AuthTimeout = cmp.Or(w.AuthTimeout, o.AuthTimeout)
		w.PingInterval = cmp.Or(w.PingInterval, o.PingInterval)
		o.WebSocket = &w
	}
	o.Cluster = o.Cluster.WithDefaults(o.PingInterval)
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o
}

// Validate reports the first invalid option. The error names the option as the command line does.
func (o Options) Validate() error {
	o = o.withDefaults()
	for _, limit := range []struct {
		name  string
		value int
	}{
		{"max_subscriptions", o.MaxSubscriptions},
		{"max_subscription_tokens", o.MaxSubscriptionTokens},
		{"max_control_line", o.MaxControlLine},
		{"max_payload", o.MaxPayload},
		{"max_pending", o.MaxPending},
		{"pending_budget", o.PendingBudget},
		{"write_deadline", int(o.WriteDeadline)},
		{"ping_interval", int(o.PingInterval)},
		{"ping_max", o.MaxPingsOut},
		{"auth_timeout", int(o.AuthTimeout)},
		{"lame_duck_duration", int(o.LameDuckDuration)},
		{"lame_duck_grace_period", int(o.LameDuckGrace)},
		{"max_traced_msg_len", o.MaxTracedPayload},
	} {
		if limit.value < 0 {
			return fmt.Errorf("%s: %d is negative", limit.name, limit.value)
		}
	}
	if o.MaxSubscriptionTokens > 255 {
		return fmt.Errorf("max_subscription_tokens: %d is more than 255", o.MaxSubscriptionTokens)
	}
	if o.MaxPayload > o.MaxPending {
		return fmt.Errorf("max_payload: %d exceeds max_pending (%d)", o.MaxPayload, o.MaxPending)
	}
	if err := o.clientOptions(tuning{}).Validate(); err != nil {
		return err
	}
	if o.LameDuckGrace > o.LameDuckDuration {
		return fmt.Errorf("lame_duck_grace_period: %v exceeds lame_duck_duration (%v)", o.LameDuckGrace, o.LameDuckDuration)
	}
	if err := o.JetStream.Validate(o.Accounts, o.SystemAccount); err != nil {
		return err
	}
	return o.Cluster.Validate()
}

// brokerOptions returns the part of o that the broker needs.
func (n *Node) brokerOptions(o *Options) pubsub.Options {
	return pubsub.Options{
		Accounts:              o.JetStream.WithDomain(o.Accounts),
		SystemAccount:         o.SystemAccount,
		MaxControlLine:        o.MaxControlLine,
		MaxPayload:            o.MaxPayload,
		MaxPending:            o.MaxPending,
		MaxSubscriptions:      o.MaxSubscriptions,
		MaxSubscriptionTokens: o.MaxSubscriptionTokens,
		MaxTracedPayload:      o.MaxTracedPayload,
		WriteDeadline:         o.WriteDeadline,
		NoHeaders:             o.NoHeaders,
		NoFastProducerStall:   o.NoFastProducerStall,
		Logger:                o.Logger,
		Clustered:             o.Cluster.Port != 0,
		ClusterName:           o.Cluster.Name,
		RouteWriteDeadline:    o.Cluster.WriteDeadline,
		NoQueueWatch:          n.tuning.noQueueWatch,
		Transport: transport.Options{
			PendingBudget: o.PendingBudget,
			OpenFiles:     o.OpenFiles,
			Trace:         o.Logger.Enabled(context.Background(), LevelTrace),
			WideFanOut:    n.tuning.wideFanOut,
			MaxPause:      n.tuning.maxPause,
		},
	}
}
