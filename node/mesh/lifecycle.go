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
func (n *Mesh) Listen(ctx context.Context) error {
	o := &n.options().Cluster
	if o.Port == 0 {
		return nil
	}
	addr := net.JoinHostPort(o.Host, strconv.Itoa(max(o.Port, 0)))
	l, err := n.network.Listen(ctx, "tcp", addr)
	if err != nil {
		return fmt.Errorf("listen on %s: %w", addr, err)
	}
	n.listener = l
	n.routeHost, n.routePort = o.Host, n.listener.Addr().(*net.TCPAddr).Port
	if o.Advertise != "" {
		host, port, _ := transport.SplitAdvertised(o.Advertise) // was validated
		n.routeHost = host
		if port != 0 {
			n.routePort = port
		}
	}
	n.members.sealed = !o.NoGossip && len(n.gossipKeys(o)) > 0
	return nil
}

// Start accepts and dials peers until running ends. The cluster port must be open. Start waits for the interest of
// the peers, so that the first message of the first client reaches all subscribers.
func (n *Mesh) Start(running context.Context) error {
	opts := &n.options().Cluster
	n.asks.start(running)
	if name, fixed := n.cluster.get(); fixed {
		n.log.Info("Cluster name is " + name)
	} else {
		n.log.Info("Cluster name was not configured, the servers agree on one")
	}
	n.log.Info("Listening for route connections on " + n.Addr().String())
	if opts.TLS != nil && opts.TLS.Config().InsecureSkipVerify {
		n.log.Warn("The certificates of servers that this one connects to are not verified, as insecure wants it")
	}
	for _, u := range opts.Routes {
		n.targets.configure(u)
	}
	if !opts.NoGossip {
		switch err := n.members.start(running); {
		case err == nil:
			n.engine.Goroutines.Go(func() { n.members.run(running) })
		case len(opts.Join) > 0:
			return fmt.Errorf("gossip: %w", err)
		default:
			n.log.Warn("This node does not gossip", "error", err)
		}
	}
	for _, r := range n.routes.list() {
		n.rememberPeer(r) // gossip does not know restored routes yet
	}
	if text := n.openPort(n.listener.Addr().(*net.TCPAddr)); text != "" {
		n.log.Warn(text)
	}
	n.engine.Goroutines.Go(func() { n.peerLog.run(running) })
	n.engine.Goroutines.Go(func() { n.acceptRoutes(running) })
	n.engine.Goroutines.Go(func() { n.dialAll(running) })
	n.readiness.wait(running, opts.ReadyTimeout)
	n.SetState(membership.Active)
	return nil
}

// clusterPort returns the number of the port for routes and gossip.
func (n *Mesh) clusterPort() int { return n.listener.Addr().(*net.TCPAddr).Port }

// acceptRoutes accepts peers until the listener is closed.
func (n *Mesh) acceptRoutes(ctx context.Context) {
	n.acceptor.Run(ctx, n.engine.WithSpareFile(n.listener), n.log, "peer", func(nc net.Conn) {
		r := n.newRoute(nc, nil)
		if !n.routes.add(r) {
			r.discard()
			return
		}
		if n.engine.OutOfFiles() {
			n.host.FreeFile()
		}
		r.newcomer = n.strangers.Enter(r.Addr(), r.giveWay)
		r.begin()
	})
}

// Withdraw asks the peers to send neither clients nor messages for queue groups here. If leaving is true, it also
// closes the cluster port, and the peers stop dialing this server.
func (n *Mesh) Withdraw(leaving bool) {
	if n.listener == nil {
		return
	}
	if leaving {
		n.listener.Close()
	}
	n.broker.WithdrawQueues()
	info := n.routeInfo(nil)
	info.LameDuck = true
	info.Shoal.Leaving = leaving
	n.routes.broadcast(info.Append(nil))
}

// Addr returns the address of the listener for routes, or nil if there is none.
func (n *Mesh) Addr() net.Addr {
	if n.listener == nil {
		return nil
	}
	return n.listener.Addr()
}

// Close leaves the cluster, after Withdraw(true). While the goodbye spreads by gossip, it calls finish, which may
// still send messages to peers. Then it closes all routes and streams, and waits for the stream handlers.
// The caller waits for the goroutines of the engine.
func (n *Mesh) Close(finish func()) {
	var notified []string
	for _, r := range n.routes.list() {
		notified = append(notified, r.peer().ID)
	}
	var left sync.WaitGroup
	left.Go(func() { n.members.leave(notified) })
	finish()
	n.routes.close(&transport.Ending{Reason: transport.ReasonServerShutdown})
	n.streams.close()
	n.streams.handlers.Wait()
	left.Wait()
	n.members.close()
}

// Cut closes all routes and streams at once, drops their backlog, and refuses new ones.
func (n *Mesh) Cut() {
	e := &transport.Ending{Reason: transport.ReasonServerShutdown}
	n.streams.close()
	n.routes.refuse(e)
	for _, r := range n.routes.everyone() {
		r.Cut(e)
	}
}

// Stuck reports whether one connection blocks the accept loop of the cluster port.
func (n *Mesh) Stuck(now time.Time) bool { return n.acceptor.Stuck(now) }

// fail stops the server.
func (n *Mesh) fail(err error) {
	n.failed.Store(true)
	n.host.Fail(err)
}
