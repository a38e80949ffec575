package transfer

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"runtime"
	"slices"
	"time"

	"shoal/node/handover"
	"shoal/node/pubsub"
	"shoal/node/transport"
)

// Receiver is the new process's side of a transfer.
type Receiver struct {
	Parts
	// Draining is set if the old process was draining.
	Draining bool

	conn            *handover.Conn
	rest            *handover.Conn
	key             []byte
	sessions        map[uint64]*pubsub.Session // by their IDs in the old process
	waiting         map[*pubsub.Session]bool   // the sessions whose backlog has not arrived
	lastID          uint64                     // the newest ID at the time of the pause
	resumeCollector func()
}

// Receive takes over a node. The parts must be new. It returns in the pause, so [Receiver.Resume] must follow at once.
// After an error, no socket was read or written, and the other process knows the reason.
func Receive(ctx context.Context, conn *handover.Conn, p Parts, listening func()) (*Receiver, error) {
	r := &Receiver{Parts: p, conn: conn, key: []byte(rand.Text() + rand.Text()), lastID: math.MaxUint64, resumeCollector: func() {},
		sessions: make(map[uint64]*pubsub.Session), waiting: make(map[*pubsub.Session]bool)}
	r.Broker.Engine.Freeze()
	r.Broker.Interest().SetPaused(true)
	conn.SetDeadline(time.Time{})
	stop := context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })
	send := func(kind string, v any) func() error { return func() error { return conn.Send(kind, v) } }
	round := func(kind string) func() error { return func() error { return r.receiveRound(kind) } }
	for _, step := range []func() error{
		send(kindKey, r.key), func() error { return r.receivePorts(ctx, listening) },
		round(kindDraft), r.collect, send(kindDrafted, nil),
		r.receiveStreams, round(kindChanges), send(kindUpdated, nil),
		round(kindFinal), r.receiveNode,
		func() error { stop(); return ctx.Err() }, // from here on the old process decides
		send(kindPrepared, nil), func() error { return r.receive(kindGo, nil) },
	} {
		if err := step(); err != nil {
			stop()
			conn.Refuse(err)
			r.rollBack()
			return nil, err
		}
	}
	return r, nil
}

// collect runs the garbage collection that the draft has made due, so that it does not follow the pause.
func (r *Receiver) collect() error {
	runtime.GC()
	return nil
}

func (r *Receiver) receive(kind string, v any) error {
	files, err := r.conn.Receive(kind, v)
	handover.CloseFiles(files)
	return err
}

func (r *Receiver) receivePorts(ctx context.Context, listening func()) error {
	var names []string
	files, err := r.conn.Receive(kindPorts, &names)
	if err != nil {
		return err
	}
	defer handover.CloseFiles(files)
	if len(names) != len(files) || !slices.Contains(names, portRest) || !slices.Contains(names, portClients) {
		return errNoSocket
	}
	ports := make(map[string]*os.File)
	for i, name := range names {
		ports[name] = files[i]
	}
	rest, err := handover.UnixConn(ports[portRest])
	if err != nil {
		return err
	}
	r.rest = handover.NewConn(rest)
	err = cmp.Or(r.Clients.Inherit(ctx, ports[portClients], ports[portWebSocket]), r.Mesh.Inherit(ports[portCluster], ports[portGossip]))
	if err == nil {
		listening()
	}
	return err
}

var errNoSocket = errors.New("invalid state: a socket is missing")

func (r *Receiver) receiveStreams() error {
	var draft []byte
	if err := r.conn.ReceiveEach(kindMemory, r.Streams.AddMemory); err != nil {
		return err
	}
	if err := r.receive(kindStreams, &draft); err != nil {
		return err
	}
	if len(draft) == 0 {
		draft = nil
	}
	err := r.Streams.Prepare(draft)
	r.resumeCollector = pauseCollector()
	return err
}

func (r *Receiver) receiveRound(kind string) error {
	for last := false; !last; {
		b := batch{Connections: make([]connection, 0, maxBatchConnections)}
		files, err := r.conn.Receive(kind, &b)
		if err == nil {
			err = cmp.Or(r.apply(&b, files), r.Broker.RestoreReplies(b.Replies))
		}
		if err != nil {
			return err
		}
		if last = b.Last; last || len(b.Interest) > 0 {
			r.Broker.Interest().Inherit(b.Interest)
		}
	}
	return nil
}

// apply brings the connections up to date, and closes the files.
func (r *Receiver) apply(b *batch, files []*os.File) error {
	defer handover.CloseFiles(files)
	for _, id := range b.Gone {
		r.drop(id)
	}
	for i := range b.Connections {
		v := &b.Connections[i]
		id, err := v.Changes.ID, v.Changes.Validate()
		switch c := r.sessions[id]; {
		case err != nil:
		case (c == nil) == (v.Origin == nil), c != nil && !r.Broker.Engine.IsFrozen():
			err = errors.New("invalid state: it is unknown, or described twice")
		case c != nil:
			c.Apply(&v.Changes)
		case len(files) == 0:
			err = errNoSocket
		default:
			err, files = r.restore(v, files[0]), files[1:]
		}
		if err != nil {
			return fmt.Errorf("connection %d: %w", id, err)
		}
		if v.HasBacklog {
			r.waiting[r.sessions[id]] = true
			if v.UnreadFollows && r.Broker.Engine.IsFrozen() {
				r.sessions[id].ExpectUnread()
			}
		}
	}
	return nil
}

func (r *Receiver) restore(v *connection, f *os.File) error {
	nc, err := net.FileConn(f)
	if f.Close(); err != nil { // a full server has no files for the copies of a whole batch
		return err
	}
	changes := v.Changes
	if changes.ID > r.lastID { // both processes have used this ID since the pause
		changes.ID = 0
	}
	from := pubsub.Inherited{Socket: nc, Certificates: v.Origin.Certificates, Changes: &changes}
	var c *pubsub.Session
	switch {
	case v.Origin.Client != nil:
		c, err = r.Clients.RestoreClient(from, v.Origin.Client, r.key)
	case v.Origin.Route != nil:
		c, err = r.Mesh.RestoreRoute(from, v.Origin.Route)
	default:
		err = errors.New("this release does not know its kind; drain and restart the server instead")
	}
	if err != nil {
		nc.Close()
		return err
	}
	r.sessions[v.Changes.ID] = c
	r.Relays.add(c, v.Origin.Relay)
	return nil
}

// drop closes this process's copy of a connection, which the peer does not notice.
func (r *Receiver) drop(id uint64) {
	if c := r.sessions[id]; c != nil {
		delete(r.sessions, id)
		c.Disown(nil)
		c.Cut(moved)
		c.Forget()
	}
}

func (r *Receiver) receiveNode() error {
	var s nodeState
	if err := r.receive(kindNode, &s); err != nil {
		return err
	}
	if err := r.Broker.Restore(&s.Broker); err != nil {
		return err
	}
	r.Clients.Restore(&s.Clients)
	r.Mesh.Restore(&s.Mesh, r.key)
	r.lastID, r.Draining = s.Broker.LastID, s.Draining
	return r.Streams.Inherit(s.Streams)
}

func (r *Receiver) rollBack() {
	r.resumeCollector()
	for id := range r.sessions {
		r.drop(id)
	}
	r.Broker.Engine.Retire()
	r.Clients.StopAccepting()
	r.Mesh.Abandon()
	if r.rest != nil {
		r.rest.Close()
	}
}

// Resume ends the pause. [Receiver.Finish] must follow.
func (r *Receiver) Resume() {
	r.Broker.Interest().SetPaused(false)
	for _, c := range r.sessions {
		if !r.waiting[c] {
			c.ResumeWriting()
		}
	}
	r.Broker.Engine.Thaw()
	_ = r.conn.Send(kindServing, nil) // this process serves even if the other has crashed
	r.resumeCollector()
}

// Finish receives what [Sender.Finish] sends, until ctx ends.
func (r *Receiver) Finish(ctx context.Context) {
	defer r.rest.Close()
	defer context.AfterFunc(ctx, func() { r.rest.Close() })()
	var backlogs transport.BacklogDecoder
	defer backlogs.Close()
	for last := false; !last; {
		var b batch
		r.rest.SetDeadline(time.Now().Add(stepTimeout))
		files, err := r.rest.Receive(kindRest, &b)
		if err == nil {
			err = r.apply(&b, files)
		}
		if err != nil && ctx.Err() == nil {
			r.Log.Warn("The old process did not send its last backlogs and clients", "error", err)
		}
		r.applyRest(&b, &backlogs)
		last = b.Last || err != nil
	}
	for c := range r.waiting {
		backlogs.Decode(&c.Conn, &transport.Backlog{Lost: true})
	}
}

func (r *Receiver) applyRest(b *batch, backlogs *transport.BacklogDecoder) {
	for _, v := range b.Connections {
		if c := r.sessions[v.Changes.ID]; c != nil && !r.waiting[c] {
			c.ResumeWriting()
		}
	}
	for i := range b.Backlogs {
		if c := r.sessions[b.Backlogs[i].ID]; r.waiting[c] {
			delete(r.waiting, c)
			backlogs.Decode(&c.Conn, &b.Backlogs[i])
		}
	}
	if len(b.Closed) > 0 {
		r.Clients.RestoreClosed(b.Closed)
	}
	r.System.Release(b.System)
}
