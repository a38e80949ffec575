package clients

import (
	"crypto/tls"
	"time"

	"shoal/node/transport"
	"shoal/wire"
)

// negotiateTLS detects whether a new client uses TLS, and runs the handshake. With HandshakeFirst it also
// sends INFO.
func (c *client) negotiateTLS(t *transport.TLSOptions) error {
	c.tlsFirst = t.HandshakeFirst
	if c.tlsFirst && t.HandshakeDelay > 0 {
		if err := c.awaitInput(t.HandshakeDelay); err != nil {
			return err
		}
		c.tlsFirst = len(c.Unread()) > 0
		if !c.tlsFirst {
			c.sendInfo()
		}
	}
	if !c.tlsFirst && t.AllowPlain {
		if err := c.awaitInput(t.HandshakeTimeout()); err != nil {
			return err
		}
		if !transport.StartsTLS(c.Unread()) {
			return nil
		}
	}
	if t.RateLimit > 0 {
		ok, suppressed := c.server.handshakes.Allow(time.Now(), c.Addr(), t.RateLimit)
		if suppressed > 0 {
			c.server.log.Warn("Connections were refused because of connection_rate_limit", "number", suppressed)
		}
		if !ok {
			return &transport.Ending{Reason: transport.ReasonMaxConnections, Text: wire.TextThrottled}
		}
	}
	if err := c.StartTLS(t, t.Config(), tls.Server); err != nil {
		return err
	}
	if c.tlsFirst {
		c.sendInfo()
	}
	return nil
}

// awaitInput waits up to d for unread bytes.
func (c *client) awaitInput(d time.Duration) error {
	if len(c.Unread()) > 0 {
		return nil
	}
	return c.Await(d)
}
