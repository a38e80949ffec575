package pubsub

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"shoal/node/pubsub/interest"
	"shoal/node/transport"
)

// detachRequest asks a reader to give up its connection. The reader fills in the results and then sends on done.
type detachRequest struct {
	done     chan error
	canceled <-chan struct{}

	nc            net.Conn
	session       SessionState
	subscriptions []SubscriptionState
	announced     []InterestState
}

// Detach stops the reader and takes the client out of the broker. It returns the open socket and the state for
// [Client.Restore]. The client misses the messages that are published between the two calls.
//
// [Handler.Closed] is called with [transport.ReasonDetached] before Detach returns. Any goroutine except the reader
// may call Detach once the handshake of [Session.Serve] is over. It must not block reloads meanwhile.
//
// If ctx has already ended or [transport.Conn.CanDetach] fails, the client stays connected. Later errors close it.
func (c *Client) Detach(ctx context.Context) (net.Conn, ClientState, error) {
	d, err := c.requestDetach(ctx)
	if err != nil {
		return nil, ClientState{}, err
	}
	s := ClientState{
		SessionState: d.session, Account: c.Account(), Subscriptions: d.subscriptions,
		Connected: c.connected, Verbose: c.verbose, Pedantic: c.pedantic, NoResponders: c.wantsNoResponders, NoEcho: c.noEcho,
	}
	if r := c.responses.Load(); r != nil {
		r.Each(func(reply string, left int, expires time.Time) {
			s.Responses = append(s.Responses, ResponseState{RawString(reply), left, expires})
		})
	}
	return d.nc, s, nil
}

// Detach is like [Client.Detach]. A route that has not joined cannot be detached, and stays connected.
func (r *Route) Detach(ctx context.Context) (net.Conn, RouteState, error) {
	if !r.joined.Load() {
		return nil, RouteState{}, fmt.Errorf("pubsub: cannot detach route %d: it has not joined", r.ID)
	}
	d, err := r.requestDetach(ctx)
	if err != nil {
		return nil, RouteState{}, err
	}
	return d.nc, RouteState{d.session, r.scope, d.subscriptions, d.announced}, nil
}

func (c *Session) requestDetach(ctx context.Context) (*detachRequest, error) {
	d := &detachRequest{done: make(chan error), canceled: ctx.Done()}
	ending := &transport.Ending{Reason: transport.ReasonDetached}
	err := cmp.Or(ctx.Err(), c.CanDetach())
	if err == nil && !(c.detaching.CompareAndSwap(nil, d) && c.End(ending)) {
		err = net.ErrClosed
	}
	if err == nil {
		select {
		case err = <-d.done:
		case <-ctx.Done():
			c.Cut(ending)
			err = ctx.Err()
		}
	}
	if err != nil {
		return nil, fmt.Errorf("pubsub: detach connection %d: %w", c.ID, err)
	}
	return d, nil
}

// pendingDetach returns the request that ends the session, or nil if there is none.
func (c *Session) pendingDetach() *detachRequest {
	if e := c.Ending(); e == nil || e.Reason != transport.ReasonDetached {
		return nil
	}
	return c.detaching.Load()
}

// detach serves a request in the reader's goroutine.
func (c *Session) detach(d *detachRequest) {
	all := c.subs.all()
	c.leaveDelivery() // afterwards the counters are final
	for _, s := range all {
		if !s.isExhausted() {
			d.subscriptions = append(d.subscriptions, s.state())
		}
	}
	slices.SortFunc(d.subscriptions, func(a, b SubscriptionState) int { return cmp.Compare(a.SID, b.SID) })
	if c.isRoute {
		known := make(map[interest.Topic]int)
		c.broker.interest.Detach(&c.Conn, known)
		for t, weight := range known {
			d.announced = append(d.announced, InterestState{RawString(t.Account.Value()), RawString(t.Subject), RawString(t.Queue), weight})
		}
	}
	d.session = c.State()
	d.session.NumSubscriptions = len(d.subscriptions)
	var err error
	ending := c.Ending()
	if d.nc, d.session.State, err = c.Conn.Detach(); err != nil {
		ending = &transport.Ending{Reason: transport.ReasonWriteError, Err: err}
	}
	c.reportClosed(ending, len(all))
	d.complete(err)
}

// complete passes the results to the caller of Detach, or closes the socket if the caller has given up.
func (d *detachRequest) complete(err error) {
	select {
	case d.done <- err:
	case <-d.canceled:
		if d.nc != nil {
			d.nc.Close()
		}
	}
}
