package clients

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"
	"unicode"

	"shoal/node/transport"
)

// WebSocketOptions configure the port for WebSocket clients. Port is required, and so is TLS or NoTLS.
// Package node fills in the defaults named below; [New] requires the three durations.
type WebSocketOptions struct {
	// Host is the address that clients connect to; it defaults to [Options.Host].
	Host string
	// Port is 1 to 65535. [transport.RandomPort] picks a free one.
	Port int
	// Advertise, if set, is the host:port or host that INFO advertises instead of Host and Port.
	Advertise string

	// TLS encrypts the connections. Only its Config and PinnedCerts apply: the handshake always comes first,
	// and HandshakeTimeout limits it.
	TLS *transport.TLSOptions
	// NoTLS allows a port without TLS, for example behind a proxy that encrypts.
	NoTLS bool

	// SameOrigin refuses web pages that were not loaded from this host and port.
	SameOrigin bool
	// AllowedOrigins, if set, lists the origins of the pages that may connect, such as https://example.com.
	// Programs other than browsers send no origin, so neither option restricts them.
	AllowedOrigins []string

	// Compression offers clients permessage-deflate.
	Compression bool
	// HandshakeTimeout limits the TLS handshake and the HTTP request; it defaults to 5 s.
	HandshakeTimeout time.Duration
	// Headers are added to the HTTP response that opens the connection.
	Headers map[string]string

	// UserCookie, PassCookie and TokenCookie name the cookies that supply the user, password and token if
	// CONNECT omits them.
	UserCookie, PassCookie, TokenCookie string

	// Authenticator, if set, replaces [Options.Authenticator] on this port.
	Authenticator Authenticator
	// AuthTimeout is the time that a client has to log in; it defaults to [Options.AuthTimeout].
	AuthTimeout time.Duration
	// PingInterval is the time between two PINGs to a silent client; it defaults to [Options.PingInterval].
	PingInterval time.Duration
}

// validate reports the first invalid option. o may be nil.
func (o *WebSocketOptions) validate() error {
	if o == nil {
		return nil
	}
	if err := checkPort(o.Port); err != nil {
		return err
	}
	if err := checkAdvertise("advertise", o.Advertise); err != nil {
		return err
	}
	if o.TLS == nil && !o.NoTLS {
		return errors.New("tls: there is no certificate; configure one, or no_tls to serve clients in clear")
	}
	if err := cmp.Or(checkPositive("handshake_timeout", o.HandshakeTimeout),
		checkPositive("authorization timeout", o.AuthTimeout), checkPositive("ping_interval", o.PingInterval)); err != nil {
		return err
	}
	if o.TLS != nil {
		if err := o.TLS.Validate(); err != nil {
			return fmt.Errorf("tls: %w", err)
		}
		if o.TLS.RateLimit > 0 {
			return errors.New("tls: connection_rate_limit is for the client port, leave it out")
		}
	}
	for _, origin := range o.AllowedOrigins {
		if _, err := parseOrigin(origin); err != nil {
			return fmt.Errorf("allowed_origins: %w", err)
		}
	}
	for name, value := range o.Headers {
		if err := checkResponseHeader(name, value); err != nil {
			return fmt.Errorf("headers: %w", err)
		}
	}
	return nil
}

// checkResponseHeader returns an error if the upgrade response cannot have this header.
func checkResponseHeader(name, value string) error {
	switch lower := strings.ToLower(name); {
	case name == "" || strings.ContainsFunc(name, notInHeaderName):
		return fmt.Errorf("%q is not the name of a header", name)
	case strings.ContainsFunc(value, unicode.IsControl):
		return fmt.Errorf("the value of %s has characters that a header cannot have", name)
	case lower == "host", lower == "content-length", lower == "connection", lower == "upgrade",
		lower == "transfer-encoding", strings.HasPrefix(lower, "sec-websocket-"):
		return fmt.Errorf("%s belongs to the protocol, leave it out", http.CanonicalHeaderKey(name))
	}
	return nil
}

func notInHeaderName(r rune) bool {
	return r <= ' ' || r >= unicode.MaxASCII || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, r)
}
