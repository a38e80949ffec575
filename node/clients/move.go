package clients

import (
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"shoal/node/transport"
	"shoal/wire"
)

const (
	// arrivalWait limits how long the last requests of a moved client wait for it to subscribe elsewhere.
	arrivalWait = 250 * time.Millisecond
	// arrivalStep is how often the server looks for that subscription.
	arrivalStep = 2 * time.Millisecond
	// maxHeldMessages and maxHeldBytes limit the input that a move holds back. A client that sends more does not
	// wait for replies, and its later messages would overtake the held ones.
	maxHeldMessages, maxHeldBytes = 8, 256 << 10
)

// The values of client.moving.
const (
	staying = iota
	holding // the reader executes no input, and may still cancel the move
	leaving
)

// Move ends the connection of a client so that it reconnects to the server at urls. It reports false if the client
// stays, or has already gone.
//
// A client with an inbox should not lose replies. So the server holds back its input for a moment while the replies
// to earlier requests arrive. It executes that input when the client has subscribed to its inbox again.
func (s *Server) Move(ctx context.Context, id uint64, urls []string) bool {
	c := s.clients.get(id)
	if c == nil {
		return false
	}
	end := &transport.Ending{Reason: transport.ReasonBalanced}
	if inbox := c.inbox(); inbox != "" {
		c.moving.Store(holding)
		s.pause(ctx, replyWait)
		if !c.moving.CompareAndSwap(holding, leaving) {
			return false
		}
		end.BeforeRest = func() { c.awaitSubscription(inbox) }
	}
	if c.acceptsInfo.Load() {
		// Libraries drop the discovered addresses that INFO leaves out. This server stays as the way back,
		// except for WebSocket clients: nats.js would add it to its list a second time.
		own, _ := s.OwnURLs()
		if c.web != nil {
			own = nil
		}
		c.SendLine(s.infoLine(c, slices.Concat(urls, own[:min(1, len(own))]), false))
	}
	return c.End(end)
}

// inbox returns a subject on which the client receives replies, or "". It prefers the wildcard that libraries
// use for all requests. That has a random token before the *, and any prefix.
func (c *client) inbox() (subject string) {
	const randomLength = 22
	for _, s := range c.Subscriptions() {
		prefix, isWildcard := strings.CutSuffix(s.Subject, ".*")
		if isWildcard && len(prefix)-strings.LastIndexByte(prefix, '.')-1 == randomLength {
			return s.Subject
		}
		if strings.HasPrefix(s.Subject, "_INBOX.") {
			subject = s.Subject
		}
	}
	return subject
}

// holdInput reads without executing until the move ends the connection. If too much arrives, it cancels the move
// and returns nil.
func (c *client) holdInput() error {
	for !isStream(c.Unread()) {
		if err := c.Await(replyWait); err != nil {
			if c.Ending() == nil {
				break // the input still counts, and the next read fails again
			}
			return err
		}
	}
	c.moving.CompareAndSwap(holding, staying)
	return nil
}

// isStream reports whether b is more input than a move may hold back.
func isStream(b []byte) bool {
	if len(b) > maxHeldBytes {
		return true
	}
	p := wire.Parser{Role: wire.FromClient, Headers: true, MaxControlLine: math.MaxInt32, MaxPayload: math.MaxInt32}
	for messages := 0; messages <= maxHeldMessages; {
		n, err := p.Next(b)
		if n == 0 || err != nil {
			return err != nil
		}
		if p.Op.Verb == wire.Pub || p.Op.Verb == wire.HPub {
			messages++
		}
		b = b[n:]
	}
	return true
}

// awaitSubscription waits until the client has subscribed to subject on its new connection.
func (c *client) awaitSubscription(subject string) {
	for end := time.Now().Add(arrivalWait); !c.IsSubscribed(subject) && time.Now().Before(end); {
		time.Sleep(arrivalStep)
	}
	time.Sleep(arrivalStep) // the responder's server has to learn of it too
}
