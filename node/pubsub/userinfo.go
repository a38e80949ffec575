package pubsub

import (
	"strconv"

	"shoal/node/auth"
	"shoal/wire"
)

// Asker describes a client that requests its user information.
type Asker struct {
	User, Account string
	// Permissions is nil if the user may do everything.
	Permissions *auth.Permissions
}

// userInfo returns the response to a request for user information, or nil if there is no system service.
func (c *Client) userInfo() []byte {
	if c.broker.system == nil {
		return nil
	}
	asker := Asker{Account: c.account.Load().name}
	if id := c.identity.Load(); id != nil {
		asker.User = id.User
	}
	if rules := c.rules.Load(); rules != nil {
		asker.Permissions = rules.Permissions()
	}
	return c.broker.system.UserInfo(asker)
}

// respondUserInfo answers a client's request for its user information, and reports whether the response had a
// receiver.
func (p *publisher) respondUserInfo(op *wire.Op) bool {
	c := p.cache.self.client
	if c == nil || len(op.Reply) == 0 {
		return false
	}
	if t := p.trace; t != nil {
		t.AddService(c.broker.accounts.system.name, string(op.Subject), string(op.Subject))
		if t.Only {
			return true
		}
		p.trace = nil
		defer func() { p.trace = t }()
	}
	payload := c.userInfo()
	if payload == nil {
		return false
	}
	response := wire.Op{Verb: wire.Pub, Subject: op.Reply, Payload: payload}
	response.SizeText = strconv.AppendInt(nil, int64(len(payload)), 10)
	return p.deliverAll(p.cache.lookup(response.Subject), &response, 0)
}
