package node

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	"shoal/wire"
)

// Accepting reports whether there is room for another client: there are fewer than may be, and the process can
// have another descriptor.
func (n *Node) Accepting() bool { return !n.engine.OutOfFiles() && !n.clients.full() }

// serve greets a new client and starts the goroutine that reads it.
func (n *Node) serve(nc net.Conn) {
	o := n.options()
	c := n.newClient(nc)
	c.awaitsProxy.Store(o.ProxyProtocol)
	n.greet(c, o.TLS)
}

// greet is serve for a client whose connection may yet have to be encrypted.
func (n *Node) greet(c *client, t *TLSOptions) {
	if n.engine.OutOfFiles() {
		n.relieveShortage()
	}
	refused := n.clients.add(c)
	if t == nil || !t.HandshakeFirst {
		if refused == nil {
			c.sendInfo()
		} else {
			c.sendAway()
		}
	}
	if refused != nil {
		c.End(refused)
		n.engine.Goroutines.Go(func() { c.Serve(nil) })
		return
	}
	go func() {
		defer n.engine.Goroutines.Done() // clients.add has counted it
		c.Serve(func() error { return c.handshake(t) })
	}()
}

// handshake reads the header of a proxy and agrees on TLS, where these are configured.
func (c *client) handshake(t *TLSOptions) error {
	if c.awaitsProxy.Load() {
		if err := c.readProxyHeader(); err != nil {
			return err
		}
		c.awaitsProxy.Store(false)
		c.node.clients.relocate(c)
	}
	if t != nil {
		if err := c.agree(t); err != nil {
			return err
		}
	}
	c.begin()
	return nil
}

// sendInfo sends the first INFO.
func (c *client) sendInfo() { c.SendLine(c.firstInfo()) }

// sendAway sends INFO to a client that is refused. It tells where else to go, and an error without it would not be
// understood.
//
// The line ends without a carriage return. Most libraries do not mind, and read the error that follows. That for
// JavaScript would take no notice of the error after a complete INFO, nor of the end of the connection, and wait
// for 20 s. Now it gives up at once, and tries the next server.
func (c *client) sendAway() {
	c.SendLine(append(bytes.TrimRight(c.firstInfo(), "\r\n"), '\n'))
}

func (c *client) firstInfo() []byte {
	return c.node.clientInfo(c, c.node.urls.get(c.web != nil), false)
}

func (n *Node) newClient(nc net.Conn) *client { return n.newClientBy(nc, nil) }

// newClientBy is newClient for one that has come by web.
func (n *Node) newClientBy(nc net.Conn, web *webRequest) *client {
	c := &client{node: n, options: wire.DefaultConnect, web: web, presumed: true}
	if web != nil {
		c.Via = web.forwarded
	}
	c.Open(n.broker, nc, c)
	c.begins()
	n.totalConnections.Add(1)
	c.Log(slog.LevelDebug, c.kind()+" connection created")
	return c
}

// begin starts the alarms of a registered client, which is as good as connected.
func (c *client) begin() {
	n := c.node
	c.ping.Fire, c.login.Fire = c.checkPing, c.checkLogin
	n.broker.BlockReload()
	defer n.broker.UnblockReload()
	opts := n.options()
	c.EndUnpinned(c.tlsOptions(opts)) // a reload may have come during the handshake
	c.presume(opts)
	n.engine.Alarms.Set(&c.ping, time.Now().Add(c.pingInterval(opts)))
	c.limitLogin(opts)
	c.begun.Store(true)
}

// InProcessConn returns the client side of a connection to the node that uses no socket. It
// satisfies the InProcessServer option of nats.go. The node must be running.
func (n *Node) InProcessConn() (net.Conn, error) {
	if n.Addr() == nil {
		return nil, errors.New("the node has not been started")
	}
	ours, theirs := net.Pipe()
	c := n.newClient(ours)
	c.inProcess = true
	if refused := n.clients.add(c); refused != nil {
		c.Cut(refused)
		c.Serve(nil)
		return nil, refused
	}
	c.sendInfo()
	c.begin()
	go func() {
		defer n.engine.Goroutines.Done() // clients.add has counted it
		c.Serve(nil)
	}()
	return theirs, nil
}

// acceptRoutes accepts peers until the listener is closed.
func (n *Node) acceptRoutes(ctx context.Context) {
	n.routeDoor.Run(ctx, n.engine.WithSpareFile(n.routeListener), n.log, "peer", func(nc net.Conn) {
		r := n.newRoute(nc, nil)
		if !n.routes.add(r) {
			r.discard()
			return
		}
		if n.engine.OutOfFiles() {
			n.relieveShortage()
			n.clients.makeRoom()
		}
		r.newcomer = n.strangers.Enter(r.Addr(), r.giveWay)
		r.begin()
	})
}

// relieveShortage is called when no descriptor is left. It says why clients are refused, and ends a connection that may never
// become that of a client.
func (n *Node) relieveShortage() {
	if n.refusedLines.Allow(time.Now(), "descriptors") {
		n.log.Error("No file descriptor is left for another connection, so clients are refused. Raise LimitNOFILE or ulimit -n")
	}
	if c := n.webRequests.Shed(0); c != nil {
		c.Evict()
	}
}
