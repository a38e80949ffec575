package transfer

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"shoal/node/pubsub"
	"shoal/node/transport"
)

const (
	// expiryInterval is how often the relayed connections are checked.
	expiryInterval = 250 * time.Millisecond
	// expiryStep is the time between two connections that are closed. A server takes that many logins with ease.
	expiryStep = 5 * time.Millisecond
)

// term is the time during which an older process relays a connection.
type term struct {
	Since time.Time `state:"1"`
	Until time.Time `state:"2"`
}

// Relays keeps track of a node's relayed connections. The zero value is ready to use.
type Relays struct {
	paused atomic.Bool // a transfer is under way

	mu        sync.Mutex                      // guards the rest
	inherited map[*pubsub.Session]term        // relayed for this process by older ones
	own       []weak.Pointer[transport.Relay] // run by this process for a newer one; an ended relay frees its memory
	cut       bool
}

func (r *Relays) add(c *pubsub.Session, t *term) {
	if t == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.inherited == nil {
		r.inherited = make(map[*pubsub.Session]term)
	}
	r.inherited[c] = *t
}

// termOf returns the term of a connection, shortened to end by latest, or nil if it is not relayed.
func (r *Relays) termOf(c *pubsub.Session, latest time.Time) *term {
	r.mu.Lock()
	defer r.mu.Unlock()
	t, ok := r.inherited[c]
	if !ok {
		return nil
	}
	if latest.Before(t.Until) {
		t.Until = latest
	}
	return &t
}

// Count returns how many connections older processes relay, and since when the oldest does.
func (r *Relays) Count() (count int, since time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for c, t := range r.inherited {
		if !isOpen(c) {
			delete(r.inherited, c)
		} else if since.IsZero() || t.Since.Before(since) {
			since = t.Since
		}
	}
	return len(r.inherited), since
}

func (r *Relays) expired(now time.Time) (list []*pubsub.Session) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for c, t := range r.inherited {
		if now.After(t.Until) {
			list = append(list, c)
		}
	}
	return list
}

// Expire closes relayed connections one by one when their term is over. They come back without a relay. It returns
// when none is left or ctx ends.
func (r *Relays) Expire(ctx context.Context, log *slog.Logger) {
	sleep := func(d time.Duration) bool {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(d):
			return true
		}
	}
	for count, _ := r.Count(); count > 0 && sleep(expiryInterval); count, _ = r.Count() {
		list := r.expired(time.Now())
		if len(list) > 0 && !r.paused.Load() {
			log.Info("Closing the connections that an old process relays, so that it can end", "number", len(list))
		}
		for _, c := range list {
			if !sleep(expiryStep) || r.paused.Load() {
				break
			}
			c.End(&transport.Ending{Reason: transport.ReasonServerShutdown})
		}
	}
}

func (r *Relays) addOwn(relay *transport.Relay) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.own = append(r.own, weak.Make(relay)); r.cut {
		relay.Cut()
	}
}

// Cut ends the relays that this process runs, and those that it starts later.
func (r *Relays) Cut() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cut = true
	for _, p := range r.own {
		if relay := p.Value(); relay != nil {
			relay.Cut()
		}
	}
}
