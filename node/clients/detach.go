package clients

import (
	"context"
	"errors"
	"fmt"
	"net"

	"shoal/node/auth"
	"shoal/wire"
)

// ErrLoggingIn is returned by [Server.Detach] for a client in the middle of its handshake or of a CONNECT. The client
// stays connected, and the caller can retry.
var ErrLoggingIn = errors.New("clients: the client is logging in")

var errNoStateKey = errors.New("clients: StateKey is not set")

// Detach takes a client out of the server, and returns its open socket and its state for [Server.Restore]. The client
// misses the messages that are published between the two calls. Neither call notifies the [Observer].
//
// A WebSocket client cannot be detached, and stays connected. For other errors, see [pubsub.Client.Detach].
func (s *Server) Detach(ctx context.Context, id uint64) (net.Conn, State, error) {
	key := s.options().StateKey
	c, err := s.client(id)
	switch {
	case err != nil:
		return nil, State{}, err
	case len(key) == 0:
		return nil, State{}, errNoStateKey
	case !c.handshakeDone.Load():
		return nil, State{}, ErrLoggingIn
	}
	nc, session, err := c.Detach(ctx)
	if err != nil {
		return nil, State{}, err
	}
	state := c.snapshot()
	state.ClientState, state.Identity = session, c.Identity().State(key)
	state.Provisional, state.Protocol, state.Ponged = c.provisional, c.options.Protocol, c.ponged
	state.SentUnchecked = c.lostUnchecked || c.unchecked.Load() != nil
	if !mayHoldConnect(state.Unread) {
		return nc, state, nil
	}

	// The unread bytes may contain credentials, which must not leave the server. They are known only after the reader
	// has stopped, so the client has to be attached again.
	again := &client{server: s, options: c.options}
	again.unchecked.Store(c.unchecked.Load())
	if err := again.attach(nc, &state, c.Identity()); err != nil {
		nc.Close()
		c.recordClosed(c.Ending(), state.NumSubscriptions)
		return nil, State{}, fmt.Errorf("clients: reattach client %d during its login: %w", id, err)
	}
	return nil, State{}, ErrLoggingIn
}

// Restore continues a detached client on nc. The server's options decide about the client as in [Server.Reload]:
// Restore fails if the user is gone or has another secret. After an error, nc and the server are untouched. A client
// whose certificate is not pinned is restored and then disconnected.
//
// The client's ping interval and login timeout start over. If it repeats CONNECT, it must repeat its credentials.
func (s *Server) Restore(nc net.Conn, state State) error {
	key := s.options().StateKey
	if len(key) == 0 {
		return errNoStateKey
	}
	if err := state.Validate(); err != nil {
		return err
	}
	c := &client{server: s, options: wire.ConnectOptions{
		Echo: !state.NoEcho, Verbose: state.Verbose, Pedantic: state.Pedantic,
		Headers: state.Headers, NoResponders: state.NoResponders, Protocol: state.Protocol,
		Name: state.Name, Lang: state.Lang, Version: state.Version,
	}}
	if err := c.attach(nc, &state, state.Identity.Identity(key)); err != nil {
		return fmt.Errorf("clients: restore client %d: %w", state.ID, err)
	}
	s.totalConnections.Add(1)
	return nil
}

// attach sets up a new client from a state and its earlier identity, registers it and starts its reader.
func (c *client) attach(nc net.Conn, state *State, earlier *auth.Identity) error {
	c.connected, c.ponged, c.nonce = state.Connected, state.Ponged, state.Nonce
	c.tlsFirst, c.inProcess, c.lostUnchecked = state.TLSFirst, state.InProcess, state.SentUnchecked
	c.provisional, c.hasInput, c.admitted = state.Provisional, !state.Provisional, !state.Provisional
	c.acceptsInfo.Store(state.AcceptsInfo)
	c.profile.Store(&profile{state.Name, state.Lang, state.Version, state.SentToken})

	s := c.server
	s.broker.BlockReload()
	defer s.broker.UnblockReload()
	if refused := s.clients.refusal(); refused != nil {
		return refused
	}
	var id *auth.Identity
	if !c.provisional {
		var ok bool
		if id, ok = c.renew(s.options(), earlier, state.Account); !ok {
			return revoked
		}
	}
	if err := c.Restore(s.broker, nc, c, state.ClientState, id); err != nil {
		return err
	}
	if refused := s.clients.add(c); refused != nil { // the server has just filled up or stopped
		c.refuse(refused)
		return nil
	}
	if !c.provisional {
		s.clients.confirm(c) // if this fails, the eviction ends the client
	}
	c.activate()
	c.run(nil)
	return nil
}
