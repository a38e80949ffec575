package command

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
)

// anyOrigin allows every origin.
const anyOrigin = "*"

// checkOrigins returns an error if an origin is malformed.
func checkOrigins(origins []string) error {
	for _, o := range origins {
		u, err := url.Parse(o)
		if o != anyOrigin && (err != nil || u.Host == "" || o != u.Scheme+"://"+u.Host) {
			return fmt.Errorf("http_origins: %q is not a web origin, write it like https://example.com, or * for all", o)
		}
	}
	return nil
}

// restrictOrigins wraps pages so that scripts in a browser can read them only from the same origin or a
// configured one.
func (m *serverState) restrictOrigins(pages http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s := m.settings()
		if isLocal(r) && !s.isHost(r.Host) {
			http.Error(w, fmt.Sprintf("on this machine only requests to an address or to localhost are answered, not to %q; "+
				"http_origins adds names", r.Host), http.StatusForbidden)
			return
		}
		if origin := r.Header.Get("Origin"); origin != "" && slices.ContainsFunc(s.HTTPOrigins, func(o string) bool {
			return o == anyOrigin || strings.EqualFold(o, origin)
		}) {
			w.Header().Set("Access-Control-Allow-Origin", origin)
			w.Header().Set("Vary", "Origin")
		}
		pages.ServeHTTP(w, r)
	})
}

// isLocal reports whether a request came over the loopback interface.
func isLocal(r *http.Request) bool {
	addr, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return ok && addr.IP.IsLoopback()
}

// isHost reports whether hostport is an IP address or a known name of this server. Any other name may be a
// DNS rebinding attack.
func (s *settings) isHost(hostport string) bool {
	host := (&url.URL{Host: hostport}).Hostname()
	if _, err := netip.ParseAddr(host); err == nil || host == "" { // browsers always send a host
		return true
	}
	return slices.Contains(s.HTTPOrigins, anyOrigin) ||
		slices.ContainsFunc(s.hostNames(), func(name string) bool { return strings.EqualFold(name, host) })
}

// hostNames returns the known names of this server.
func (s *settings) hostNames() []string {
	machine, _ := os.Hostname()
	names := []string{"localhost", machine, s.monitorHost()}
	for _, o := range s.HTTPOrigins {
		if u, err := url.Parse(o); err == nil {
			names = append(names, u.Hostname())
		}
	}
	return names
}
