package link

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"time"
)

const (
	// connectTimeout limits a dial, and then the greeting. A new attempt finds a healed network sooner than
	// the backoff of TCP does.
	connectTimeout = 3 * time.Second
	minRedial      = 20 * time.Millisecond
	maxRedial      = 500 * time.Millisecond
	refusedRedial  = 2 * time.Second
	// headStart is how long one side leaves the dialing to the other, so that few lanes are dialed twice.
	headStart = 100 * time.Millisecond
)

// Accept takes over a connection that the given server dialed. It does not wait.
func (h *Hub) Accept(nc net.Conn, server string) {
	accepted := h.update(func() {
		p := h.peer(server)
		h.goroutines.Go(func() { h.noteFailure(p, h.open(p, nc, laneControl, false)) })
	})
	if !accepted {
		nc.Close()
	}
}

func (h *Hub) noteFailure(p *peer, err error) {
	if err != nil {
		h.update(func() { p.failure = err })
	}
}

// keepConnected dials the missing lanes until ctx ends.
func (h *Hub) keepConnected(ctx context.Context, p *peer) {
	for delay := minRedial; ctx.Err() == nil; {
		switch err := h.dialMissing(ctx, p); {
		case err == nil:
			delay = minRedial
			for p.link.Load().missing() == numLanes && ctx.Err() == nil {
				select {
				case <-p.lost:
				case <-ctx.Done():
				}
			}
		case errors.Is(err, ErrRefused):
			delay = refusedRedial
		default:
			delay = min(2*delay, maxRedial)
		}
		sleep(ctx, delay)
	}
}

func (h *Hub) dialMissing(ctx context.Context, p *peer) error {
	patient := true // the peer has dialed each lane that was left to it
	for l := range numLanes {
		if p.link.Load().lanes[l] == nil && patient && h.yieldsTo(p) {
			sleep(ctx, headStart)
			patient = p.link.Load().lanes[l] != nil
		}
		if p.link.Load().lanes[l] != nil || ctx.Err() != nil {
			continue
		}
		attempt, cancel := context.WithTimeout(ctx, connectTimeout)
		nc, err := h.options.Dial(attempt, p.server)
		cancel()
		if err == nil {
			err = h.open(p, nc, l, true)
		}
		if h.noteFailure(p, err); err != nil {
			return err
		}
	}
	return nil
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// open exchanges greetings, and then serves the connection in the background. The dialer chooses the lane.
func (h *Hub) open(p *peer, nc net.Conn, l lane, dialed bool) error {
	c := &conn{hub: h, peer: p, nc: nc, lane: l, dialed: dialed, wake: make(chan struct{}, 1)}
	c.in.r = bufio.NewReader(c)
	c.ctx, c.fail = context.WithCancelCause(h.ctx)
	h.goroutines.Go(func() {
		<-c.ctx.Done()
		signal(c.wake)
		h.update(func() { p.remove(c, context.Cause(c.ctx)) })
		nc.Close()
	})
	ours := h.table.Load().self
	theirs, err := c.greet(ours)
	if err != nil {
		c.fail(err)
		return err
	}
	c.calls = newCalls(c.lane)
	h.update(func() {
		p.add(c, theirs)
		if h.self != ours {
			c.send(&frame{kind: kindHello, hello: h.self})
		}
	})
	h.goroutines.Go(c.writeFrames)
	h.goroutines.Go(func() { c.fail(c.readFrames()) })
	return nil
}

// greet answers even a greeting that it refuses, so that the dialer can log the reason too.
func (c *conn) greet(ours hello) (theirs hello, err error) {
	c.nc.SetDeadline(time.Now().Add(connectTimeout))
	defer c.nc.SetDeadline(time.Time{})
	if !c.dialed {
		c.lane, theirs, err = c.in.greeting()
	}
	var e encoder
	e.greeting(c.lane, ours)
	if writeErr := e.flush(c.nc); err == nil {
		err = writeErr
	}
	if c.dialed && err == nil {
		_, theirs, err = c.in.greeting()
	}
	if err == nil && theirs.instance == ours.instance {
		err = fmt.Errorf("%w: the address leads back to this server", ErrRefused)
	}
	return theirs, err
}
