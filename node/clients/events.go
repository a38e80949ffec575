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

// tellStart tells the service of the system, if there is one, of a client that has logged in.
func (c *client) tellStart() {
	if s := c.server.host.Observer(); s != nil {
		s.Connected(c.Account(), func() Connection {
			v := c.describe()
			v.IP, v.Port = c.HostPort()
			return *v
		})
	}
}

// tellEnd tells it of a client that has gone, as v describes it.
func (c *client) tellEnd(e *transport.Ending, v *Connection) {
	s := c.server.host.Observer()
	if s == nil {
		return
	}
	describe := func() Connection { return *v }
	if c.connected {
		s.Disconnected(v.Account, describe)
	}
	if e.Reason == transport.ReasonAuthFailure {
		s.Refused(describe)
	}
}

// presented returns the name that a client has given, whether it is true or not.
func (c *client) presented() string {
	o := &c.options
	switch {
	case o.NKey != "":
		return o.NKey[:min(len(o.NKey), longestRemembered)]
	case o.User != "":
		return o.User[:min(len(o.User), longestRemembered)]
	case o.Token != "":
		return hiddenToken
	}
	return ""
}
