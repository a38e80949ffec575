package clients

import "shoal/node/transport"

// Observer receives connection events. The readers of clients call its methods, so they must not block.
type Observer interface {
	// Connected reports a client that has logged in.
	Connected(account string, describe func() Connection)
	// Disconnected reports the end of such a client.
	Disconnected(account string, describe func() Connection)
	// Refused reports a client whose login has failed.
	Refused(describe func() Connection)
}

// notifyConnected reports the client's login to the observer.
func (c *client) notifyConnected() {
	if observer := c.server.host.Observer(); observer != nil {
		observer.Connected(c.Account(), func() Connection {
			v := c.describe()
			v.IP, v.Port = c.HostPort()
			return *v
		})
	}
}

// notifyClosed reports the client's end to the observer. v is its final description.
func (c *client) notifyClosed(e *transport.Ending, v *Connection) {
	observer := c.server.host.Observer()
	if observer == nil {
		return
	}
	describe := func() Connection { return *v }
	if c.connected {
		observer.Disconnected(v.Account, describe)
	}
	if e.Reason == transport.ReasonAuthFailure {
		observer.Refused(describe)
	}
}
