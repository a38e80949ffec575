package command

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"shoal/node"
)

// listener is a configured listen address.
type listener struct {
	option  string // the option that sets the port
	purpose string // what the port serves
	host    string
	port    int
}

// checkListeners returns an error if the client host includes a port or two listeners share a port. The
// operating system would report only that the address is in use.
func (s *settings) checkListeners() error {
	if host, port, err := net.SplitHostPort(s.Node.Host); err == nil {
		if _, inFile := s.Position("addr"); inFile {
			return fmt.Errorf("host: takes no port, write listen: %q instead", s.Node.Host)
		}
		return fmt.Errorf("addr: takes no port, write -a %s -p %s", cmp.Or(host, node.DefaultHost), port)
	}
	all := []listener{{"port", "clients", s.Node.Host, s.Node.Port}}
	if w := s.Node.WebSocket; w != nil {
		all = append(all, listener{"ws_port", "WebSocket clients", cmp.Or(w.Host, s.Node.Host), w.Port})
	}
	all = append(all, listener{"cluster", "other servers", s.Node.Cluster.Host, s.Node.Cluster.Port})
	if !s.Monitor.Optional {
		all = append(all, listener{"http_port", "the dashboard", s.monitorHost(), s.Monitor.Port},
			listener{"https_port", "the dashboard", s.monitorHost(), s.Monitor.HTTPSPort})
	}
	all = append(all, listener{"profile", "profiles", "127.0.0.1", s.ProfilePort})
	for i, l := range all {
		for _, other := range all[:i] {
			if !l.conflicts(&other) {
				continue
			}
			text := fmt.Sprintf("%s: %d is already the port for %s, choose another", l.option, l.port, other.purpose)
			if _, inFile := s.Position(l.option); l.option == "cluster" && !inFile {
				text += clusterExample
			}
			return errors.New(text)
		}
	}
	return nil
}

// clusterExample shows how to choose another cluster port, which a user of --join may never have set.
const clusterExample = ", as in --cluster nats://:6333"

// conflicts reports whether two listeners need the same address and port.
func (l *listener) conflicts(other *listener) bool {
	return l.port > 0 && l.port == other.port && (l.host == other.host || isWildcardHost(l.host) || isWildcardHost(other.host))
}

// isWildcardHost reports whether host stands for all addresses of this machine.
func isWildcardHost(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "" || err == nil && ip.IsUnspecified()
}
