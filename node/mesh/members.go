package mesh

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"sync/atomic"
	"time"

	"shoal/membership"
	"shoal/wire"
)

// members connects the mesh to gossip. Gossip suggests which servers to dial and which routes to probe. Only
// a route's own ping decides whether it is closed.
type members struct {
	mesh        *Mesh
	cluster     atomic.Pointer[membership.Cluster] // nil without gossip
	packets     net.PacketConn
	predecessor *membership.Snapshot // the gossip of the process before an upgrade, or nil
	local       bool                 // gossip stays on this machine; set before gossip starts
	encrypted   bool                 // gossip is encrypted; set by Listen
	route       string               // the cluster address that gossip advertises; set before gossip starts
	settled     atomic.Bool          // the initial members have been added to the targets
	idle        idlePinger
	missing     missing
	drift       driftLog
	alone       alone
}

// membersInterval is how often the members are checked if gossip signals no change.
const membersInterval = 2 * time.Second

// start starts gossip. Configured routes work even if it fails.
func (g *members) start(ctx context.Context) error {
	m := g.mesh
	opts := &m.options().Cluster
	advertise, err := g.advertise(ctx)
	if err != nil {
		return err
	}
	keys := m.gossipKeys(opts)
	host := opts.Host
	if len(keys) == 0 && !opts.InsecureGossip && !advertise.Addr().IsLoopback() {
		g.local = true
		advertise = netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), uint16(m.clusterPort()))
		host = advertise.Addr().String()
	}
	g.route = net.JoinHostPort(advertise.Addr().String(), strconv.Itoa(int(advertise.Port())))
	addr := net.JoinHostPort(host, strconv.Itoa(m.clusterPort()))
	if g.packets == nil {
		if g.packets, err = m.network.ListenPacket(ctx, "udp", addr); err != nil {
			m.log.Warn("Gossip has no UDP port, and goes over TCP", "error", err)
			g.packets = nil
		}
	}
	var client string
	if urls, _ := m.host.ClientURLs(); len(urls) > 0 && !opts.NoAdvertise {
		client = urls[0]
	}
	cluster, err := membership.Start(ctx, membership.Options{
		ID:             m.id,
		Name:           m.host.Name(),
		GeneratedName:  m.options().ServerName == "",
		Cluster:        m.cluster.get,
		Version:        m.options().Version,
		Route:          g.route,
		Client:         client,
		Advertise:      advertise,
		Profile:        opts.GossipProfile,
		Join:           opts.Join,
		StateDir:       opts.StateDir,
		Keys:           keys,
		SaveKeys:       opts.KeepGossipKeys,
		Packets:        g.packets,
		Predecessor:    g.predecessor,
		Dial:           m.dialGossip,
		ReachedByPeers: m.isReachedByPeers,
		OnStop:         func() { m.fail(errGossipStopped) },
		Logger:         m.log,
	})
	if err != nil {
		if g.packets != nil {
			g.packets.Close()
		}
		return err
	}
	g.cluster.Store(cluster)
	if err := cluster.SetTag(driftTag, digests(m.options().Settings)); err != nil {
		m.log.Warn("Cannot publish the digest of the settings by gossip", "error", err)
	}
	return nil
}

// isLive reports whether a peer is a live member.
func (g *members) isLive(peer *wire.ServerInfo) bool {
	c := g.cluster.Load()
	if c == nil || !isShoal(peer) || peer.Shoal.Gossip != membership.Version {
		return false
	}
	member, ok := c.Member(peer.ID)
	return ok && member.IsLive()
}

// isSettled reports whether the initial members have been added to the targets.
func (g *members) isSettled() bool { return g.cluster.Load() == nil || g.settled.Load() }

// run applies the member list to the dialer and the routes until ctx ends.
func (g *members) run(ctx context.Context) {
	c := g.cluster.Load()
	tick := time.NewTicker(membersInterval)
	defer tick.Stop()
	for {
		g.apply(time.Now())
		select {
		case <-ctx.Done():
			return
		case <-c.Changed():
		case <-tick.C:
		}
	}
}

// apply updates the targets, the probes and the health reports from the current members.
func (g *members) apply(now time.Time) {
	m, c := g.mesh, g.cluster.Load()
	contacted := c.Contacted() // read first, so that the list is at least as new
	for _, member := range c.Members() {
		if member.Self {
			continue
		}
		g.applyMember(&member, now)
	}
	g.idle.pingNext(m, now)
	g.missing.update(m, c, now)
	g.drift.update(m, c.Members(), now)
	m.peerLog.wake()
	m.host.StateSaved(c.StateError())
	if contacted || len(m.options().Cluster.Join) == 0 || c.Health().LastJoinError != "" {
		if !g.settled.Swap(true) {
			m.readiness.check()
		}
	}
}

// applyMember dials or probes one member. Gossip only triggers the check. The traffic on a route decides
// whether it stays and gets messages.
func (g *members) applyMember(member *membership.Member, now time.Time) {
	m := g.mesh
	routes := m.routes.to(member.ID)
	switch member.Liveness {
	case membership.Alive:
		if member.Route != "" {
			m.targets.addMember(now, member.ID, member.Route, member.Since)
		}
	case membership.Suspect:
		for _, r := range routes {
			r.Watch()
			r.probe(suspectTimeout)
		}
	case membership.Failed:
		for _, r := range routes {
			within := failedTimeout
			if r.reach() == unreachable {
				within = 0
			}
			r.Watch()
			r.probe(within)
		}
	case membership.Left:
		// The member closes its routes itself after it has forwarded the last messages of its clients.
		m.targets.removeDiscovered(member.ID)
		for _, r := range routes {
			r.probe(failedTimeout)
		}
	}
}

// The probe timeouts for suspected and for failed members. Suspicion alone does not cut a route: it is
// frequent on a lossy network, where the PONG may also be queued behind slow data.
const (
	suspectTimeout = slowTimeout
	failedTimeout  = 1500 * time.Millisecond
)

// version returns the version of gossip that the node speaks, 0 if it does not gossip.
func (g *members) version() int {
	if g.cluster.Load() == nil {
		return 0
	}
	return membership.Version
}

// mayGossipWith reports whether gossip with the given address is allowed.
func (g *members) mayGossipWith(addr string) bool {
	at, err := netip.ParseAddrPort(addr)
	return !g.local || err != nil || at.Addr().Unmap().IsLoopback()
}

// serveStream passes an accepted stream to gossip, which calls proved when the peer has authenticated.
func (g *members) serveStream(nc net.Conn, proved func()) {
	c := g.cluster.Load()
	switch {
	case c == nil:
	case !g.mayGossipWith(nc.RemoteAddr().String()):
		g.mesh.log.Debug("Refused gossip of another machine, since there is neither a password nor a gossip key here", "from", nc.RemoteAddr())
	default:
		c.ServeStream(nc, proved)
		return
	}
	nc.Close()
}

// errGossipStopped stops a server whose gossip has ended. The others would consider it dead, and its clients
// would not notice.
var errGossipStopped = errors.New("gossip stopped unexpectedly, restart the server")

// SetState publishes the state of this server by gossip.
func (m *Mesh) SetState(s membership.State) {
	c := m.Membership()
	if c == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err := c.SetState(ctx, s); err != nil {
		m.log.Debug("Cannot publish the new state by gossip", "state", s, "error", err)
	}
}

// leave says goodbye to the other members, if there are any. The members in notified already know it from
// their routes.
func (g *members) leave(notified []string) {
	c := g.cluster.Load()
	if c == nil || !c.Health().Joined {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	if err := c.Leave(ctx, notified...); err != nil {
		g.mesh.log.Debug("Gossip did not say goodbye", "error", err)
	}
}

// markLeaving passes a peer's goodbye on to gossip.
func (g *members) markLeaving(id string) {
	if c := g.cluster.Load(); c != nil {
		c.MarkLeaving(id)
	}
}

// close ends gossip.
func (g *members) close() {
	if c := g.cluster.Load(); c != nil {
		if err := c.Close(); err != nil {
			g.mesh.log.Debug("Cannot close gossip", "error", err)
		}
	}
	if g.packets != nil {
		g.packets.Close()
	}
}

// advertise returns the gossip address: the configured one or the listening one. A wildcard is replaced by
// the source address towards the peers.
func (g *members) advertise(ctx context.Context) (netip.AddrPort, error) {
	m := g.mesh
	if g.predecessor != nil {
		return netip.ParseAddrPort(g.predecessor.Gossip) // members refuse a new address for a known ID
	}
	host := m.routeHost
	if ip, err := netip.ParseAddr(host); err == nil && ip.IsUnspecified() {
		var ok bool
		if host, ok = sourceAddress(ctx, m.network, &m.options().Cluster); !ok {
			m.log.Warn("This machine has only loopback addresses, so other machines will not find this server by gossip: " +
				"restart it when there is a network, or use --cluster_advertise")
		}
	}
	if opts := &m.options().Cluster; isLoopback(host) && opts.Advertise == "" {
		if source, _ := sourceAddress(ctx, m.network, opts); !isLoopback(source) {
			m.log.Warn(fmt.Sprintf("This server listens for peers only on %s, where other machines cannot reach it: "+
				"add --cluster nats://0.0.0.0:%d", host, m.routePort))
		}
	}
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return netip.AddrPort{}, err
	}
	ip := ips[0].Unmap()
	for _, other := range ips {
		if ip.Is6() && other.Unmap().Is4() {
			ip = other.Unmap()
		}
	}
	return netip.AddrPortFrom(ip, uint16(m.routePort)), nil
}

// list returns all known members, or nil without gossip.
func (g *members) list() []membership.Member {
	if c := g.cluster.Load(); c != nil {
		return c.Members()
	}
	return nil
}

// Membership returns the gossip of the node, nil if it does not gossip.
func (m *Mesh) Membership() *membership.Cluster { return m.members.cluster.Load() }
