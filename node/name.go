package node

import (
	"net"
	"os"
	"strconv"
	"strings"
)

// A server without a configured name is displayed as its host name and client port. That display name need
// not be unique, for example in containers of one image. Names between peers must be unique: of two servers
// with one name, one has to stop, and a nats-server refuses the second. So such a server sends its ID as its
// name, and its display name in a separate field.

// maxHostName limits the host part of a display name. Gossip allows 64 bytes, including the port.
const maxHostName = 58

// defaultName returns the display name of a server without a configured name.
func defaultName(host string, port int) string {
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

// setDefaultName sets the display name if none is configured. The client port must be bound.
func (n *Node) setDefaultName() {
	if n.options().ServerName != "" {
		return
	}
	host, _ := os.Hostname() // on an error, the name is localhost
	name := defaultName(host, n.Addr().(*net.TCPAddr).Port)
	n.name.Store(&name)
}

// Name returns the node's display name. Without a configured name, that is the ID before Start, and the host
// name and client port afterwards.
func (n *Node) Name() string { return *n.name.Load() }
