package clients

import (
	"errors"
	"math"
	"math/rand/v2"
	"time"

	"shoal/node/auth"
	"shoal/node/pubsub"
	"shoal/node/transport"
	"shoal/wire"
)

// State is what this package adds to a client's session. It has no password, token, signature or cookie.
type State struct {
	// Profile is nil before CONNECT. Identity is nil without authentication.
	Profile  *Profile            `state:"1"`
	Identity *auth.IdentityState `state:"2"`
	Account  string              `state:"3"`
	// Provisional is set if the client has not completed an operation yet.
	Provisional bool `state:"4"`
	// Nonce is the challenge from the first INFO.
	Nonce string `state:"5"`
	// SentUnchecked is set if CONNECT had credentials that were not needed.
	SentUnchecked bool `state:"6"`
	// Ponged is set once a PING after CONNECT was answered. AcceptsInfo is set if the client gets INFO updates.
	Ponged      bool `state:"7"`
	AcceptsInfo bool `state:"8"`
	// WebSocket and InProcess say how the client is connected. TLSFirst is set if TLS preceded INFO.
	WebSocket bool `state:"9"`
	InProcess bool `state:"10"`
	TLSFirst  bool `state:"11"`
	// Via precedes the client's address in the log.
	Via string `state:"12"`
}

// Describe returns the state of a client whose handshake is over. key is a random secret for the digest of the user's
// password. The same key must be given to [Server.RestoreClient].
func Describe(session *pubsub.Session, key []byte) *State {
	c := session.Handler().(*client)
	return &State{
		Profile: c.profile.Load(), Identity: c.Identity().State(key), Account: c.Account(),
		Provisional: c.Stage() == pubsub.Arriving, Nonce: c.nonce, SentUnchecked: c.lostUnchecked.Load() || c.unchecked.Load() != nil,
		Ponged: c.ponged.Load(), AcceptsInfo: c.acceptsInfo.Load(),
		WebSocket: c.web != nil, InProcess: c.inProcess, TLSFirst: c.tlsFirst, Via: c.Via,
	}
}

// RestoreClient continues a client of another process. The options decide about it as in [Server.Reload]: a client that
// they do not admit is restored and then disconnected. An error means that the state is invalid.
func (s *Server) RestoreClient(from pubsub.Inherited, state *State, key []byte) (*pubsub.Session, error) {
	switch err := state.Identity.Validate(); {
	case err != nil:
		return nil, err
	case state.Provisional && (state.Profile != nil || len(from.Changes.Subscriptions) > 0):
		return nil, errors.New("clients: invalid state: Provisional is set for a client that has sent operations")
	case state.WebSocket && s.webPort == nil:
		return nil, errors.New("clients: invalid state: WebSocket is set, but there is no such port")
	}
	c := s.clientFrom(state)
	var connect *wire.ConnectOptions
	if c.connected {
		connect = &c.options
	}
	stage := pubsub.Established
	if c.provisional {
		stage = pubsub.Arriving
	}
	if err := c.Restore(s.broker, c, from, connect, stage); err != nil {
		return nil, err
	}
	if from.Changes.ID == 0 {
		s.totalConnections.Add(1)
	}
	c.readmit(state.Identity.Identity(key), state.Account)
	c.Apply(from.Changes)
	// The pings of all clients would otherwise fall on the same moment.
	if wait := c.pingInterval(s.options()); c.connected {
		if from.Changes.LastPing.IsZero() {
			wait = min(wait, 2*s.options().FirstPing)
		}
		s.engine.Alarms.Set(&c.pingAlarm, time.Now().Add(wait-rand.N(wait/2+1)))
	}
	c.run(c.AwaitTurn)
	return &c.Session, nil
}

func (s *Server) clientFrom(state *State) *client {
	c := &client{server: s, options: wire.DefaultConnect, nonce: state.Nonce, tlsFirst: state.TLSFirst, inProcess: state.InProcess}
	c.provisional, c.hasInput, c.admitted, c.Via = state.Provisional, !state.Provisional, !state.Provisional, state.Via
	if p := state.Profile; p != nil {
		c.connected, c.options = true, p.options()
		c.profile.Store(p)
	}
	if state.WebSocket {
		c.web = new(webRequest)
	}
	c.ponged.Store(state.Ponged)
	c.acceptsInfo.Store(state.AcceptsInfo)
	c.lostUnchecked.Store(state.SentUnchecked)
	return c
}

// readmit renews the identity of a restored client and registers it, or ends it. The identity comes first, because a
// stopping server still executes the last messages of the clients that it refuses.
func (c *client) readmit(earlier *auth.Identity, account string) {
	s := c.server
	s.broker.BlockReload()
	defer s.broker.UnblockReload()
	if !c.provisional {
		if id, ok := c.renew(s.options(), earlier, account); !ok {
			c.End(revoked)
		} else if refused, ok := errors.AsType[*transport.Ending](c.Login(id)); ok {
			c.End(refused)
		}
	}
	if refused := s.clients.add(c); refused != nil {
		s.engine.Goroutines.Add(1) // for run
		c.End(refused)
	} else if !c.provisional {
		s.clients.confirm(c) // if this fails, the eviction ends the client
	}
	c.activate()
}

// MayHoldConnect reports whether a client's unread bytes include any part of a CONNECT, or cannot be parsed.
// They may then contain a password, and must not become part of a state.
func MayHoldConnect(b []byte) bool {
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
