package mesh

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"strings"
	"time"

	"shoal/membership"
	"shoal/node/transport"
	"shoal/wire"
)

// The cluster port serves routes and, if the node is a member of a gossiping cluster, the streams of
// gossip. Whoever accepts sends INFO in any case; the first line of the other side tells them apart:
// CONNECT for a route, and for gossip this one.
var gossipLine = fmt.Sprintf("%s %d\r\n", gossipWord, membership.Version)

const gossipWord = "GOSSIP"

// errOldGossip is why a stream of gossip is refused that another version of shoal has opened. There will be a
// route instead.
var errOldGossip = errors.New("it gossips as another version of shoal does")

// beginsGossip reports whether a connection that was accepted begins as a stream of gossip, and as an error that
// it is one of another version.
func beginsGossip(b []byte) (bool, error) {
	if !bytes.HasPrefix(b, []byte(gossipWord)) {
		return false, nil
	}
	if !bytes.HasPrefix(b, []byte(gossipLine)) {
		return false, &transport.Ending{Reason: transport.ReasonClientClosed, Err: errOldGossip}
	}
	return true, nil
}

// handOver gives the connection to the gossip of the node.
func (r *route) handOver(nc net.Conn, unread []byte) {
	rest := unread[len(gossipLine):]
	r.mesh.engine.Alarms.Cancel(&r.handshake)
	r.mesh.routes.forget(r)
	leave := func() { r.newcomer.Leave() }
	r.mesh.members.stream(&prefixedConn{Conn: nc, r: io.MultiReader(bytes.NewReader(rest), nc), closed: leave}, leave)
}

// prefixedConn is a connection of which some bytes have been read already.
type prefixedConn struct {
	net.Conn
	r      io.Reader
	closed func() // called when it is closed, nil if nobody wants to know
}

func (c *prefixedConn) Read(b []byte) (int, error) { return c.r.Read(b) }

func (c *prefixedConn) Close() error {
	if c.closed != nil {
		c.closed()
	}
	return c.Conn.Close()
}

// dialGossip opens a stream of gossip to the cluster port of another node. The deadline of ctx bounds
// the handshake. A server that does not gossip with this node is reported as a [NoGossipError], and if somebody has
// named its address, it becomes a configured route.
func (n *Mesh) dialGossip(ctx context.Context, addr string, named bool) (_ net.Conn, err error) {
	nc, err := n.network.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			nc.Close()
		}
	}()
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(handshakeTime)
	}
	stream, err := n.encryptGossip(nc, addr, deadline)
	if err != nil {
		return nil, err
	}
	if err := nc.SetDeadline(deadline); err != nil {
		return nil, err
	}
	const maxInfo = 256 << 10
	r := bufio.NewReaderSize(io.LimitReader(stream, maxInfo), 4<<10)
	line, err := r.ReadString('\n')
	if errors.Is(err, io.EOF) && n.options().Cluster.TLS == nil {
		err = errNoInfo
	}
	if err != nil {
		return nil, fmt.Errorf("read INFO from %s: %w", addr, err)
	}
	arg, ok := strings.CutPrefix(line, "INFO ")
	if !ok {
		return nil, fmt.Errorf("%s is not the cluster port of a server: it says %.40q", addr, line)
	}
	info, err := wire.ParseInfo([]byte(arg))
	if err != nil {
		return nil, fmt.Errorf("INFO from %s: %w", addr, err)
	}
	if err := checkClusterPort(info); err != nil {
		return nil, err
	}
	if why := n.silentFor(info, nc.RemoteAddr().String()); why != "" {
		if named {
			n.joinRoute(addr, nameIn(info), why)
		}
		return nil, &NoGossipError{Addr: addr, Name: nameIn(info), Why: why}
	}
	if _, err := io.WriteString(stream, gossipLine); err != nil {
		return nil, err
	}
	if err := nc.SetDeadline(time.Time{}); err != nil {
		return nil, err
	}
	rest, err := r.Peek(r.Buffered())
	if err != nil {
		return nil, err
	}
	return &prefixedConn{Conn: stream, r: io.MultiReader(bytes.NewReader(bytes.Clone(rest)), stream)}, nil
}

// silentFor returns why the node does not gossip with the server that has sent an INFO, empty if it does.
func (n *Mesh) silentFor(info *wire.ServerInfo, addr string) string {
	switch {
	case !isShoal(info):
		return "is no shoal node"
	case info.Shoal.Gossip == 0:
		return "does not gossip, or as an older version of shoal does"
	case info.Shoal.Gossip != membership.Version:
		return "gossips as another version of shoal does"
	case info.Shoal.GossipEncrypted != n.members.sealed && info.AuthRequired && n.options().Cluster.wantsPassword():
		return "encrypts gossip and this server does not, or the other way round, until both have been restarted"
	case !n.members.reaches(addr):
		return "is on another machine, and there is neither a password nor a gossip key"
	}
	return ""
}

// joinRoute takes the address of a server that does not gossip with this node as that of a route.
func (n *Mesh) joinRoute(addr, name, why string) {
	u := &url.URL{Scheme: "nats", Host: addr}
	if c := &n.options().Cluster; c.User != "" && !c.hashed() {
		u.User = url.UserPassword(c.User, c.Password)
	}
	if n.targets.find(u, time.Now()) {
		n.log.Info("A server of join gets a route alone, because it "+why, "name", name, "addr", addr)
	}
	n.wakeDialer()
}

// NoGossipError says that a cluster port belongs to a server that does not gossip with this one.
type NoGossipError struct{ Addr, Name, Why string }

// Error implements error.
func (e *NoGossipError) Error() string { return e.Addr + " (" + e.Name + ") " + e.Why }

// Unwrap returns what package membership knows it by.
func (e *NoGossipError) Unwrap() error { return membership.ErrNoGossip }
