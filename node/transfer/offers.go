package transfer

import (
	"cmp"
	"errors"
	"io"
	"net"
	"slices"
	"syscall"

	"shoal/node/clients"
	"shoal/node/handover"
	"shoal/node/mesh"
	"shoal/node/pubsub"
	"shoal/node/transport"
)

// offer is a connection of which the new process has a copy.
type offer struct {
	tracker  *pubsub.Tracker
	relay    *transport.Relay // nil if the new process has the socket itself
	backlog  int              // the bytes that the new process waits for
	unread   []byte           // goes with the backlog
	disowned bool
}

func isOpen(c *pubsub.Session) bool { return c.Ending() == nil && c.Stage() != pubsub.Gone }

// needsRelay reports whether the socket stays in this process. Unread bytes are known only once the reader is frozen.
func needsRelay(c *pubsub.Session, frozen bool) bool {
	return c.NeedsRelay() || frozen && !c.IsRoute() && len(c.Unread()) > 0 && clients.MayHoldConnect(c.Unread())
}

// socket is a copy of a socket that is about to be sent.
type socket interface {
	syscall.Conn
	io.Closer
}

// batchWriter collects a batch and sends it. After an error it sends nothing.
type batchWriter struct {
	batch
	conn    *handover.Conn
	kind    string
	sockets []syscall.Conn
	unread  int          // the unread bytes in all batches
	sending func(*batch) // may be nil
	err     error
}

func (w *batchWriter) flush() {
	if w.sending != nil {
		w.sending(&w.batch)
	}
	if w.err == nil {
		w.err = w.conn.Send(w.kind, &w.batch, w.sockets...)
	}
	for _, s := range w.sockets {
		s.(socket).Close()
	}
	w.batch, w.sockets = batch{Connections: w.Connections[:0]}, nil
}

// sendRound sends what has changed about the sessions and the announced interest.
func (s *Sender) sendRound(kind string, sessions []*pubsub.Session) error {
	w := &batchWriter{conn: s.conn, kind: kind, sending: s.extendDeadline}
	for c := range s.offers {
		if !isOpen(c) {
			s.withdraw(c)
			w.Gone = append(w.Gone, c.ID)
		}
	}
	if kind == kindDraft { // lower limits refuse the newest clients, as in a reload
		slices.SortFunc(sessions, func(a, b *pubsub.Session) int { return cmp.Compare(a.ID, b.ID) })
	}
	for _, c := range sessions {
		s.describe(w, c, kind == kindFinal)
	}
	w.Interest, w.Replies, w.Last = s.Broker.Interest().Changes(), s.Broker.ReplyChanges(), true
	w.flush()
	return w.err
}

// describe adds a session to the batch, unless the new process knows all about it. If frozen is set, its reader rests
// and its writer is held.
func (s *Sender) describe(w *batchWriter, c *pubsub.Session, frozen bool) {
	o, open := s.offers[c], isOpen(c)
	if o != nil && (!open || o.tracker.IsRevised() || o.relay == nil && needsRelay(c, frozen)) {
		s.withdraw(c)
		o, w.Gone = nil, append(w.Gone, c.ID)
	}
	if !open || w.err != nil {
		return
	}
	var v connection
	if o == nil {
		if o, v.Origin = s.newOffer(w, c, frozen); o == nil {
			return
		}
	}
	exact := frozen && o.relay == nil
	var changed bool
	if v.Changes, changed = o.tracker.Changes(exact && len(c.Unread()) > 0); !changed {
		return
	}
	if exact {
		if o.backlog = v.Changes.Pending; c.Ending() != nil {
			o.backlog++ // it may have been cut just now, and the new process has to learn that bytes are lost
		}
		unread := c.Unread()
		if v.UnreadFollows = w.kind == kindFinal && len(unread) > max(smallUnread, maxUnreadInPause-w.unread); v.UnreadFollows {
			o.unread, o.backlog = unread, o.backlog+len(unread)
		} else {
			v.Changes.Unread, w.unread = unread, w.unread+len(unread)
		}
		v.HasBacklog = o.backlog > 0
	}
	if w.Connections = append(w.Connections, v); len(w.Connections) == maxBatchConnections {
		w.flush()
	}
}

// newOffer adds the socket of a session to the batch. It returns nil for a route in its handshake and for a closed
// connection.
func (s *Sender) newOffer(w *batchWriter, c *pubsub.Session, frozen bool) (*offer, *origin) {
	o, v := &offer{tracker: c.Track()}, &origin{Certificates: c.Certificates(), Relay: s.Relays.termOf(c, s.term.Until)}
	if !c.IsRoute() {
		v.Client = clients.Describe(c, s.key)
	} else if v.Route = mesh.Describe(c); v.Route == nil {
		return nil, nil
	}
	var theirs socket
	var err error
	if needsRelay(c, frozen) {
		var ours *net.UnixConn
		if ours, theirs, err = handover.Pair(); err == nil {
			o.relay, v.Relay = c.NewRelay(ours), cmp.Or(v.Relay, &s.term)
		}
	} else {
		theirs, err = c.CopySocket()
	}
	if errors.Is(err, syscall.EMFILE) && len(w.sockets) > 0 {
		w.flush() // closes the copies
		return s.newOffer(w, c, frozen)
	}
	if err != nil {
		if isOpen(c) {
			w.err = err
		}
		return nil, nil
	}
	s.offers[c], w.sockets = o, append(w.sockets, theirs)
	return o, v
}

// withdraw drops the offer of a session.
func (s *Sender) withdraw(c *pubsub.Session) {
	o := s.offers[c]
	delete(s.offers, c)
	if o.tracker.Stop(); o.relay != nil {
		o.relay.Cancel()
	}
}

// disown leaves all offered connections to the new process, and counts them.
func (s *Sender) disown() (counts Result) {
	for c, o := range s.offers {
		if o.disowned {
			continue
		}
		o.disowned = true
		if c.Disown(o.relay); o.relay != nil {
			counts.Relayed++
			s.Relays.addOwn(o.relay)
		}
		if c.IsRoute() {
			counts.Routes++
		} else {
			counts.Clients++
		}
	}
	s.Broker.Engine.Retire()
	return counts
}
