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

// gossipLine is the first line of a gossip stream; see streams.go.
var gossipLine = fmt.Sprintf("%s %d\r\n", gossipWord, membership.Version)

const gossipWord = "GOSSIP"

// errOldGossip refuses a stream with another gossip version. The servers still form a route.
var errOldGossip = errors.New("it uses another gossip version")

// dialGossip opens a gossip stream to a cluster port. ctx bounds the handshake. If the server does not gossip
// with this one, it returns a [NoGossipError], and a configured address becomes a route target.
func (m *Mesh) dialGossip(ctx context.Context, addr string, configured bool) (net.Conn, error) {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, handshakeTimeout)
		defer cancel()
	}
	s, err := m.openStream(ctx, addr, addr, func(s *stream, _ *bufio.Reader, info *wire.ServerInfo) error {
		if why := m.noGossipReason(info, s.RemoteAddr().String()); why != "" {
			if configured {
				m.addSeedRoute(addr, displayName(info), why)
			}
			return &NoGossipError{Addr: addr, Name: displayName(info), Why: why}
		}
		_, err := io.WriteString(s, gossipLine)
		return err
	})
	if err != nil {
		return nil, err
	}
	return s, nil
}

// noGossipReason returns why gossip with the sender of info is impossible, or "".
func (m *Mesh) noGossipReason(info *wire.ServerInfo, addr string) string {
	switch {
	case !isShoal(info):
		return "is not a shoal node"
	case info.Shoal.Gossip == 0:
		return "does not gossip, or uses an older gossip version"
	case info.Shoal.Gossip != membership.Version:
		return "uses another gossip version"
	case info.Shoal.GossipEncrypted != m.members.encrypted && info.AuthRequired && m.options().Cluster.requiresPassword():
		return "encrypts gossip and this server does not, or the other way round, until both have been restarted"
	case !m.members.mayGossipWith(addr):
		return "is on another machine, and there is neither a password nor a gossip key"
	}
	return ""
}

// addSeedRoute dials a route to a seed that does not gossip with this server.
func (m *Mesh) addSeedRoute(addr, name, why string) {
	u := &url.URL{Scheme: "nats", Host: addr}
	if c := &m.options().Cluster; c.User != "" && !c.isHashed() {
		u.User = url.UserPassword(c.User, c.Password)
	}
	if m.targets.addResolved(u, time.Now()) {
		m.log.Info("A seed gets a route without gossip, because it "+why, "name", name, "addr", addr)
	}
	m.wakeDialer()
}

// NoGossipError reports a server that does not gossip with this one.
type NoGossipError struct{ Addr, Name, Why string }

// Error implements error.
func (e *NoGossipError) Error() string { return e.Addr + " (" + e.Name + ") " + e.Why }

// Unwrap returns [membership.ErrNoGossip].
func (e *NoGossipError) Unwrap() error { return membership.ErrNoGossip }

// admitGossip is the [admitFunc] of gossip. The stream stays in the lobby until gossip has authenticated it.
func admitGossip(r *route, version string) (func(*stream), error) {
	if version != strconv.Itoa(membership.Version) {
		return nil, &transport.Ending{Reason: transport.ReasonClientClosed, Err: errOldGossip}
	}
	return func(s *stream) { r.mesh.members.serveStream(s, func() { r.ticket.Leave() }) }, nil
}
