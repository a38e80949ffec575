package transfer

import (
	"cmp"
	"runtime"
	"slices"
	"time"

	"shoal/node/pubsub"
	"shoal/node/transport"
)

const (
	// arrivalTimeout limits the wait for clients that were in their handshake during the pause.
	arrivalTimeout = 10 * time.Second
	// tidyDelay leaves the CPU to the new process while it catches up with the pause.
	tidyDelay = 50 * time.Millisecond
)

// moved ends this process's copy of a connection, and the connections that could not move.
var moved = &transport.Ending{Reason: transport.ReasonClientClosed}

// finisher is a sender after the pause.
type finisher struct {
	*Sender
	w        batchWriter
	backlogs transport.BacklogEncoder
	arriving []*pubsub.Session // the sessions that were not offered yet
	complete bool              // no more sessions arrive
}

// Finish sends what was not needed in the pause: backlogs, closed connections, the last messages of the system
// account, and the clients that were still logging in. Then it empties the broker. Only the relays go on.
func (s *Sender) Finish() {
	f := &finisher{Sender: s, w: batchWriter{conn: s.rest, kind: kindRest}, backlogs: make(transport.BacklogEncoder)}
	f.sendBacklogs()
	<-s.serving
	f.poll(tidyDelay, func() bool { return false })
	f.w.Closed = s.Clients.Closed()
	f.w.flush()
	f.closeCopies()
	f.poll(arrivalTimeout, func() bool { return f.complete && len(f.arriving) == 0 || f.w.err != nil })
	s.System.Stop()
	f.w.System, f.w.Last = s.System.Hold(), true
	if f.w.flush(); f.w.err != nil {
		s.Log.Warn("The new process did not take the last backlogs and clients", "error", f.w.err)
	}
	s.rest.Close()
	f.empty()
}

// poll sends arriving clients and system messages until done reports true or the time is over.
func (f *finisher) poll(limit time.Duration, done func() bool) {
	for began := time.Now(); !done() && time.Since(began) < limit; time.Sleep(min(time.Millisecond+time.Since(began)/8, tidyDelay)) {
		f.sendArrivals()
		if f.w.System = f.System.Hold(); len(f.w.System) > 0 {
			f.w.flush()
		}
	}
}

// sendBacklogs sends the backlogs that the new process waits for, the short ones first.
func (f *finisher) sendBacklogs() {
	var waiting []*pubsub.Session
	for c, o := range f.offers {
		if o.backlog > 0 {
			waiting = append(waiting, c)
		}
	}
	slices.SortFunc(waiting, func(a, b *pubsub.Session) int { return cmp.Compare(f.offers[a].backlog, f.offers[b].backlog) })
	size := 0
	for _, c := range waiting {
		backlog, n := f.backlogs.Encode(&c.Conn)
		backlog.Unread, f.offers[c].unread = f.offers[c].unread, nil
		n += len(backlog.Unread)
		if size += n; size > maxBatchBytes {
			f.rest.SetDeadline(time.Now().Add(stepTimeout))
			f.w.flush()
			size = n
		}
		f.offers[c].backlog, f.w.Backlogs = 0, append(f.w.Backlogs, backlog)
	}
	f.rest.SetDeadline(time.Now().Add(stepTimeout))
	f.w.flush()
}

// sendArrivals sends the clients that have finished their handshake. A route in its handshake is closed, and its
// dialer tries again.
func (f *finisher) sendArrivals() {
	if !f.complete {
		f.complete = !f.Clients.IsAccepting()
		f.arriving = slices.DeleteFunc(f.Broker.Sessions(), func(c *pubsub.Session) bool { return f.offers[c] != nil })
	}
	before := len(f.offers)
	f.arriving = slices.DeleteFunc(f.arriving, func(c *pubsub.Session) bool {
		switch {
		case !isOpen(c):
			c.ResumeWriting()
		case c.IsRoute():
			c.Cut(moved)
		case c.IsResting() && (needsRelay(c, true) || c.HoldWriting()):
			f.describe(&f.w, c, true)
		default:
			return false
		}
		return true
	})
	if len(f.offers) > before {
		f.w.flush()
		f.disown()
		f.sendBacklogs()
	}
	f.Broker.Engine.Retire()
}

// closeCopies closes the sockets that the new process has. Until then, a peer does not see them close.
func (f *finisher) closeCopies() {
	for c, o := range f.offers {
		if o.relay == nil && c.Cut(moved) {
			runtime.Gosched() // the relays come first
		}
	}
}

func (f *finisher) empty() {
	f.Clients.StopAccepting()
	f.closeCopies()
	for _, c := range f.Broker.Sessions() {
		if o := f.offers[c]; o != nil {
			o.tracker.Stop()
			c.Forget()
		} else if isOpen(c) {
			c.Cut(moved)
		}
	}
	f.offers = nil
	f.Broker.Engine.Retire()
	f.Broker.StopTracking()
	f.Broker.Interest().SetPaused(false) // no route is left, so this only frees the entries
}
