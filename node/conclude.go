package node

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"time"

	"shoal/node/transport"
	"shoal/wire"
)

// conclude ends a connection that is not read any more because of err.
func (c *conn) conclude(err error) {
	c.End(endingOf(err))
	e := c.Ending()
	c.release()
	subscriptions := c.subs.len()
	// From here on nobody chooses this connection any more, and what was on its way still arrives.
	c.unsubscribeAll()
	c.visitors.wait()
	var lastLine []byte
	if e.Text != "" {
		lastLine = wire.AppendErr(nil, e.Text)
	}
	c.Close(lastLine, c.readRest)
	if w := c.idle.Swap(nil); w != nil {
		w.cache.forget()
	}
	c.handler.left(e, subscriptions)
	c.logEnding(e)
}

func (c *conn) logEnding(e *transport.Ending) {
	level := slog.LevelDebug
	switch e.Reason {
	case transport.ReasonSlowPending, transport.ReasonSlowWrite, transport.ReasonSlowPublisher:
		level = slog.LevelWarn
	case transport.ReasonProtocol, transport.ReasonMaxPayload, transport.ReasonMaxControlLine,
		transport.ReasonAuthFailure, transport.ReasonAuthTimeout, transport.ReasonTLSHandshake, transport.ReasonMaxConnections, transport.ReasonClusterName:
		level = slog.LevelError
	}
	if !c.isRoute && e.IsProbe() {
		level = slog.LevelDebug
	}
	if e == tooManyClients && !c.node.refusedLines.Allow(time.Now(), e.Text) {
		level = slog.LevelDebug // they come again and again
	}
	if r, ok := c.handler.(*route); ok {
		level = r.levelOfEnd(level, e)
	}
	msg := c.handler.kind() + " connection closed: " + string(e.Reason)
	if e.Err != nil && !errors.Is(e.Err, net.ErrClosed) {
		c.log(level, msg, slog.String("error", e.Err.Error()))
		return
	}
	c.log(level, msg)
}

// endingOf translates what stopped a reader.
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

// endStale ends the connection by end or cut, because its other side is taken for gone for that reason.
func (c *conn) endStale(by func(*transport.Ending) bool, reason error) {
	if by(&transport.Ending{Reason: transport.ReasonStale, Text: wire.TextStale, Err: reason}) {
		c.node.staleConnections.count(c)
	}
}

// readRest executes what a client sent before it could know of the shutdown, so that no message is lost.
func (c *conn) readRest() {
	c.hearing = true
	_ = c.guard(func() error { return c.ReadRest(c.carryOut) }) // the connection ends in any case
	c.release()
	c.unsubscribeAll()
}
