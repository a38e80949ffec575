package node

import (
	"net"
	"os"
	"strconv"
	"strings"
)

// People call a server without a configured name by its host and its port for clients. Two servers may be called so, such
// as containers of one image. So a server tells its peers its ID as its name, which nothing else has: of two servers
// with one name, one has to end, and a nats-server refuses the second. What people call it is told beside that.

// maxHostName is how much of a host's name is used. Gossip takes names of 64 bytes, and the port needs some.
const maxHostName = 58

// hostAndPort returns what people call a server without a name.
func hostAndPort(host string, port int) string {
	host = strings.Map(func(r rune) rune {
		if r == '-' || r == '.' || r == '_' || '0' <= r && r <= '9' || 'a' <= r|0x20 && r|0x20 <= 'z' {
			return r
		}
		return -1
	}, host)
	if host == "" {
		host = "localhost"
	}
	return net.JoinHostPort(host[:min(len(host), maxHostName)], strconv.Itoa(port))
}

// nameItself gives the node a name, if it has none, as soon as its port is known.
func (n *Node) nameItself() {
	if n.options().ServerName != "" {
		return
	}
	host, _ := os.Hostname() // without one, it is called localhost
	name := hostAndPort(host, n.Addr().(*net.TCPAddr).Port)
	n.called.Store(&name)
}

// Name returns what people call the node: its configured name, or its host name and port. Without a configured name it is
// the ID before Start.
func (n *Node) Name() string { return *n.called.Load() }
