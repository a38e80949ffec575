package clients

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"shoal/node/auth"
	"shoal/node/pubsub"
	"shoal/node/transport"
	"shoal/throttle"
	"shoal/wire"
)

// client is the connection of a client.
type client struct {
	pubsub.Client
	server *Server

	web       *webRequest // nil unless the client uses WebSocket
	options   wire.ConnectOptions
	connected bool        // CONNECT was accepted
	hasInput  bool        // the first byte was seen
	ponged    atomic.Bool // a PING that followed CONNECT was answered
	nonce     string      // the challenge for nkey users, or empty

	// unchecked holds credentials that the client sent but did not need, or nil. A reload may need them.
	unchecked atomic.Pointer[auth.Credentials]
	profile   atomic.Pointer[Profile]

	// lostUnchecked is set if an earlier process had unchecked credentials of the client.
	lostUnchecked atomic.Bool
	// tlsFirst is set if the TLS handshake precedes INFO.
	tlsFirst bool
	// inProcess is set if the client has no socket and needs no TLS.
	inProcess bool
	// awaitsProxy is set while a PROXY header may still change the client's address.
	awaitsProxy atomic.Bool

	// handshakeDone is set once TLS is negotiated and the alarms are set.
	handshakeDone atomic.Bool
	// acceptsInfo is set after the first PONG if the client accepts INFO at any time.
	acceptsInfo atomic.Bool
	// moving is the progress of [Server.Move].
	moving atomic.Int32

	pingAlarm  transport.Alarm
	loginAlarm transport.Alarm // ends a client that does not authenticate in time

	ticket   *throttle.Ticket // the client's entry in the lobby, until it logs in
	loggedIn bool             // the client is admitted and has sent something

	// The broker's reload lock guards the fields below. Only a reload, or the reader while it blocks reloads,
	// uses them.

	admitted bool // the credentials were valid, or none are needed
	// provisional is set until the client's first operation. Until then a reload replaces its identity
	// freely.
	provisional bool
}

// kind returns the name of the connection type in the log.
func (c *client) kind() string {
	if c.web != nil {
		return "WebSocket client"
	}
	return "Client"
}

// Inspect implements [pubsub.Handler]. A client that must authenticate has to begin with CONNECT: nothing else
// it sends is worth parsing.
func (c *client) Inspect(b []byte) error {
	if c.moving.Load() != staying && c.Ending() == nil {
		return c.holdInput()
	}
	if c.hasInput {
		return nil
	}
	c.hasInput = true
	if startsConnect(b) {
		return nil
	}
	if err := c.admitWithoutConnect(b); err != nil {
		return err
	}
	return c.Establish()
}

// admitWithoutConnect checks a client whose first bytes are b.
func (c *client) admitWithoutConnect(b []byte) error {
	c.server.broker.BlockReload()
	defer c.server.broker.UnblockReload()
	var cause error // for the log
	if isHTTP(b) {
		cause = c.server.errHTTP()
	}
	switch {
	case !c.admitted:
		return &transport.Ending{Reason: transport.ReasonAuthFailure, Text: wire.TextAuthorization, Err: cause}
	case cause != nil:
		return &transport.Ending{Reason: transport.ReasonProtocol, Text: wire.TextUnknownOp, Err: cause}
	}
	c.provisional = false
	if !c.server.clients.confirm(c) {
		return tooManyClients
	}
	return nil
}

// startsConnect reports whether b, which is not empty, begins like CONNECT. No other operation begins with C.
func startsConnect(b []byte) bool { return b[0]|0x20 == 'c' }

// Handle implements [pubsub.Handler].
func (c *client) Handle(op *wire.Op) error {
	switch op.Verb {
	case wire.Ping:
		c.handlePing()
	case wire.Connect:
		return c.connect(op)
	case wire.Info:
		_, err := wire.ParseInfo(op.Arg)
		return err
	case wire.Err:
		return &transport.Ending{Reason: transport.ReasonClientClosed, Err: fmt.Errorf("client sent %q", op.Arg)}
	}
	return nil
}

// Closed implements [pubsub.Handler].
func (c *client) Closed(e *transport.Ending, subscriptions int) {
	c.server.engine.Alarms.Cancel(&c.pingAlarm)
	c.server.engine.Alarms.Cancel(&c.loginAlarm)
	if e.Reason == transport.ReasonMoved {
		c.server.clients.remove(c)
		return
	}
	c.recordClosed(e, subscriptions)
	c.server.clients.remove(c)
	level := e.Reason.Level()
	if e.IsProbe() || e == tooManyClients && !c.server.refusalLogRate.Allow(time.Now(), e.Text) {
		level = slog.LevelDebug // these repeat often
	}
	c.LogClosed(c.kind(), level)
	// Wait for a running reload, which may still move the client to another account. Later ones do not see it.
	c.server.broker.BlockReload()
	c.server.broker.UnblockReload()
}

// connect handles CONNECT, which a client may repeat.
func (c *client) connect(op *wire.Op) error {
	if err := c.options.Merge(op.Arg); err != nil {
		return err
	}
	c.storeProfile()
	o := &c.options
	if o.Account != "" || o.NewAccount {
		return &transport.Ending{Reason: transport.ReasonAuthFailure, Text: wire.TextAuthorization}
	}
	if err := c.logIn(); err != nil {
		return err
	}
	if o.Protocol < 0 || o.Protocol > 1 {
		return &transport.Ending{Reason: transport.ReasonBadClientProto, Text: wire.TextInvalidClientProtocol}
	}
	headers := o.Headers && !c.server.options().NoHeaders
	if o.NoResponders && !headers {
		return &transport.Ending{Reason: transport.ReasonMissingHeaders, Text: wire.TextNoRespondersHeaders}
	}
	if !c.connected {
		if !c.server.admitsClient(c) {
			return redirected
		}
		c.connected = true
		c.notifyConnected()
		first := min(c.server.options().FirstPing, c.pingInterval(c.server.options()))
		c.server.engine.Alarms.Set(&c.pingAlarm, time.Now().Add(first+rand.N(first/5+1)))
	}
	c.Connect(o)
	c.Revise()
	c.AfterOperation(c.Establish)
	return nil
}

// handlePing answers PING. A second INFO follows the first PONG if the client's protocol version allows it.
func (c *client) handlePing() {
	first := c.connected && !c.ponged.Load()
	if first {
		c.ponged.Store(true)
		defer c.Revise()
	}
	if !first || c.options.Protocol < 1 {
		c.Reply(pongLine)
		return
	}
	c.Flush() // earlier output must precede the PONG
	c.server.advertiser.sendFirstPong(c)
}

// checkPing is the client's ping alarm.
func (c *client) checkPing(now time.Time) time.Time {
	opts := c.server.options()
	interval := c.pingInterval(opts)
	c.CheckPing(now, interval, opts.MaxPingsOut)
	return now.Add(interval)
}

// pingInterval returns the ping interval of the client's port.
func (c *client) pingInterval(o *Options) time.Duration {
	if c.web != nil {
		return o.WebSocket.PingInterval
	}
	return o.PingInterval
}

// loginTimedOut is the client's login alarm.
func (c *client) loginTimedOut(time.Time) time.Time {
	c.End(&transport.Ending{Reason: transport.ReasonAuthTimeout, Text: wire.TextAuthTimeout})
	return time.Time{}
}

var pongLine = []byte(wire.PongLine)
