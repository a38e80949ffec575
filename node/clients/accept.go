package clients

import (
	"bytes"
	"cmp"
	"log/slog"
	"net"
	"time"

	"shoal/node/transport"
	"shoal/wire"
)

// accept serves a new connection to the client port.
func (s *Server) accept(nc net.Conn) {
	o := s.options()
	c := s.newClient(nc, nil)
	c.awaitsProxy.Store(o.ProxyProtocol)
	s.greet(c, o.TLS)
}

// greet registers a client, sends INFO unless TLS comes first, and starts the reader. t is nil if no TLS
// handshake follows.
func (s *Server) greet(c *client, t *transport.TLSOptions) {
	if s.engine.OutOfFiles() {
		s.handleOutOfFiles()
	}
	refused := redirected
	if c.web != nil || s.admitsAddress(c.IP(), false) {
		refused = s.clients.add(c)
	}
	if t == nil || !t.HandshakeFirst {
		if refused == nil {
			c.sendInfo()
		} else {
			c.sendRefusalInfo()
		}
	}
	if refused != nil {
		c.refuse(refused)
		return
	}
	c.run(func() error { return c.handshake(t) })
}

// refuse ends a client that is not registered.
func (c *client) refuse(e *transport.Ending) {
	c.End(e)
	c.server.engine.Goroutines.Go(func() { c.Serve(nil) })
}

// handshake reads the PROXY header and negotiates TLS, if they are configured.
func (c *client) handshake(t *transport.TLSOptions) error {
	if c.awaitsProxy.Load() {
		if err := c.readProxyHeader(); err != nil {
			return err
		}
		c.awaitsProxy.Store(false)
		c.server.clients.updateAddr(c)
	}
	if t != nil {
		if err := c.negotiateTLS(t); err != nil {
			return err
		}
	}
	c.finishHandshake()
	return nil
}

// sendInfo sends the first INFO.
func (c *client) sendInfo() { c.SendLine(c.firstInfo()) }

// sendRefusalInfo sends INFO to a refused client. It lists other servers, and libraries expect it before an
// error.
//
// The line ends without a carriage return. Most libraries accept that and read the error that follows. After a
// complete INFO, the JavaScript library would ignore both the error and the close, and wait for 20 s. This way
// it tries the next server at once.
func (c *client) sendRefusalInfo() {
	c.SendLine(append(bytes.TrimRight(c.firstInfo(), "\r\n"), '\n'))
}

func (c *client) firstInfo() []byte {
	return c.server.infoLine(c, c.server.advertiser.get(c.web != nil), false)
}

// newClient opens a client on nc. web is nil unless the client uses WebSocket.
func (s *Server) newClient(nc net.Conn, web *webRequest) *client {
	c := &client{server: s, options: wire.DefaultConnect, web: web, provisional: true}
	if web != nil {
		c.Via = web.forwarded
		c.SkipGate(cmp.Or(web.user, web.password, web.token) != "") // cookies stay in this process, so the login does too
	}
	c.Open(s.broker, nc, c)
	c.createNonce()
	s.totalConnections.Add(1)
	c.Log(slog.LevelDebug, c.kind()+" connection created")
	return c
}

// finishHandshake gives a registered client its provisional identity and sets its alarms.
func (c *client) finishHandshake() {
	c.server.broker.BlockReload()
	defer c.server.broker.UnblockReload()
	c.activate()
}

// activate is finishHandshake for a caller that blocks reloads.
func (c *client) activate() {
	s := c.server
	c.pingAlarm.Fire, c.loginAlarm.Fire = c.checkPing, c.loginTimedOut
	opts := s.options()
	c.EndUnpinned(c.tlsOptions(opts)) // a reload may have come during the handshake
	if c.provisional {
		c.logInAnonymously(opts)
	}
	s.engine.Alarms.Set(&c.pingAlarm, time.Now().Add(c.pingInterval(opts)))
	c.setLoginAlarm(opts)
	c.handshakeDone.Store(true)
}

// handleOutOfFiles logs that no file descriptor is left, and closes one pending WebSocket request.
func (s *Server) handleOutOfFiles() {
	if s.refusalLogRate.Allow(time.Now(), "descriptors") {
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
	c.finishHandshake()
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
	s.handleOutOfFiles()
	s.clients.evictOne()
}
