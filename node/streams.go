package node

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"shoal/node/jetstream"
	"shoal/node/jetstream/suspension"
	"shoal/node/pubsub"
	"shoal/node/streamlinks"
)

const (
	// streamsStartTimeout limits how long Start waits for the streams. Core messages need not wait for a slow disk.
	streamsStartTimeout = 5 * time.Second
	// streamsStopTimeout limits how long Shutdown waits for the store after its context has ended.
	streamsStopTimeout = 2 * time.Second
)

// streamHost runs the JetStream service of a node. A nil streamHost stands for a node without streams.
type streamHost struct {
	*Node
	service      atomic.Pointer[jetstream.Service]
	suspension   *suspension.Suspension // of the old process in an upgrade
	heir         *suspension.Heir       // of the new one, until run
	links        *streamlinks.Links     // nil without a cluster port
	patient      context.Context        // ends when a shutdown has run out of time
	hurry        context.CancelFunc
	meshReady    chan struct{} // closed when the node knows its first peers
	peersChanged chan struct{}
	stopped      chan struct{} // closed when the store is closed
}

// JetStream returns the service for streams, or nil if they are not enabled.
func (n *Node) JetStream() *jetstream.Service {
	if n.streams == nil {
		return nil
	}
	return n.streams.service.Load()
}

func newStreamHost(n *Node) (h *streamHost, err error) {
	if !n.options().JetStream.Enabled {
		return nil, nil
	}
	h = &streamHost{Node: n, meshReady: make(chan struct{}), peersChanged: make(chan struct{}, 1), stopped: make(chan struct{})}
	h.patient, h.hurry = context.WithCancel(context.Background())
	if n.options().Cluster.Port != 0 {
		if h.links, err = streamlinks.New(n.mesh); err != nil {
			return nil, err
		}
	}
	service, err := jetstream.New(n.broker, h, n.options().JetStream)
	h.service.Store(service)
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
	if h.heir = nil; h.isClustered() {
		h.broker.Engine.Goroutines.Go(h.followPeers)
	}
	h.broker.Engine.Goroutines.Go(func() {
		defer close(h.stopped)
		if err := h.JetStream().Run(ctx); err != nil {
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
	case <-h.JetStream().Started():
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
	h.hurry()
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
	err := h.JetStream().Err()
	return err == nil || err == jetstream.ErrStarting
}
