package membership

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// defaultPort is the default cluster port of a seed.
const defaultPort = 6222

// lookupTimeout is the timeout for resolving one seed.
const lookupTimeout = 2 * time.Second

// seed is the parsed address of a possible member.
type seed struct {
	text string // the original text
	host string // a name or an IP address
	port uint16
	srv  bool // host is the name of a SRV record
}

// parseSeed parses host, host:port, nats://host:port or srv://name.
func parseSeed(text string) (seed, error) {
	s := seed{text: text, port: defaultPort}
	hostport := text
	if strings.Contains(text, "://") {
		u, err := url.Parse(text)
		if err != nil || u.Host == "" || strings.Trim(u.Path, "/") != "" {
			return seed{}, fmt.Errorf("%q is not the address of a seed", text)
		}
		switch u.Scheme {
		case "srv":
			s.srv, s.host = true, u.Host
			return s, nil
		case "nats", "tls", "nats-route":
			hostport = u.Host
		default:
			return seed{}, fmt.Errorf("%q: a seed is host:port, nats://host:port or srv://name", text)
		}
	}
	if ip, err := netip.ParseAddr(strings.Trim(hostport, "[]")); err == nil {
		s.host = ip.String()
		return s, nil
	}
	s.host = hostport
	if strings.Contains(hostport, ":") {
		host, port, err := net.SplitHostPort(hostport)
		if err != nil {
			return seed{}, fmt.Errorf("%q is not the address of a seed", text)
		}
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil || n == 0 {
			return seed{}, fmt.Errorf("%q: %q is not a port", text, port)
		}
		s.host, s.port = host, uint16(n)
	}
	if s.host == "" || strings.ContainsAny(s.host, "/ ?#@") {
		return seed{}, fmt.Errorf("%q is not the address of a seed", text)
	}
	return s, nil
}

// SeedHost returns the host name or IP address of an entry of [Options.Join], or "" if the entry is invalid.
func SeedHost(text string) string {
	s, _ := parseSeed(text)
	return s.host
}

// resolver is the part of [net.Resolver] that seeds use.
type resolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
	LookupSRV(ctx context.Context, service, proto, name string) (string, []*net.SRV, error)
}

// resolve returns the current addresses of a seed. An empty result is an error, because the name may get
// addresses later.
func (s *seed) resolve(ctx context.Context, r resolver) ([]netip.AddrPort, error) {
	if ip, err := netip.ParseAddr(s.host); err == nil && !s.srv {
		return []netip.AddrPort{netip.AddrPortFrom(ip.Unmap(), s.port)}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	if !s.srv {
		return lookup(ctx, r, s.host, s.port)
	}
	_, records, err := r.LookupSRV(ctx, "", "", s.host)
	if err != nil {
		return nil, err
	}
	var list []netip.AddrPort
	var errs error
	for _, rec := range records {
		addrs, err := lookup(ctx, r, strings.TrimSuffix(rec.Target, "."), rec.Port)
		errs = errors.Join(errs, err)
		list = append(list, addrs...)
	}
	if len(list) == 0 && errs == nil {
		errs = fmt.Errorf("%s has no SRV records", s.host)
	}
	if len(list) > 0 {
		errs = nil
	}
	return list, errs
}

func lookup(ctx context.Context, r resolver, host string, port uint16) ([]netip.AddrPort, error) {
	ips, err := r.LookupNetIP(ctx, "ip", host)
	if err == nil && len(ips) == 0 {
		err = fmt.Errorf("%s has no addresses", host)
	}
	list := make([]netip.AddrPort, 0, len(ips))
	for _, ip := range ips {
		list = append(list, netip.AddrPortFrom(ip.Unmap(), port))
	}
	return list, err
}

// hintTTL is how long an address from [Cluster.Hint] is tried. peerTTL is the same for the peers file.
const hintTTL, peerTTL = 10 * time.Minute, time.Hour

// maxHints limits the number of temporary seeds.
const maxHints = 256

// seeds holds the configured seeds and the temporary ones, which are called hints.
type seeds struct {
	resolver resolver

	mu         sync.Mutex // guards the fields below
	configured []seed     // set by the operator; these never expire
	hints      map[string]time.Time
	resolved   map[string]bool // addresses of the configured seeds at the last lookup
}

// add adds a seed.
func (s *seeds) add(text string) error {
	n, err := parseSeed(text)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.ContainsFunc(s.configured, func(o seed) bool { return o.text == text }) {
		s.configured = append(s.configured, n)
	}
	return nil
}

// remove removes a configured seed.
func (s *seeds) remove(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.configured = slices.DeleteFunc(s.configured, func(o seed) bool { return o.text == text })
}

// addHint adds an address that expires at until. It reports whether the address is new.
func (s *seeds) addHint(addr string, until time.Time) bool {
	if _, err := netip.ParseAddrPort(addr); err != nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.hints[addr]
	if !ok && len(s.hints) >= maxHints {
		return false
	}
	s.hints[addr] = until
	return !ok
}

// removeHint removes a temporary seed.
func (s *seeds) removeHint(addr string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.hints, addr)
}

// addresses drops expired hints, resolves the seeds, and returns all addresses and the lookup errors by seed.
func (s *seeds) addresses(ctx context.Context, now time.Time) (list []string, errs map[string]error) {
	s.mu.Lock()
	configured := slices.Clone(s.configured)
	for addr, until := range s.hints {
		if now.After(until) {
			delete(s.hints, addr)
			continue
		}
		list = append(list, addr)
	}
	s.mu.Unlock()
	errs = make(map[string]error)
	found := make(map[string]bool)
	for _, n := range configured {
		addrs, err := n.resolve(ctx, s.resolver)
		if err != nil {
			errs[n.text] = err
		}
		for _, a := range addrs {
			list = append(list, a.String())
			found[a.String()] = true
		}
	}
	s.mu.Lock()
	s.resolved = found
	s.mu.Unlock()
	slices.Sort(list)
	return slices.Compact(list), errs
}

// isConfigured reports whether addr belongs to a configured seed.
func (s *seeds) isConfigured(addr string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.resolved[addr]
}

// allResolved reports whether the last lookup of the configured seeds found addresses and all of them satisfy
// match.
func (s *seeds) allResolved(match func(addr string) bool) bool {
	s.mu.Lock()
	found := slices.Collect(maps.Keys(s.resolved))
	s.mu.Unlock()
	return len(found) > 0 && !slices.ContainsFunc(found, func(addr string) bool { return !match(addr) })
}

// isEmpty reports whether there are neither configured seeds nor hints.
func (s *seeds) isEmpty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.configured) == 0 && len(s.hints) == 0
}
