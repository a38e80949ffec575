package clients

import (
	"bytes"
	"log/slog"
	"net"
	"time"

	"shoal/node/transport"
	"shoal/wire"
)

// serve greets a new client and starts the goroutine that reads it.
func (s *Server) accept(nc net.Conn) {
	o := s.options()
	c := s.newClient(nc, nil)
	c.awaitsProxy.Store(o.ProxyProtocol)
	s.greet(c, o.TLS)
}

// greet is serve for a client whose connection may yet have to be encrypted.
func (s *Server) greet(c *client, t *transport.TLSOptions) {
	if s.engine.OutOfFiles() {
		s.relieveShortage()
	}
	refused := s.clients.add(c)
	if t == nil || !t.HandshakeFirst {
		if refused == nil {
			c.sendInfo()
		} else {
			c.sendAway()
		}
	}
	if refused != nil {
		c.End(refused)
		s.engine.Goroutines.Go(func() { c.Serve(nil) })
		return
	}
	c.run(func() error { return c.handshake(t) })
}

// handshake reads the header of a proxy and agrees on TLS, where these are configured.
func (c *client) handshake(t *transport.TLSOptions) error {
	if c.awaitsProxy.Load() {
		if err := c.readProxyHeader(); err != nil {
			return err
		}
		c.awaitsProxy.Store(false)
		c.server.clients.relocate(c)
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
	return c.server.clientInfo(c, c.server.urls.get(c.web != nil), false)
}

// newClient is newClient for one that has come by web.
func (s *Server) newClient(nc net.Conn, web *webRequest) *client {
	c := &client{server: s, options: wire.DefaultConnect, web: web, presumed: true}
	if web != nil {
		c.Via = web.forwarded
	}
	c.Open(s.broker, nc, c)
	c.begins()
	s.totalConnections.Add(1)
	c.Log(slog.LevelDebug, c.kind()+" connection created")
	return c
}

// begin starts the alarms of a registered client, which is as good as connected.
func (c *client) begin() {
	s := c.server
	c.ping.Fire, c.login.Fire = c.checkPing, c.checkLogin
	s.broker.BlockReload()
	defer s.broker.UnblockReload()
	opts := s.options()
	c.EndUnpinned(c.tlsOptions(opts)) // a reload may have come during the handshake
	c.presume(opts)
	s.engine.Alarms.Set(&c.ping, time.Now().Add(c.pingInterval(opts)))
	c.limitLogin(opts)
	c.begun.Store(true)
}

// relieveShortage is called when no descriptor is left. It says why clients are refused, and ends a connection that may never
// become that of a client.
func (s *Server) relieveShortage() {
	if s.refusedLines.Allow(time.Now(), "descriptors") {
		s.log.Error("No file descriptor is left for another connection, so clients are refused. Raise LimitNOFILE or ulimit -n")
	}
	if c := s.webRequests.Shed(0); c != nil {
		c.Evict()
	}
}

// ServeConn serves a client within the process on nc, without TLS. It returns at once. If the client is refused,
// ServeConn closes nc and returns the reason.
func (s *Server) ServeConn(nc net.Conn) error {
	c := s.newClient(nc, nil)
	c.inProcess = true
	if refused := s.clients.add(c); refused != nil {
		c.Cut(refused)
		c.Serve(nil)
		return refused
	}
	c.sendInfo()
	c.begin()
	c.run(nil)
	return nil
}

// run starts the reader of a registered client.
func (c *client) run(handshake func() error) {
	go func() {
		defer c.server.engine.Goroutines.Done() // registry.add has counted the goroutine
		c.Serve(handshake)
	}()
}

// FreeFiles ends one WebSocket request and one client that has not logged in, if there are any. The node calls it
// when another port needs a file descriptor.
func (s *Server) FreeFiles() {
	s.relieveShortage()
	s.clients.makeRoom()
}
