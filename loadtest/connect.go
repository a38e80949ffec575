package loadtest

import (
	"context"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"sync"

	"shoal/wire"
)

// maxConcurrentDials is high enough for a distant server and low enough for its accept queue.
const maxConcurrentDials = 16

// connect connects all clients and waits until their subscriptions are confirmed.
func (r *run) connect(ctx context.Context) error {
	cfg := &r.config
	names := make([]string, 0, cfg.Pubs+cfg.Subs)
	publisher, subscriber := "publisher", "subscriber"
	if cfg.Mode == Request {
		publisher, subscriber = "requester", "responder"
	}
	for i := range cfg.Pubs {
		names = append(names, fmt.Sprintf("%s %d", publisher, i+1))
	}
	for i := range cfg.Subs {
		names = append(names, fmt.Sprintf("%s %d", subscriber, i+1))
	}
	// Inboxes are unique to a run, so that replies from an earlier run are not counted.
	inboxes := make([]string, cfg.Pubs)
	if cfg.Mode == Request {
		var id [8]byte
		for i := range inboxes {
			for j := range id {
				id[j] = byte(rand.Uint32())
			}
			inboxes[i] = "_INBOX." + hex.EncodeToString(id[:]) + "."
		}
	}
	err := r.dialAll(ctx, names, func(i int, c *conn) error {
		switch {
		case i >= cfg.Pubs:
			group := ""
			if cfg.Mode != PubSub {
				group = cfg.Group
			}
			return c.subscribe(group, cfg.Timeout, r.subjects()...)
		case cfg.Mode == Request:
			return c.subscribe("", cfg.Timeout, inboxes[i]+"*")
		}
		return c.subscribe("", cfg.Timeout) // no subjects; only clears the deadline
	})
	if err != nil {
		return err
	}
	for i := range cfg.Pubs {
		r.pubs = append(r.pubs, r.newPublisher(i, inboxes[i]))
	}
	r.assignRoles()
	return nil
}

// dialAll connects one client per name and calls prepare for each. It stops at the first error.
func (r *run) dialAll(ctx context.Context, names []string, prepare func(int, *conn) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	conns := make([]*conn, len(names))
	var dialling sync.WaitGroup
	slots := make(chan struct{}, maxConcurrentDials)
	for i, name := range names {
		slots <- struct{}{}
		if ctx.Err() != nil {
			break
		}
		r.watch(Progress{Phase: "connecting", Done: float64(i) / float64(len(names))})
		dialling.Go(func() {
			defer func() { <-slots }()
			c, err := dial(ctx, r.config.Targets[i%len(r.config.Targets)], name, r.config.Timeout, r.clock)
			if err == nil {
				conns[i] = c
				err = prepare(i, c)
			}
			if err != nil {
				cancel(err)
			}
		})
	}
	dialling.Wait()
	for _, c := range conns {
		if c != nil {
			r.conns = append(r.conns, c)
		}
	}
	return context.Cause(ctx)
}

func (r *run) subjects() []string {
	subjects := make([]string, max(r.config.Subjects, 1))
	for i := range subjects {
		subjects[i] = r.config.subject(i)
	}
	return subjects
}

func (r *run) newPublisher(i int, inbox string) *publisher {
	cfg := &r.config
	p := &publisher{
		index:  i,
		run:    r,
		conn:   r.conns[i],
		credit: newCredit(i, cfg.window(), r.clock),
		late:   r.lateness.recorder(i),
	}
	for _, subject := range r.subjects() {
		p.templates = append(p.templates, newTemplate(subject, inbox, cfg.Size))
	}
	if cfg.Msgs > 0 {
		p.quota = uint64(cfg.Msgs / cfg.Pubs)
		if i < cfg.Msgs%cfg.Pubs {
			p.quota++
		}
	}
	return p
}

// assignRoles creates the receivers and responders, and links each publisher to the trackers of its
// receivers.
func (r *run) assignRoles() {
	cfg := &r.config
	wake := func(publisher int) { r.pubs[publisher].credit.wake() }
	receive := func(c *conn, tr *tracker, read func(*wire.Op, uint16) (stamp, bool)) {
		r.receivers = append(r.receivers, newReceiver(r, len(r.receivers), tr, read))
		r.readers = append(r.readers, c)
	}
	subs := r.conns[cfg.Pubs:]
	if cfg.Mode == Queue {
		r.trackers = append(r.trackers, newTracker(0, cfg.Pubs, wake))
	}
	for i, p := range r.pubs {
		if cfg.Mode == Request {
			r.trackers = append(r.trackers, newTracker(i, 1, wake))
			receive(p.conn, r.trackers[i], subjectStamp)
		}
	}
	for _, c := range subs {
		switch cfg.Mode {
		case Request:
			r.responders = append(r.responders, &responder{conn: c, from: &r.from})
			r.readers = append(r.readers, c)
		case Queue:
			receive(c, r.trackers[0], payloadStamp)
		case PubSub:
			r.trackers = append(r.trackers, newTracker(0, cfg.Pubs, wake))
			receive(c, r.trackers[len(r.trackers)-1], payloadStamp)
		}
	}
	for _, p := range r.pubs {
		for _, tr := range r.trackers {
			if tr.covers(p.index) {
				p.credit.trackers = append(p.credit.trackers, tr)
			}
		}
	}
}
