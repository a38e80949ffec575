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

	web       *webRequest // nil if it is no WebSocket client
	options   wire.ConnectOptions
	connected bool   // CONNECT was accepted
	started   bool   // the first byte was seen
	ponged    bool   // a PING that followed CONNECT was answered
	nonce     string // that the client may have to sign

	// unproven is what the client has presented although it did not have to, nil if that is nothing.
	unproven atomic.Pointer[auth.Credentials]
	said     atomic.Pointer[introduction]

	// secureFirst says that the handshake of TLS comes, or has come, before INFO.
	secureFirst bool
	// inProcess says that the client has no socket, and needs no TLS.
	inProcess bool
	// awaitsProxy says that a proxy may yet tell where the client is.
	awaitsProxy atomic.Bool

	// begun says that encryption is agreed on, and the alarms are set.
	begun atomic.Bool
	// informed says that the first PONG was sent, after which the client expects INFO at any time.
	informed atomic.Bool

	newcomer *throttle.Ticket // its place as long as it has not logged in
	loggedIn bool             // it has, or need not, and has sent something

	ping  transport.Alarm
	login transport.Alarm // ends a client that does not authenticate in time

	// What follows is guarded by changing of the accounts: the reader holds it for reading, others for writing.

	admitted bool // no credentials are needed, or they were good
	// presumed says that the client has done nothing yet, so who it is may yet become another.
	presumed bool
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
	if c.started {
		return nil
	}
	c.started = true
	if b[0]|0x20 == 'c' {
		return nil
	}
	c.server.broker.BlockReload()
	defer c.server.broker.UnblockReload()
	var why error // for the log
	if speaksHTTP(b) {
		why = c.server.errHTTP()
	}
	switch {
	case !c.admitted:
		return &transport.Ending{Reason: transport.ReasonAuthFailure, Text: wire.TextAuthorization, Err: why}
	case why != nil:
		return &transport.Ending{Reason: transport.ReasonProtocol, Text: wire.TextUnknownOp, Err: why}
	}
	c.presumed = false
	if !c.server.clients.confirm(c) {
		return tooManyClients
	}
	return nil
}

// Handle implements [pubsub.Handler].
func (c *client) Handle(op *wire.Op) error {
	switch op.Verb {
	case wire.Ping:
		c.pinged()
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
	v := c.epitaph(e, subscriptions)
	c.server.closed.add(v, c.server.options().MaxClosedClients)
	c.server.engine.Alarms.Cancel(&c.ping)
	c.server.engine.Alarms.Cancel(&c.login)
	c.tellEnd(e, &v)
	c.server.clients.remove(c)
	level := e.Reason.Level()
	if e.IsProbe() || e == tooManyClients && !c.server.refusedLines.Allow(time.Now(), e.Text) {
		level = slog.LevelDebug // these come again and again
	}
	c.LogClosed(c.kind(), level)
	c.server.broker.BlockReload()
	defer c.server.broker.UnblockReload()
	c.presumed = false // or it might yet be counted elsewhere
}

// connect carries out CONNECT, which may come more than once.
func (c *client) connect(op *wire.Op) error {
	if err := c.options.Merge(op.Arg); err != nil {
		return err
	}
	c.introduce()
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
		c.connected = true
		c.tellStart()
		first := min(c.server.options().FirstPing, c.pingInterval(c.server.options()))
		c.server.engine.Alarms.Set(&c.ping, time.Now().Add(first+rand.N(first/5+1)))
	}
	c.Connect(o)
	return nil
}

// pinged answers PING. The first answer to a client that can take it is followed by a second INFO.
func (c *client) pinged() {
	first := c.connected && !c.ponged
	c.ponged = c.ponged || c.connected
	if !first || c.options.Protocol < 1 {
		c.Reply(pongLine)
		return
	}
	c.Flush() // what came before the PING is sent before the PONG
	c.server.urls.introduce(c)
}

// checkPing is the client's ping alarm.
func (c *client) checkPing(now time.Time) time.Time {
	opts := c.server.options()
	interval := c.pingInterval(opts)
	c.CheckPing(now, interval, opts.MaxPingsOut)
	return now.Add(interval)
}

// pingInterval returns, by those options, the time between two PINGs to the client if it is silent.
func (c *client) pingInterval(o *Options) time.Duration {
	if c.web != nil {
		return o.WebSocket.PingInterval
	}
	return o.PingInterval
}

// checkLogin is the alarm of a client that has not authenticated in time.
func (c *client) checkLogin(time.Time) time.Time {
	c.End(&transport.Ending{Reason: transport.ReasonAuthTimeout, Text: wire.TextAuthTimeout})
	return time.Time{}
}

var pongLine = []byte(wire.PongLine)
