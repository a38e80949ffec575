package mesh

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"strconv"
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

// dialGossip opens a stream of gossip to the cluster port of another node. The deadline of ctx bounds
// the handshake. A server that does not gossip with this node is reported as a [NoGossipError], and if somebody has
// named its address, it becomes a configured route.
func (n *Mesh) dialGossip(ctx context.Context, addr string, configured bool) (net.Conn, error) {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, handshakeTime)
		defer cancel()
	}
	s, err := n.openStream(ctx, addr, addr, func(s *stream, _ *bufio.Reader, info *wire.ServerInfo) error {
		if why := n.silentFor(info, s.RemoteAddr().String()); why != "" {
			if configured {
				n.joinRoute(addr, nameIn(info), why)
			}
			return &NoGossipError{Addr: addr, Name: nameIn(info), Why: why}
		}
		_, err := io.WriteString(s, gossipLine)
		return err
	})
	if err != nil {
		return nil, err
	}
	return s, nil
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

// admitGossip is the [admitFunc] of gossip. The stream stays in the lobby until gossip has authenticated it.
func admitGossip(r *route, version string) (func(*stream), error) {
	if version != strconv.Itoa(membership.Version) {
		return nil, &transport.Ending{Reason: transport.ReasonClientClosed, Err: errOldGossip}
	}
	return func(s *stream) { r.mesh.members.stream(s, func() { r.newcomer.Leave() }) }, nil
}
