package clients

import (
	"cmp"
	"fmt"
	"log/slog"
	"time"

	"shoal/node/auth"
	"shoal/node/transport"
)

// Authenticator decides which clients may connect. Many goroutines call it at once.
type Authenticator interface {
	// Authenticate returns the identity for the credentials of a CONNECT. The server logs the error; the client learns
	// only that it was refused.
	Authenticate(auth.Credentials) (*auth.Identity, error)
	// Cost returns the cost of Authenticate. Each client address has a limited budget.
	Cost(auth.Credentials) auth.Cost
	// Anonymous returns the identity of a client without credentials, or nil if they are required. connectionType is
	// as in [auth.Credentials].
	Anonymous(connectionType string) *auth.Identity
	// Challenges reports whether clients need a nonce to sign.
	Challenges() bool
	// Renew updates an identity from an earlier Authenticator. It returns nil if the client is no longer admitted. id
	// is nil for a client that connected while there was no Authenticator.
	Renew(id *auth.Identity) *auth.Identity
}

// defaultFirstPing is the default of [Options.FirstPing].
const defaultFirstPing = 2 * time.Second

// Options configure a [Server]. A field has a default only if its comment says so.
type Options struct {
	// Host and Port are the listening address. [transport.RandomPort] picks a free port.
	Host string
	Port int
	// Advertise, if set, is the host:port or host that INFO advertises instead.
	Advertise string
	// NoAdvertise keeps the addresses of the cluster out of INFO.
	NoAdvertise bool
	// TLS, if set, encrypts the client port.
	TLS *transport.TLSOptions
	// ProxyProtocol accepts a PROXY header on the client port.
	ProxyProtocol bool
	// WebSocket, if set, opens a second port for WebSocket clients.
	WebSocket *WebSocketOptions

	// Authenticator decides which clients may connect; nil admits all.
	Authenticator Authenticator
	// AuthTimeout is the time that a client has to log in.
	AuthTimeout time.Duration
	// LoginLimiter slows down addresses whose logins fail; it defaults to a new limiter.
	LoginLimiter *auth.Limiter

	// FirstPing is the delay between CONNECT and the first PING, plus up to a fifth; it defaults to 2 s. This PING
	// measures the round trip, so busy clients get it too.
	FirstPing time.Duration
	// PingInterval is the time between two PINGs to a silent client.
	PingInterval time.Duration
	// MaxPingsOut is the number of unanswered PINGs after which a client is stale.
	MaxPingsOut int

	// MaxConnections limits the number of clients. Below 1, all are refused.
	MaxConnections int
	// MinWebRequests is the number of WebSocket requests that may be open although the server is full.
	MinWebRequests int
	// MaxClosedClients is the number of closed connections that [Server.Connections] remembers.
	MaxClosedClients int

	// These must equal the broker's options of the same names.
	MaxPayload    int
	NoHeaders     bool
	SystemAccount string

	// Logger defaults to one that discards everything.
	Logger *slog.Logger
}

// Validate reports the first invalid option. The error names the option as the configuration file does.
func (o Options) Validate() error {
	if err := cmp.Or(checkPort(o.Port), checkAdvertise("client_advertise", o.Advertise),
		checkPositive("auth_timeout", o.AuthTimeout), checkPositive("ping_interval", o.PingInterval),
		checkPositive("ping_max", o.MaxPingsOut), checkPositive("FirstPing", cmp.Or(o.FirstPing, defaultFirstPing))); err != nil {
		return err
	}
	if o.TLS != nil {
		if err := o.TLS.Validate(); err != nil {
			return fmt.Errorf("tls: %w", err)
		}
	}
	if err := o.WebSocket.validate(); err != nil {
		return fmt.Errorf("websocket %w", err)
	}
	return nil
}

func checkPort(port int) error {
	if port != transport.RandomPort && (port < 1 || port > 65535) {
		return fmt.Errorf("port: %d is not a port, use 1 to 65535, or -1 for a random one", port)
	}
	return nil
}

func checkAdvertise(name, hostport string) error {
	if hostport == "" {
		return nil
	}
	if _, _, err := transport.SplitAdvertised(hostport); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

func checkPositive[T int | time.Duration](name string, value T) error {
	switch {
	case value < 0:
		return fmt.Errorf("%s: %v is negative", name, value)
	case value == 0:
		return fmt.Errorf("%s: a value is required", name)
	}
	return nil
}
