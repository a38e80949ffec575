package clients

import (
	"cmp"
	"encoding/base64"
	"errors"
	"math"

	"shoal/node/auth"
	"shoal/node/pubsub"
	"shoal/wire"
)

// State describes a client as plain data. It has no password, token, signature or cookie. Its unread and unsent
// bytes do contain messages.
type State struct {
	pubsub.ClientState

	// Identity is the client's user, or nil without authentication.
	Identity *auth.IdentityState
	// Provisional is set if the client has not completed an operation yet.
	Provisional bool
	// Nonce is the challenge from the first INFO.
	Nonce string
	// SentToken is set if CONNECT had a token. SentUnchecked is set if it had credentials that were not needed.
	SentToken, SentUnchecked bool

	// Name, Lang, Version and Protocol come from CONNECT.
	Name, Lang, Version string
	Protocol            int
	// Ponged is set once a PING after CONNECT was answered. AcceptsInfo is set if the client gets INFO updates.
	Ponged, AcceptsInfo bool

	// WebSocket and InProcess say how the client is connected. TLSFirst is set if TLS preceded INFO.
	WebSocket, InProcess, TLSFirst bool
}

// snapshot returns the part of the state that any goroutine may read. [Server.Detach] adds the rest.
func (c *client) snapshot() State {
	p := c.loadProfile()
	s := State{
		ClientState: pubsub.ClientState{SessionState: c.State(), Account: c.Account()},
		Identity:    c.Identity().State(nil),
		Nonce:       c.nonce,
		SentToken:   p.token,
		Name:        p.name,
		Lang:        p.lang,
		Version:     p.version,
		AcceptsInfo: c.acceptsInfo.Load(),
		WebSocket:   c.web != nil,
		InProcess:   c.inProcess,
	}
	s.TLSFirst = s.TLSVersion != 0 && c.tlsFirst // the reader writes tlsFirst until the handshake
	return s
}

// Validate returns an error that names the first missing or invalid field.
func (s *State) Validate() error {
	if err := cmp.Or(s.ClientState.Validate(), s.Identity.Validate()); err != nil {
		return err
	}
	var problem string
	switch {
	case s.Provisional && (s.Connected || len(s.Subscriptions) > 0 || s.Identity != nil && s.Identity.Proven):
		problem = "Provisional is set for a client that has sent operations"
	case s.Nonce != "" && len(s.Nonce) != base64.RawURLEncoding.EncodedLen(nonceBytes):
		problem = "Nonce has the wrong length"
	case s.Protocol < 0 || s.Protocol > 1:
		problem = "Protocol is not 0 or 1"
	case s.Ponged && !s.Connected:
		problem = "Ponged is set without Connected"
	case s.AcceptsInfo && !s.Ponged:
		problem = "AcceptsInfo is set without Ponged"
	case s.TLSFirst && s.TLSVersion == 0:
		problem = "TLSFirst is set without TLSVersion"
	case s.WebSocket:
		problem = "WebSocket clients cannot be restored"
	case mayHoldConnect(s.Unread):
		problem = "Unread has a CONNECT or an invalid operation"
	default:
		return nil
	}
	return errors.New("clients: invalid state: " + problem)
}

// mayHoldConnect reports whether a client's unread bytes include any part of a CONNECT, or cannot be parsed.
func mayHoldConnect(b []byte) bool {
	p := wire.Parser{Role: wire.FromClient, Headers: true, MaxControlLine: math.MaxInt32, MaxPayload: math.MaxInt32}
	for len(b) > 0 && !startsConnect(b) {
		n, err := p.Next(b)
		if n == 0 || err != nil {
			return err != nil
		}
		b = b[n:]
	}
	return len(b) > 0
}
