package clients

import (
	"shoal/node/auth"
	"shoal/wire"
)

// Profile is a client's CONNECT without its credentials.
type Profile struct {
	Name         string `state:"1"`
	Lang         string `state:"2"`
	Version      string `state:"3"`
	Protocol     int    `state:"4"`
	Verbose      bool   `state:"5"`
	Pedantic     bool   `state:"6"`
	Echo         bool   `state:"7"`
	Headers      bool   `state:"8"`
	NoResponders bool   `state:"9"`
	SentToken    bool   `state:"10"`
}

func (p *Profile) options() wire.ConnectOptions {
	return wire.ConnectOptions{
		Name: p.Name, Lang: p.Lang, Version: p.Version, Protocol: p.Protocol,
		Verbose: p.Verbose, Pedantic: p.Pedantic, Echo: p.Echo, Headers: p.Headers, NoResponders: p.NoResponders,
	}
}

// hiddenToken is shown as the user of a client that sent a token.
const hiddenToken = "[REDACTED]"

// storeProfile makes the client's last CONNECT visible to other goroutines.
func (c *client) storeProfile() {
	o := &c.options
	c.profile.Store(&Profile{o.Name, o.Lang, o.Version, o.Protocol, o.Verbose, o.Pedantic, o.Echo, o.Headers, o.NoResponders, o.Token != ""})
}

// loadProfile returns the client's profile, which is empty before CONNECT.
func (c *client) loadProfile() Profile {
	if p := c.profile.Load(); p != nil {
		return *p
	}
	return Profile{}
}

// user returns the name of the client's user, which is safe to display.
func (c *client) user() string {
	return displayUser(c.Identity().State(nil), c.loadProfile().SentToken)
}

// claimedUser returns the user name in the client's CONNECT, which may be false.
func (c *client) claimedUser() string {
	o := &c.options
	switch {
	case o.NKey != "":
		return o.NKey[:min(len(o.NKey), maxClosedText)]
	case o.User != "":
		return o.User[:min(len(o.User), maxClosedText)]
	case o.Token != "":
		return hiddenToken
	}
	return ""
}

func displayUser(id *auth.IdentityState, sentToken bool) string {
	switch {
	case id == nil:
		return ""
	case id.User == "" && sentToken:
		return hiddenToken
	}
	return id.User
}
