package clients

import "shoal/node/auth"

// profile is the part of a client's CONNECT that monitoring shows.
type profile struct {
	name, lang, version string
	token               bool // the client sent a token
}

// hiddenToken is shown as the user of a client that sent a token.
const hiddenToken = "[REDACTED]"

// storeProfile makes the client's last CONNECT visible to other goroutines.
func (c *client) storeProfile() {
	o := &c.options
	c.profile.Store(&profile{o.Name, o.Lang, o.Version, o.Token != ""})
}

// loadProfile returns the client's profile, which is empty before CONNECT.
func (c *client) loadProfile() profile {
	if p := c.profile.Load(); p != nil {
		return *p
	}
	return profile{}
}

// user returns the name of the client's user, which is safe to display.
func (c *client) user() string { return displayUser(c.Identity().State(nil), c.loadProfile().token) }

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
