package clients

import (
	"crypto/tls"
	"time"

	"shoal/node/transport"
	"shoal/wire"
)

// agree finds out, and carries out, which encryption a new client wants, and sends INFO at the right
// moment of that.
func (c *client) agree(t *transport.TLSOptions) error {
	c.secureFirst = t.HandshakeFirst
	if c.secureFirst && t.HandshakeDelay > 0 {
		if err := c.await(t.HandshakeDelay); err != nil {
			return err
		}
		c.secureFirst = len(c.Unread()) > 0
		if !c.secureFirst {
			c.sendInfo()
		}
	}
	if !c.secureFirst && t.AllowPlain {
		if err := c.await(t.HandshakeTimeout()); err != nil {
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
	if c.secureFirst {
		c.sendInfo()
	}
	return nil
}

// await waits until something has been received, but no longer than d.
func (c *client) await(d time.Duration) error {
	if len(c.Unread()) > 0 {
		return nil
	}
	return c.Await(d)
}
