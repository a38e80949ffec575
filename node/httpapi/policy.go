package httpapi

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"shoal/node"
	"shoal/node/auth"
)

// Policy holds the settings that decide which requests are served.
type Policy struct {
	// Enabled is the setting http_api. If it is nil, only the requests that Trusts accepts are served.
	Enabled *bool
	// Proxied is set if the configuration suggests a reverse proxy, whose requests may look local.
	Proxied bool
	// Hosts lists the known host names of this server.
	Hosts []string
}

// HasUsers reports whether any client port of n checks credentials.
func HasUsers(n *node.Node) bool {
	o := n.Options()
	return o.Authenticator != nil || o.WebSocket != nil && o.WebSocket.Authenticator != nil
}

// Trusts reports whether r needs neither a login nor a setting. That is so if n admits every client, and r comes
// directly from this machine.
func (p Policy) Trusts(n *node.Node, r *http.Request) bool {
	return !p.isOff() && !p.Proxied && !HasUsers(n) && isDirect(r) && CheckTLS(n, r) == nil
}

func (p Policy) isOff() bool { return p.Enabled != nil && !*p.Enabled }

// check returns an error if the API must not serve r.
func (p Policy) check(n *node.Node, r *http.Request) error {
	if err := CheckTLS(n, r); err != nil {
		return err
	}
	switch {
	case p.isOff():
		return Errorf(http.StatusForbidden, "the HTTP API is off, because http_api is false")
	case isBrowser(r):
		return Errorf(http.StatusForbidden, "browsers cannot use the HTTP API; use curl, or WebSocket in a web page")
	case p.Trusts(n, r):
	case p.Enabled == nil && HasUsers(n):
		return Errorf(http.StatusForbidden, "this server has users, so the HTTP API is off; http_api: true or --http_api enables it")
	case p.Enabled == nil:
		return Errorf(http.StatusForbidden, "the HTTP API serves only direct requests to localhost; http_api: true or --http_api opens it to others")
	case r.Method == http.MethodGet && admitsGuests(n) && !p.knowsHost(hostname(r.Host)):
		// After DNS rebinding, a script can send a GET that isBrowser does not recognize.
		return Errorf(http.StatusForbidden, "%.80q is not a known name of this server; use its address, or add the name to http_origins", r.Host)
	}
	return nil
}

func admitsGuests(n *node.Node) bool {
	a := n.Options().Authenticator
	return a == nil || a.Anonymous(auth.StandardConnection) != nil
}

// knowsHost reports whether host is an address, a listed name, or a name without a domain, which nobody can register.
func (p Policy) knowsHost(host string) bool {
	return net.ParseIP(host) != nil || !strings.Contains(host, ".") ||
		slices.ContainsFunc(p.Hosts, func(h string) bool { return strings.EqualFold(h, host) })
}

// CheckTLS returns an error if r would bypass the encryption or the certificate that n requires of clients.
func CheckTLS(n *node.Node, r *http.Request) error {
	switch t := n.Options().TLS; {
	case t == nil || t.AllowPlain && !t.HandshakeFirst:
	case t.Config().ClientAuth != tls.NoClientCert || len(t.PinnedCerts) > 0:
		return Errorf(http.StatusForbidden, "this server requires client certificates, which its monitoring port does not check; use the shoal commands")
	case r.TLS == nil && !isLoopback(r.RemoteAddr):
		return Errorf(http.StatusForbidden, "this server requires TLS; serve monitoring with https_port instead of http_port")
	}
	return nil
}

// isDirect reports whether r comes from this machine and shows no sign of a proxy. HTTP/1.0 is such a sign: nginx
// may use it without adding a header.
func isDirect(r *http.Request) bool {
	for name, values := range r.Header {
		switch {
		case name == "Forwarded", name == "Via", name == "X-Real-Ip", strings.HasPrefix(name, "X-Forwarded-"):
			return false
		case name == "Origin":
			if u, err := url.Parse(values[0]); err != nil || !isLoopback(u.Host) {
				return false
			}
		}
	}
	local, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	return ok && isLoopback(local.String()) && isLoopback(r.RemoteAddr) && isLoopback(r.Host) && r.ProtoAtLeast(1, 1)
}

// isBrowser reports whether a browser sent r. Every POST of a page has an Origin. An image that a page loads over
// plain HTTP may have only the last two signs.
func isBrowser(r *http.Request) bool {
	h := r.Header
	return h["Origin"] != nil || h["Referer"] != nil || h["Sec-Fetch-Site"] != nil ||
		strings.HasPrefix(r.UserAgent(), "Mozilla/") && h["Accept-Language"] != nil
}

func isLoopback(hostport string) bool {
	host := hostname(hostport)
	return strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}

func hostname(hostport string) string { return (&url.URL{Host: hostport}).Hostname() }
