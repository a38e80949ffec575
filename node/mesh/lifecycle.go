package mesh

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"shoal/membership"
	"shoal/node/transport"
)

// Listen opens the cluster port, if one is configured.
func (m *Mesh) Listen(ctx context.Context) error {
	o := &m.options().Cluster
	if o.Port == 0 {
		return nil
	}
	addr := net.JoinHostPort(o.Host, strconv.Itoa(max(o.Port, 0)))
	l, err := m.network.Listen(ctx, "tcp", addr)
	if err != nil {
		return fmt.Errorf("listen on %s: %w", addr, err)
	}
	m.setListener(l)
	return nil
}

func (m *Mesh) setListener(l net.Listener) {
	o := &m.options().Cluster
	m.listener = l
	m.routeHost, m.routePort = o.Host, m.listener.Addr().(*net.TCPAddr).Port
	if o.Advertise != "" {
		host, port, _ := transport.SplitAdvertised(o.Advertise) // was validated
		m.routeHost = host
		if port != 0 {
			m.routePort = port
		}
	}
	m.members.encrypted = !o.NoGossip && len(m.gossipKeys(o)) > 0
}

// Start accepts and dials peers until running ends. The cluster port must be open. Start waits for the interest of
// the peers, so that the first message of the first client reaches all subscribers.
func (m *Mesh) Start(running context.Context) error {
	opts := &m.options().Cluster
	m.requests.start(running)
	if name, fixed := m.cluster.get(); fixed {
		m.log.Info("Cluster name is " + name)
	} else {
		m.log.Info("Cluster name was not configured, the servers agree on one")
	}
	m.log.Info("Listening for route connections on " + m.Addr().String())
	if opts.TLS != nil && opts.TLS.Config().InsecureSkipVerify {
		m.log.Warn("The certificates of servers that this one connects to are not verified, because insecure is set")
	}
	for _, u := range opts.Routes {
		m.targets.addConfigured(u)
	}
	if !opts.NoGossip {
		switch err := m.members.start(running); {
		case err == nil:
			m.engine.Goroutines.Go(func() { m.members.run(running) })
		case len(opts.Join) > 0 && m.inherited == nil:
			return fmt.Errorf("gossip: %w", err)
		default:
			m.log.Warn("This node does not gossip", "error", err)
		}
	}
	if m.inherited != nil {
		m.resume()
	}
	if text := m.openPortWarning(m.listener.Addr().(*net.TCPAddr)); text != "" {
		m.log.Warn(text)
	}
	m.engine.Goroutines.Go(func() { m.peerLog.run(running) })
	m.engine.Goroutines.Go(func() { m.acceptRoutes(running) })
	m.engine.Goroutines.Go(func() { m.runDialer(running) })
	if m.inherited == nil {
		m.readiness.wait(running, opts.ReadyTimeout)
		m.SetState(membership.Active)
	}
	return nil
}

// clusterPort returns the number of the port for routes and gossip.
func (m *Mesh) clusterPort() int { return m.listener.Addr().(*net.TCPAddr).Port }

// acceptRoutes accepts peers until the listener is closed.
func (m *Mesh) acceptRoutes(ctx context.Context) {
	m.acceptor.Run(ctx, m.engine.WithSpareFile(m.listener), m.log, "peer", func(nc net.Conn) {
		r := m.newRoute(nc, nil)
		if !m.routes.add(r) {
			r.discard()
			return
		}
		if m.engine.OutOfFiles() {
			m.host.FreeFile()
		}
		r.ticket = m.lobby.Enter(r.Addr(), r.evict)
		r.start()
	})
}

// Withdraw asks the peers to send neither clients nor messages for queue groups here. If leaving is true, it also
// closes the cluster port, and the peers stop dialing this server.
func (m *Mesh) Withdraw(leaving bool) {
	if m.listener == nil {
		return
	}
	if leaving {
		m.listener.Close()
	}
	m.broker.WithdrawQueues()
	info := m.routeInfo(nil)
	info.LameDuck = true
	info.Shoal.Leaving = leaving
	m.routes.broadcast(info.Append(nil))
}

// Addr returns the address of the listener for routes, or nil if there is none.
func (m *Mesh) Addr() net.Addr {
	if m.listener == nil {
		return nil
	}
	return m.listener.Addr()
}

// Close leaves the cluster, after Withdraw(true). While the goodbye spreads by gossip, it calls finish, which may
// still send messages to peers. Then it closes all routes and streams, and waits for the stream handlers.
// The caller waits for the goroutines of the engine.
func (m *Mesh) Close(finish func()) {
	var notified []string
	for _, r := range m.routes.perPeer() {
		notified = append(notified, r.peer().ID)
	}
	var left sync.WaitGroup
	left.Go(func() { m.members.leave(notified) })
	finish()
	m.routes.close(&transport.Ending{Reason: transport.ReasonServerShutdown})
	m.streams.close()
	m.streams.handlers.Wait()
	left.Wait()
	m.members.close()
}

// Cut closes all routes and streams at once, drops their backlog, and refuses new ones.
func (m *Mesh) Cut() {
	e := &transport.Ending{Reason: transport.ReasonServerShutdown}
	m.streams.close()
	m.routes.refuse(e)
	for _, r := range m.routes.connections() {
		r.Cut(e)
	}
}

// Stuck reports whether one connection blocks the accept loop of the cluster port.
func (m *Mesh) Stuck(now time.Time) bool { return m.acceptor.Stuck(now) }

// fail stops the server.
func (m *Mesh) fail(err error) {
	m.failed.Store(true)
	m.host.Fail(err)
}
