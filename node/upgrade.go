package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"shoal/node/handover"
	"shoal/node/transfer"
)

// The options and the result of [Node.HandOver].
type (
	HandOverOptions = transfer.Options
	HandOverResult  = transfer.Result
)

// ErrTooBusy is returned by [Node.HandOver] if the node cannot stop its connections in time.
var ErrTooBusy = transfer.ErrBusy

// Identity is what a new process needs to be the same server.
type Identity struct {
	ID    string    `state:"1"`
	Start time.Time `state:"2"`
	Name  string    `state:"3"`
	// Fixed has the options that the connections depend on, by name.
	Fixed map[string]string `state:"4"`
}

// Identity returns the value for [Options.Predecessor] of the node that takes over.
func (n *Node) Identity() Identity { return Identity{n.id, n.start, n.Name(), n.options().fixed()} }

// upgrade is the state of [Node.HandOver] and [Node.TakeOver].
type upgrade struct {
	relays transfer.Relays

	mu     sync.Mutex       // guards sender; held during a transfer, up to its last message
	sender *transfer.Sender // set once another process serves
}

// Relayed returns how many of the node's connections older processes relay, and since when.
func (n *Node) Relayed() (count int, since time.Time) { return n.upgrade.relays.Count() }

func (n *Node) parts() transfer.Parts {
	h := n.streams
	return transfer.Parts{Broker: n.broker, Clients: n.clients, Mesh: n.mesh, System: n.system, Relays: &n.upgrade.relays, Log: n.log,
		Streams: transfer.Streams{Suspend: h.suspend, Held: h.held, Resume: h.resume, AddMemory: h.addMemory, Prepare: h.prepare, Inherit: h.inherit}}
}

// HandOver moves the node to the process that calls [Node.TakeOver] at the other end of c. On an error the node serves
// as before. Otherwise it only relays from now on: it stops with its last relayed connection, or at Shutdown.
func (n *Node) HandOver(ctx context.Context, c *handover.Conn, o HandOverOptions) (HandOverResult, error) {
	sender, err := n.send(ctx, c, o.RelayTime)
	if err != nil {
		return HandOverResult{}, err
	}
	n.streams.release()
	n.state.end()()
	if o.Committed != nil {
		o.Committed()
	}
	return sender.AwaitServing(), nil
}

func (n *Node) send(ctx context.Context, c *handover.Conn, relayTime time.Duration) (_ *transfer.Sender, err error) {
	n.upgrade.mu.Lock()
	defer n.upgrade.mu.Unlock()
	n.reloadMu.Lock()
	defer n.reloadMu.Unlock()
	if !n.drain.allow(false) {
		return nil, errors.New("the server is starting or stopping")
	}
	if n.upgrade.sender, err = transfer.Send(ctx, c, n.parts(), relayTime, n.Draining()); err != nil {
		n.continueDrain(n.Draining())
	}
	return n.upgrade.sender, err
}

// retire stops the parts of a node that has handed over, without a word to clients and peers. It reports false for
// any other node.
func (n *Node) retire() bool {
	n.upgrade.mu.Lock()
	defer n.upgrade.mu.Unlock()
	if n.upgrade.sender == nil {
		return false
	}
	n.broker.Engine.Goroutines.Go(n.mesh.Abandon)
	n.upgrade.sender.Finish()
	return true
}

// TakeOver is [Node.Start] for a node with a Predecessor, which calls [Node.HandOver] at the other end of c. After an
// error, that node still serves.
func (n *Node) TakeOver(ctx context.Context, c *handover.Conn) error {
	if n.options().Predecessor == nil || !n.state.begin() {
		return errors.New("the node has no predecessor, or was started before")
	}
	r, err := transfer.Receive(ctx, c, n.parts(), func() { n.state.bound.Store(true) })
	if err != nil {
		n.streams.release()
		n.broker.Engine.Goroutines.Wait()
		close(n.state.done)
		return err
	}
	n.upgrade.mu.Lock() // first, so that a shutdown waits until the node is complete
	return n.run(ctx, func(ctx context.Context) error {
		n.continueDrain(r.Draining)
		r.Resume()
		started := make(chan struct{})
		defer close(started)
		n.broker.Engine.Goroutines.Go(func() {
			r.Finish(ctx)
			<-started
			n.upgrade.mu.Unlock()
			n.upgrade.relays.Expire(ctx, n.log)
		})
		if err := n.clients.Serve(ctx); err != nil {
			n.log.Error("Cannot accept clients", "error", err)
		}
		if n.mesh.Addr() != nil {
			_ = n.mesh.Start(ctx) // an inherited mesh does not fail
		}
		n.broker.Engine.Goroutines.Go(func() {
			if n.streams.awaitStart(); n.Draining() {
				n.streams.handOver(ctx)
			}
		})
		return nil
	})
}
