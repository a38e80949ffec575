package node

import (
	"cmp"
	"context"
	"time"

	"shoal/node/jetstream"
	"shoal/streams/cluster"
)

// handOverTimeout limits the wait for other nodes to take the lead. It usually takes milliseconds.
const handOverTimeout = 3 * time.Second

// Mesh implements [jetstream.Host].
func (h *streamHost) Mesh() jetstream.Mesh {
	if h.links == nil {
		return nil
	}
	return h
}

func (h *streamHost) ClusterOptions() cluster.Options {
	o := h.options()
	return cluster.Options{Name: h.Name(), Dial: h.links.Dial, MayFound: h.links.MayFound, Settings: cluster.Settings{
		Cluster: h.ClusterName(), Tags: o.Tags, UniqueTag: o.JetStream.UniqueTag, ReplaceAfter: o.JetStream.ReplaceAfter,
	}}
}

func (h *streamHost) Attach(c *cluster.Cluster) {
	h.links.Attach(c)
	h.notePeers()
}

func (h *streamHost) RoundTrip(ctx context.Context, account, serverID string) {
	h.mesh.RoundTrip(ctx, account, serverID)
}

func (h *streamHost) isClustered() bool { return h != nil && h.links != nil }

func (h *streamHost) notePeers() {
	if h.isClustered() {
		select {
		case h.peersChanged <- struct{}{}:
		default:
		}
	}
}

// AwaitTurn implements [jetstream.Host].
func (h *streamHost) AwaitTurn(ctx context.Context) {
	select {
	case <-h.meshReady:
		h.giveWay()
		h.notePeers() // followPeers has the last word
	case <-ctx.Done():
	}
}

// followPeers keeps the links up to date until the streams have stopped.
func (h *streamHost) followPeers() {
	for event := h.meshReady; ; event = h.peersChanged {
		select {
		case <-event:
			h.giveWay()
			h.links.Update()
		case <-h.stopped:
			return
		}
	}
}

// giveWay tells the service whether a nats-server has JetStream, because both would answer each request.
func (h *streamHost) giveWay() {
	name := ""
	for _, p := range h.mesh.Peers() {
		if p.JetStream && !p.IsShoal {
			name = cmp.Or(p.Name, p.ID)
		}
	}
	h.JetStream().GiveWay(name)
}

// handOver lets other nodes lead the replicated streams, so that they need no election when this node goes.
func (h *streamHost) handOver(ctx context.Context) {
	if !h.isClustered() || !h.isActive() {
		return
	}
	limited, cancel := context.WithTimeout(ctx, handOverTimeout)
	defer cancel()
	if err := h.links.Drain(limited); err != nil && ctx.Err() == nil {
		h.log.Warn("This server still leads streams, which pause for an election when it stops", "error", err)
	}
}

// afterHandOver returns a context that ends when stopping has ended and the leaderships are handed over.
func (h *streamHost) afterHandOver(stopping context.Context) context.Context {
	if !h.isClustered() {
		return stopping
	}
	running, stop := context.WithCancel(context.WithoutCancel(stopping))
	h.broker.Engine.Goroutines.Go(func() {
		defer stop()
		<-stopping.Done()
		h.drain.allow(false)
		h.handOver(h.patient)
	})
	return running
}
