package node

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math"
	"time"

	"shoal/node/jetstream"
	"shoal/node/pubsub"
)

const (
	// streamsStartTimeout limits how long Start waits for the streams. Core messages need not wait for a slow disk.
	streamsStartTimeout = 5 * time.Second
	// streamsStopTimeout limits how long Shutdown waits for the store after its context has ended.
	streamsStopTimeout = 2 * time.Second
	// claimInterval is the time between requests to a peer that may still serve streams.
	claimInterval = 100 * time.Millisecond
	claimRequest  = "streams_claim"
)

// streamHost runs the JetStream service of a node. A nil streamHost stands for a node without streams.
//
// Streams are not replicated, so only one server of a cluster may serve them. A node with streams compares its
// claim with that of each peer with streams. If its claim is weaker, it stops its streams until it restarts: if it
// took over from a failed peer, clients would store messages in two places.
type streamHost struct {
	*Node
	service      *jetstream.Service
	meshReady    chan struct{} // closed when the node knows its first peers
	peersChanged chan struct{}
	stopped      chan struct{} // closed when the store is closed
}

// JetStream returns the service for streams, or nil if they are not enabled.
func (n *Node) JetStream() *jetstream.Service {
	if n.streams == nil {
		return nil
	}
	return n.streams.service
}

func newStreamHost(n *Node) (h *streamHost, err error) {
	if !n.options().JetStream.Enabled {
		return nil, nil
	}
	h = &streamHost{Node: n, meshReady: make(chan struct{}), peersChanged: make(chan struct{}, 1), stopped: make(chan struct{})}
	n.mesh.HandleRequest(claimRequest, false, func(context.Context, string, json.RawMessage) (any, error) { return h.claim(), nil })
	h.service, err = jetstream.New(n.broker, h, n.options().JetStream)
	return h, err
}

func (h *streamHost) Logger() *slog.Logger { return h.log }

func (h *streamHost) ClusterName() string {
	if h.options().Cluster.Port == 0 {
		return ""
	}
	return h.Node.ClusterName()
}

func (h *streamHost) Accounts() ([]pubsub.AccountOptions, string) {
	o := h.options()
	return o.Accounts, o.SystemAccount
}

// run serves streams in the background until ctx ends. If they fail, the node continues without them.
func (h *streamHost) run(ctx context.Context) {
	if h == nil {
		return
	}
	h.broker.Engine.Goroutines.Go(func() {
		defer close(h.stopped)
		if err := h.service.Run(ctx); err != nil {
			h.Warn(WarnStreams, "This server runs without streams: "+err.Error())
		}
	})
}

// awaitStart is called when the mesh has started. It waits until the streams are served or have failed.
func (h *streamHost) awaitStart() {
	if h == nil {
		return
	}
	close(h.meshReady)
	select {
	case <-h.service.Started():
	case <-h.stopped:
	case <-time.After(streamsStartTimeout):
		h.log.Warn("The streams still wait for the disk or for a peer; clients are served without them meanwhile")
	}
}

func (h *streamHost) awaitStop() {
	if h != nil {
		<-h.stopped
	}
}

// stopsInTime waits a moment for the store to close. A disk that hangs must not keep the process from ending: all
// acknowledged messages are synced already.
func (h *streamHost) stopsInTime() bool {
	if h == nil {
		return true
	}
	select {
	case <-h.stopped:
		return true
	case <-time.After(streamsStopTimeout):
		h.log.Warn("The store is still open, because the disk does not respond")
		return false
	}
}

// isActive reports whether the node serves streams or is about to.
func (h *streamHost) isActive() bool {
	if h == nil {
		return false
	}
	err := h.service.Err()
	return err == nil || err == jetstream.ErrStarting
}

func (h *streamHost) notePeers() {
	if h == nil {
		return
	}
	select {
	case h.peersChanged <- struct{}{}:
	default:
	}
}

// AwaitTurn implements [jetstream.Host]. Later peers are checked in the background until ctx ends.
func (h *streamHost) AwaitTurn(ctx context.Context) {
	settleAfter := func(event <-chan struct{}) {
		select {
		case <-event:
		case <-ctx.Done():
		}
		for ctx.Err() == nil && !h.compareClaims(ctx) {
			select {
			case <-time.After(claimInterval):
			case <-ctx.Done():
			}
		}
	}
	settleAfter(h.meshReady)
	h.broker.Engine.Goroutines.Go(func() {
		for ctx.Err() == nil {
			settleAfter(h.peersChanged)
		}
	})
}

// compareClaims stops the streams if a peer has a stronger claim. It reports whether no peer has a claim.
func (h *streamHost) compareClaims(ctx context.Context) (alone bool) {
	alone = true
	for _, p := range h.mesh.Peers() {
		if !p.JetStream {
			continue
		}
		theirs := streamClaim{Active: true, Known: true} // the strongest, because a nats-server never gives way
		if p.IsShoal && h.mesh.Request(ctx, p.ID, claimRequest, nil, &theirs) != nil {
			theirs.Known = false
		}
		if theirs.Active && theirs.Known && theirs.beats(h.claim()) {
			h.service.Stop(fmt.Errorf("%s has JetStream enabled too, and %w; "+
				"enable it on just one of them, whose streams all clients can then use, and restart this server", p.Name, jetstream.ErrOtherServer))
			return false
		}
		alone = alone && !theirs.Active
	}
	return alone
}

// streamClaim ranks the servers that have streams enabled.
type streamClaim struct {
	Active  bool   `json:"active"`
	Known   bool   `json:"known"`  // the store is open, so Oldest is valid
	Oldest  int64  `json:"oldest"` // creation time of the oldest stream; the maximum if there is none
	Started int64  `json:"started"`
	ID      string `json:"id"`
}

func (h *streamHost) claim() streamClaim {
	oldest, known := h.service.OldestStream()
	c := streamClaim{Active: h.isActive(), Known: known, Oldest: math.MaxInt64, Started: h.start.UnixNano(), ID: h.id}
	if !oldest.IsZero() {
		c.Oldest = oldest.UnixNano()
	}
	return c
}

// beats prefers the server with the oldest stream, and then the one that has run longer.
func (c streamClaim) beats(other streamClaim) bool {
	return cmp.Or(cmp.Compare(c.Oldest, other.Oldest), cmp.Compare(c.Started, other.Started), cmp.Compare(c.ID, other.ID)) < 0
}
