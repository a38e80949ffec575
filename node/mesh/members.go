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

// members ties the node to the gossip of its cluster. Gossip proposes whom to have a route to, and
// whom to distrust; the route's own PING decides.
type members struct {
	mesh    *Mesh
	cluster atomic.Pointer[membership.Cluster] // nil while the node does not gossip
	packets net.PacketConn
	local   bool        // gossip stays on this machine; does not change once gossip has begun
	sealed  bool        // gossip is encrypted, likewise
	route   string      // address for routes that gossip tells others, likewise
	settled atomic.Bool // who was found at the start is known to the dialer
	quiet   quietRoutes
	missing missing
	drift   driftLog
	alone   alone
}

// membersTick is how often the node looks at the members although nothing is said to have changed.
const membersTick = 2 * time.Second

// start begins to gossip. It fails if the node cannot: routes that are configured work all the same.
func (m *members) start(ctx context.Context) error {
	n := m.mesh
	opts := &n.options().Cluster
	advertise, err := m.advertise(ctx)
	if err != nil {
		return err
	}
	keys := n.gossipKeys(opts)
	host := opts.Host
	if len(keys) == 0 && !opts.InsecureGossip && !advertise.Addr().IsLoopback() {
		m.local = true
		advertise = netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), uint16(n.clusterPort()))
		host = advertise.Addr().String()
	}
	m.route = net.JoinHostPort(advertise.Addr().String(), strconv.Itoa(int(advertise.Port())))
	addr := net.JoinHostPort(host, strconv.Itoa(n.clusterPort()))
	if m.packets, err = n.network.ListenPacket(ctx, "udp", addr); err != nil {
		n.log.Warn("Gossip has no UDP port, and goes over TCP", "error", err)
		m.packets = nil
	}
	var client string
	if urls, _ := n.host.ClientURLs(); len(urls) > 0 && !opts.NoAdvertise {
		client = urls[0]
	}
	cluster, err := membership.Start(ctx, membership.Options{
		ID:             n.id,
		Name:           n.host.Name(),
		GeneratedName:  n.options().ServerName == "",
		Cluster:        n.cluster.get,
		Version:        n.options().Version,
		Route:          m.route,
		Client:         client,
		Advertise:      advertise,
		Profile:        opts.GossipProfile,
		Join:           opts.Join,
		StateDir:       opts.StateDir,
		Keys:           keys,
		SaveKeys:       opts.KeepGossipKeys,
		Packets:        m.packets,
		Dial:           n.dialGossip,
		ReachedByPeers: n.isReached,
		OnStop:         func() { n.fail(errGossipStopped) },
		Logger:         n.log,
	})
	if err != nil {
		if m.packets != nil {
			m.packets.Close()
		}
		return err
	}
	m.cluster.Store(cluster)
	if err := cluster.SetTag(driftTag, digests(n.options().Settings)); err != nil {
		n.log.Warn("Others will not see whether this server is configured like them", "error", err)
	}
	return nil
}

// knows reports whether a peer is a member that lives, in the same gossip as this node.
func (m *members) knows(peer *wire.ServerInfo) bool {
	c := m.cluster.Load()
	if c == nil || !isShoal(peer) || peer.Shoal.Gossip != membership.Version {
		return false
	}
	member, ok := c.Member(peer.ID)
	return ok && member.IsLive()
}

// isSettled reports whether who was found at the start is known to the dialer.
func (m *members) isSettled() bool { return m.cluster.Load() == nil || m.settled.Load() }

// run brings the dialer and the routes in line with what gossip says until ctx ends.
func (m *members) run(ctx context.Context) {
	c := m.cluster.Load()
	tick := time.NewTicker(membersTick)
	defer tick.Stop()
	for {
		m.apply(time.Now())
		select {
		case <-ctx.Done():
			return
		case <-c.Changed():
		case <-tick.C:
		}
	}
}

// apply does what follows from the members as they are now.
func (m *members) apply(now time.Time) {
	n, c := m.mesh, m.cluster.Load()
	contacted := c.Contacted() // before the members are looked at
	for _, member := range c.Members() {
		if member.Self {
			continue
		}
		m.follow(&member, now)
	}
	m.quiet.try(n, now)
	m.missing.update(n, c, now)
	m.drift.update(n, c.Members(), now)
	n.peerLog.wake()
	n.host.StateSaved(c.StateError())
	if contacted || len(n.options().Cluster.Join) == 0 || c.Health().LastJoinError != "" {
		if !m.settled.Swap(true) {
			n.readiness.check()
		}
	}
}

// follow does what follows from one member. What gossip says is only a reason to look: whether messages go to a
// peer, and whether its route stays, is up to what comes over the route.
func (m *members) follow(member *membership.Member, now time.Time) {
	n := m.mesh
	routes := n.routes.to(member.ID)
	switch member.Liveness {
	case membership.Alive:
		if member.Route != "" {
			n.targets.propose(now, member.ID, member.Route, member.Since)
		}
	case membership.Suspect:
		for _, r := range routes {
			r.Watch()
			r.probe(suspectTime)
		}
	case membership.Failed:
		for _, r := range routes {
			within := failedTime
			if r.reach() == unreachable {
				within = 0
			}
			r.Watch()
			r.probe(within)
		}
	case membership.Left:
		// It closes its routes itself when all that its clients have sent is on its way.
		n.targets.left(member.ID)
		for _, r := range routes {
			r.probe(failedTime)
		}
	}
}

// How long a route to a member may take to answer that others suspect, or that has failed. A suspicion
// alone is no reason to cut a route: on a network that loses packets there are many, and the answer can be
// behind messages that TCP needs long for.
const (
	suspectTime = slowTime
	failedTime  = 1500 * time.Millisecond
)

// version returns the version of gossip that the node speaks, 0 if it does not gossip.
func (m *members) version() int {
	if m.cluster.Load() == nil {
		return 0
	}
	return membership.Version
}

// reaches reports whether the node may gossip with a server at that address.
func (m *members) reaches(addr string) bool {
	at, err := netip.ParseAddrPort(addr)
	return !m.local || err != nil || at.Addr().Unmap().IsLoopback()
}

// stream takes a stream of gossip that was accepted on the cluster port. It calls proved when the other side has
// shown that it belongs to the cluster.
func (m *members) stream(nc net.Conn, proved func()) {
	c := m.cluster.Load()
	switch {
	case c == nil:
	case !m.reaches(nc.RemoteAddr().String()):
		m.mesh.log.Debug("Refused gossip of another machine, since there is neither a password nor a gossip key here", "from", nc.RemoteAddr())
	default:
		c.ServeStream(nc, proved)
		return
	}
	nc.Close()
}

// errGossipStopped is why a node stops whose gossip has: the others would take it for dead, and go on without
// it, while its clients would not notice.
var errGossipStopped = errors.New("gossip has stopped by itself, start the server again")

// SetState publishes the state of this server by gossip.
func (n *Mesh) SetState(s membership.State) {
	c := n.Membership()
	if c == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err := c.SetState(ctx, s); err != nil {
		n.log.Debug("Gossip did not take the new state", "state", s, "error", err)
	}
}

// leave says goodbye to the other members, if there is somebody to hear it. Those who are told by a route know it.
func (m *members) leave(told []string) {
	c := m.cluster.Load()
	if c == nil || !c.Health().Joined {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	if err := c.Leave(ctx, told...); err != nil {
		m.mesh.log.Debug("Gossip did not say goodbye", "error", err)
	}
}

// leaves notes that a peer has said that it is about to stop.
func (m *members) leaves(id string) {
	if c := m.cluster.Load(); c != nil {
		c.MarkLeaving(id)
	}
}

// close ends gossip.
func (m *members) close() {
	c := m.cluster.Load()
	if c == nil {
		return
	}
	if err := c.Close(); err != nil {
		m.mesh.log.Debug("Gossip did not end well", "error", err)
	}
	if m.packets != nil {
		m.packets.Close()
	}
}

// advertise returns the address for gossip that others are told: what is configured, or the address
// that the node listens on, or, if that is a wildcard, the one that leads to others.
func (m *members) advertise(ctx context.Context) (netip.AddrPort, error) {
	n := m.mesh
	host := n.routeHost
	if ip, err := netip.ParseAddr(host); err == nil && ip.IsUnspecified() {
		var ok bool
		if host, ok = outward(ctx, n.network, &n.options().Cluster); !ok {
			n.log.Warn("This machine has only loopback addresses, so other machines will not find this server by gossip: " +
				"restart it when there is a network, or use --cluster_advertise")
		}
	}
	if opts := &n.options().Cluster; isLoopback(host) && opts.Advertise == "" {
		if source, _ := outward(ctx, n.network, opts); !isLoopback(source) {
			n.log.Warn(fmt.Sprintf("This server listens for others on %s alone, where those on other machines cannot reach it: "+
				"add --cluster nats://0.0.0.0:%d", host, n.routePort))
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
	return netip.AddrPortFrom(ip, uint16(n.routePort)), nil
}

// list returns all known members, or nil without gossip.
func (m *members) list() []membership.Member {
	if c := m.cluster.Load(); c != nil {
		return c.Members()
	}
	return nil
}

// Membership returns the gossip of the node, nil if it does not gossip.
func (n *Mesh) Membership() *membership.Cluster { return n.members.cluster.Load() }
