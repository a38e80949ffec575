package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"shoal/node/handover"
	"shoal/node/pubsub"
)

const (
	// The pause lasts at most basePause, and pausePerConnection for each connection.
	basePause, pausePerConnection = 100 * time.Millisecond, 20 * time.Microsecond
	// timePerChange prolongs a step for each subscription or reply that begins or ends in it. Without it, one client
	// with very many of those could make every upgrade fail.
	timePerChange = 20 * time.Microsecond
	// Suspended streams wait for the new process for streamsTimeout, and a second for each streamsRate bytes.
	streamsTimeout, streamsRate = 2 * time.Second, 16 << 20
	// closingTimeout limits the wait for clients that are being sent away.
	closingTimeout = 4 * time.Second
	// responseTimeout limits how long the pause waits for responses to peers.
	responseTimeout = 2 * time.Millisecond
)

// ErrBusy reports that the old process could not stop its connections in time.
var ErrBusy = fmt.Errorf("the server is too busy to pause: %w", os.ErrDeadlineExceeded)

// Options control [Send].
type Options struct {
	// RelayTime is how long older processes may relay connections from now on. Then these are closed one by one.
	RelayTime time.Duration
	// Committed, if set, is called as soon as there is no way back.
	Committed func()
}

// Result describes a transfer.
type Result struct {
	// Pause is the time in which neither process has served.
	Pause time.Duration
	// Relayed counts those of the clients and routes that the old process relays.
	Clients, Routes, Relayed int
}

// Sender is the old process's side of a transfer.
type Sender struct {
	Parts
	conn     *handover.Conn
	rest     *handover.Conn
	key      []byte
	term     term // of new relays
	draining bool
	offers   map[*pubsub.Session]*offer
	canceled func() error
	deadline time.Time // of the current step
	paused   time.Time
	result   Result
	serving  chan struct{} // closed by AwaitServing
}

// Send transfers the node. On an error the node serves as before, and the other process must end. Otherwise the node
// is frozen for good, and the caller runs [Sender.Finish] and [Sender.AwaitServing] side by side.
//
// No reload may run meanwhile.
func Send(ctx context.Context, conn *handover.Conn, p Parts, relayTime time.Duration, draining bool) (*Sender, error) {
	now := time.Now()
	s := &Sender{Parts: p, conn: conn, term: term{now, now.Add(relayTime)}, draining: draining,
		offers: make(map[*pubsub.Session]*offer), serving: make(chan struct{})}
	s.canceled = ctx.Err
	defer context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })()
	defer conn.SetDeadline(time.Time{})
	s.Relays.paused.Store(true)
	err := s.sendDraft()
	if err == nil {
		err = s.sendChanges(ctx)
	}
	if err != nil {
		s.rollBack()
		return nil, cmp.Or(ctx.Err(), err)
	}
	return s, nil
}

// setDeadline limits the current step, without undoing a cancellation.
func (s *Sender) setDeadline(t time.Time) {
	s.deadline = t
	if s.conn.SetDeadline(t); s.canceled() != nil {
		s.conn.SetDeadline(time.Unix(1, 0))
	}
}

// extendDeadline gives the current step the time for a batch.
func (s *Sender) extendDeadline(b *batch) {
	s.setDeadline(s.deadline.Add(time.Duration(b.changes()) * timePerChange))
}

func (s *Sender) sendDraft() error {
	s.setDeadline(time.Now().Add(stepTimeout))
	_, err := s.conn.Receive(kindKey, &s.key)
	if err == nil {
		err = s.sendPorts()
	}
	if err == nil {
		err = s.sendRound(kindDraft, s.established())
	}
	return s.expect(kindDrafted, stepTimeout, err)
}

// expect receives an acknowledgement unless err is set, and explains what has gone wrong.
func (s *Sender) expect(kind string, timeout time.Duration, err error) error {
	if err == nil {
		_, err = s.conn.Receive(kind, nil)
	}
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("the new program did not answer within %v: %w", timeout.Round(time.Millisecond), os.ErrDeadlineExceeded)
	case errors.Is(err, syscall.EMFILE):
		return fmt.Errorf("raise LimitNOFILE or ulimit -n, because each relayed connection needs a second file: %w", err)
	}
	return err
}

func (s *Sender) sendPorts() error {
	ours, theirs, err := handover.Pair()
	if err != nil {
		return err
	}
	defer theirs.Close()
	s.rest = handover.NewConn(ours)
	ports := map[string]syscall.Conn{portRest: theirs}
	ports[portClients], ports[portWebSocket] = s.Clients.Listeners()
	ports[portCluster], ports[portGossip] = s.Mesh.Listeners()
	var names []string
	var sockets []syscall.Conn
	for name, socket := range ports {
		if socket != nil {
			names, sockets = append(names, name), append(sockets, socket)
		}
	}
	return s.conn.Send(kindPorts, names, sockets...)
}

func (s *Sender) established() []*pubsub.Session {
	return slices.DeleteFunc(s.Broker.Sessions(), func(c *pubsub.Session) bool { return c.Stage() != pubsub.Established })
}

// sendChanges runs the steps during which the streams are suspended.
func (s *Sender) sendChanges(ctx context.Context) (err error) {
	deadline := time.Now().Add(closingTimeout)
	for _, c := range s.established() { // their last messages are still to be delivered
		await(deadline, func() bool { return c.Ending() == nil || c.Stage() == pubsub.Gone })
	}
	stats := s.Broker.Stats()
	streams, err := s.Streams.Suspend(ctx, func(part []byte) error {
		s.conn.SetDeadline(time.Now().Add(stepTimeout))
		return cmp.Or(s.conn.Send(kindMemory, part), ctx.Err())
	})
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			s.Streams.Resume()
		}
	}()
	timeout := streamsTimeout + time.Duration(len(streams)/streamsRate)*time.Second + s.maxPause()
	s.setDeadline(time.Now().Add(timeout))
	if err = s.conn.Forward(handover.Message{Kind: kindStreams, Body: streams}); err == nil {
		defer pauseCollector()()
		err = s.sendRound(kindChanges, s.established())
	}
	if err = cmp.Or(s.expect(kindUpdated, timeout, err), ctx.Err()); err != nil {
		return err
	}
	if err = s.sendFinal(&stats); err != nil {
		s.thaw()
	}
	return err
}

func (s *Sender) maxPause() time.Duration {
	return basePause + time.Duration(len(s.offers))*pausePerConnection
}

// sendFinal is the pause.
func (s *Sender) sendFinal(stats *pubsub.Stats) error {
	s.System.Hold()
	s.paused = time.Now()
	timeout := s.maxPause()
	deadline := s.paused.Add(timeout)
	s.setDeadline(deadline)
	frozen, ok := s.freeze(deadline)
	if !ok {
		return ErrBusy
	}
	err := s.sendRound(kindFinal, frozen)
	if err == nil {
		err = s.conn.Send(kindNode, &nodeState{*s.Broker.Snapshot(stats), s.Clients.Snapshot(), *s.Mesh.Snapshot(s.key), s.Streams.Held(), s.draining})
	}
	if err := s.expect(kindPrepared, timeout, err); err != nil {
		return err
	}
	s.conn.SetDeadline(time.Time{}) // the socket is empty, so the message goes out whole or not at all
	if err := s.conn.Send(kindGo, nil); err != nil {
		return err
	}
	s.Clients.CloseListeners()
	s.result = s.disown()
	return nil
}

// freeze stops the readers, then the announcements, then the writers. It returns the established sessions.
func (s *Sender) freeze(deadline time.Time) (frozen []*pubsub.Session, ok bool) {
	s.Broker.Engine.Freeze()
	frozen = s.established()
	for _, c := range frozen {
		if !await(deadline, func() bool { return c.IsResting() || c.Stage() == pubsub.Gone }) {
			return nil, false
		}
	}
	await(time.Now().Add(responseTimeout), func() bool { return !s.Mesh.IsResponding() })
	s.Broker.Interest().SetPaused(true)
	for _, c := range frozen {
		if isOpen(c) && !needsRelay(c, true) && !await(deadline, c.HoldWriting) {
			return nil, false
		}
	}
	return frozen, true
}

func (s *Sender) thaw() {
	for _, c := range s.Broker.Sessions() {
		c.ResumeWriting()
	}
	s.Broker.Interest().SetPaused(false)
	s.Broker.Engine.Thaw()
	s.System.Release(nil)
}

func (s *Sender) rollBack() {
	for c := range s.offers {
		s.withdraw(c)
	}
	s.Broker.StopTracking()
	s.Relays.paused.Store(false)
	if s.rest != nil {
		s.rest.Close()
	}
}

// AwaitServing waits for the end of the pause. If the new process fails now, that is a crash like any other, which the
// caller sees on the connection.
func (s *Sender) AwaitServing() Result {
	defer close(s.serving)
	s.conn.SetDeadline(time.Now().Add(stepTimeout))
	_, _ = s.conn.Receive(kindServing, nil)
	s.conn.SetDeadline(time.Time{})
	s.result.Pause = time.Since(s.paused)
	return s.result
}
