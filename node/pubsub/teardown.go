package pubsub

import (
	"errors"
	"io"
	"log/slog"
	"net"

	"shoal/node/transport"
	"shoal/wire"
)

// teardown closes a session whose reader has stopped with err.
func (c *Session) teardown(err error) {
	if err == transport.ErrMoved {
		c.active = nil
		c.FinishReading()
		return
	}
	c.End(endingOf(err))
	e := c.Ending()
	subscriptions := c.leaveDelivery()
	if !c.ReadsRest() {
		c.stage.Store(Gone)
	}
	var lastLine []byte
	if e.Text != "" {
		lastLine = wire.AppendErr(nil, e.Text)
	}
	c.Close(lastLine, c.readRest)
	c.stage.Store(Gone)
	c.reportClosed(e, subscriptions)
}

// reportClosed unregisters the session and tells its handler.
func (c *Session) reportClosed(e *transport.Ending, subscriptions int) {
	if c.isRoute {
		c.unregister()
		c.handler.Closed(e, subscriptions)
	} else {
		c.handler.Closed(e, subscriptions) // until it returns, a reload may move the client to another account
		c.unregister()
	}
}

// endingOf converts a reader's error to an Ending.
func endingOf(err error) *transport.Ending {
	var e *transport.Ending
	var protocol *wire.Error
	switch {
	case errors.As(err, &e):
		return e
	case errors.As(err, &protocol):
		return &transport.Ending{Reason: protocolReason(protocol), Text: protocol.Reply, Err: protocol}
	case errors.Is(err, io.EOF), errors.Is(err, net.ErrClosed):
		return &transport.Ending{Reason: transport.ReasonClientClosed}
	}
	return &transport.Ending{Reason: transport.ReasonReadError, Err: err}
}

func protocolReason(err *wire.Error) transport.Reason {
	switch err.Reply {
	case wire.TextControlLine:
		return transport.ReasonMaxControlLine
	case wire.TextMaxPayload:
		return transport.ReasonMaxPayload
	}
	return transport.ReasonProtocol
}

// readRest executes what a client sent before it could know of the shutdown, so that no message is lost.
func (c *Session) readRest() {
	c.draining = true
	_ = c.guard(func() error { return c.ReadRest(c.execute) }) // the connection ends in any case
	c.leaveDelivery()
}

// leaveDelivery ends the batch and all subscriptions, and returns how many there were. Messages that other readers
// have rendered for the session are sent before it returns.
func (c *Session) leaveDelivery() (subscriptions int) {
	c.release()
	if p := c.parked.Swap(nil); p != nil {
		p.cache.reset()
	}
	subscriptions = c.subs.len()
	c.unsubscribeAll()
	c.senders.wait()
	return subscriptions
}

// unregister removes the session from the broker.
func (c *Session) unregister() {
	b := c.broker
	if !c.isRoute {
		b.sessions.removeClient(c.client)
		c.account.Load().clients.Add(-1)
		return
	}
	b.sessions.removeRoute(c.route)
	b.Engine.Alarms.Cancel(&c.route.watch.alarm)
	if !c.route.joined.Load() {
		return
	}
	b.interest.Detach(&c.Conn)
	if b.draining.Load() {
		b.WithdrawQueues()
	}
}

// EndStale ends the session as stale and counts it. end is the session's End or Cut method.
func (c *Session) EndStale(end func(*transport.Ending) bool, cause error) {
	if end(&transport.Ending{Reason: transport.ReasonStale, Text: wire.TextStale, Err: cause}) {
		c.broker.staleConnections.count(c)
	}
}

// LogClosed logs the end of the session. kind is the first word of the line, such as "Client".
func (c *Session) LogClosed(kind string, level slog.Level) {
	e := c.Ending()
	msg := kind + " connection closed: " + string(e.Reason)
	if e.Err != nil && !errors.Is(e.Err, net.ErrClosed) {
		c.Log(level, msg, slog.String("error", e.Err.Error()))
		return
	}
	c.Log(level, msg)
}
