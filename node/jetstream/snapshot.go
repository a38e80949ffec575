package jetstream

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/backup"
)

const (
	minChunkSize, defaultChunkSize, maxChunkSize = 1 << 10, 128 << 10, 1 << 20
	defaultWindowSize, maxWindowSize             = 8 << 20, 32 << 20

	subscriberTimeout = 2 * time.Second // a client may subscribe only after the response
	chunkAckTimeout   = 5 * time.Second
)

// These errors are the status lines that end a snapshot.
var (
	errNoInterest     = errors.New("408 No Interest")
	errNoFlowResponse = errors.New("408 No Flow Response")
)

func snapshotStream(r *request) (any, *api.Error) {
	if r.isEmpty() {
		return nil, api.CodeBadRequest.Err()
	}
	var body api.SnapshotRequest
	st, err := r.stream()
	if err := cmp.Or(err, r.decode(&body)); err != nil {
		return nil, err
	}
	if !api.IsLiteral(body.DeliverSubject) || isAPISubject([]byte(body.DeliverSubject)) {
		return nil, api.CodeDeliverSubjectInvalid.Err()
	}
	// The positions come before the state, so that no consumer is ahead of the last message.
	var consumers []streams.Consumer
	switch {
	case body.NoConsumers:
	case r.isLeaderless():
		consumers = st.storedConsumers()
	default:
		for _, c := range st.consumerList() {
			consumers = append(consumers, c.Stored())
		}
	}
	streams.Wait(st.Barrier) // removes the acknowledged messages of a work queue
	head := api.Snapshot{Config: *st.Config(), State: st.State()}
	head.State.Consumers = len(consumers)
	return nil, r.account.startTransfer(func(ctx context.Context, local *pubsub.Local) {
		start := time.Now().UTC()
		r.respond(&head, nil)
		r.adviseTransfer("SNAPSHOT_CREATE", "snapshot_create", map[string]any{"state": head.State})
		out := &chunkSender{ctx: ctx, local: local, subject: body.DeliverSubject}
		err := out.open(st, &body)
		if err == nil {
			err = st.writeArchive(backup.NewWriter(out), &head.State, consumers)
		}
		r.account.service.send(local, out.lastMessages(err)...)
		r.adviseTransfer("SNAPSHOT_COMPLETE", "snapshot_complete", map[string]any{"start": start, "end": time.Now().UTC()})
	})
}

// writeArchive writes the messages up to the state's last sequence, except those that are removed meanwhile.
func (st *stream) writeArchive(w *backup.Writer, state *api.StreamState, consumers []streams.Consumer) error {
	err := w.Write(backup.Entry{State: state})
	for i := 0; i < len(consumers) && err == nil; i++ {
		// nats-server discards a position whose ack floor lies before the start of the stream.
		p := &consumers[i].Position
		p.AckFloor.Stream = max(p.AckFloor.Stream, min(max(state.FirstSeq, 1)-1, p.Delivered.Stream))
		p.Pending = slices.DeleteFunc(p.Pending, func(m streams.Pending) bool { return m.Seq < state.FirstSeq })
		err = w.Write(backup.Entry{Consumer: &consumers[i]})
	}
	var batch streams.Batch
	for next := state.FirstSeq; next <= state.LastSeq && err == nil; {
		if err = st.Read(&batch, nil, next, 1024, 1<<20); len(batch.Msgs) == 0 {
			break
		}
		for _, m := range batch.Msgs {
			if next = m.Seq + 1; m.Seq <= state.LastSeq && err == nil {
				err = w.Write(backup.Entry{Msg: m})
			}
		}
	}
	if err != nil {
		return err
	}
	streams.Wait(st.Barrier) // a deleted stream reads as empty a moment before the engine forgets it
	if !st.isCurrent() {
		return errors.New("the stream was deleted or has another leader")
	}
	return w.Close()
}

// chunkSender sends the bytes of an archive as messages, with a window of unacknowledged ones.
type chunkSender struct {
	ctx       context.Context
	local     *pubsub.Local
	subject   string
	ackPrefix string
	window    chan struct{} // has an element for each unacknowledged chunk
	chunk     []byte        // its capacity is the chunk size
	sent      int
}

// open subscribes to the acknowledgements and waits for the receiver.
func (c *chunkSender) open(st *stream, o *api.SnapshotRequest) error {
	size := min(max(cmp.Or(o.ChunkSize, defaultChunkSize), minChunkSize), maxChunkSize)
	c.chunk = make([]byte, 0, size)
	c.window = make(chan struct{}, max(1, min(cmp.Or(o.WindowSize, defaultWindowSize), maxWindowSize)/size))
	c.ackPrefix = "$JS.SNAPSHOT.ACK." + st.Name() + "." + rand.Text()
	_, err := c.local.Subscribe(pubsub.LocalSubscription{Subject: c.ackPrefix + ".>", Handle: func(*pubsub.Message) {
		select {
		case <-c.window:
		default:
		}
	}})
	// A wildcard does not count. The nats tool names a subject that its subscription for responses matches.
	probe := st.account.service.broker.NewPusher()
	defer probe.Close()
	probe.UseAccount(st.Account())
	for start := time.Now(); err == nil && probe.ReachExact(c.subject, "") == pubsub.ReachNone; err = c.ctx.Err() {
		if time.Since(start) > subscriberTimeout {
			return errNoInterest
		}
		time.Sleep(5 * time.Millisecond)
	}
	return err
}

func (c *chunkSender) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		more := min(len(b)-n, cap(c.chunk)-len(c.chunk))
		if c.chunk, n = append(c.chunk, b[n:n+more]...), n+more; len(c.chunk) == cap(c.chunk) {
			err = c.sendChunk()
		}
	}
	return n, err
}

func (c *chunkSender) sendChunk() error {
	select {
	case c.window <- struct{}{}:
	case <-c.ctx.Done():
		return ErrStopped
	case <-time.After(chunkAckTimeout):
		return errNoFlowResponse
	}
	c.sent++
	reply := fmt.Sprintf("%s.%d.%d", c.ackPrefix, len(c.chunk), c.sent)
	delivered, err := c.local.Publish(pubsub.Message{Subject: c.subject, Reply: reply, Payload: c.chunk})
	if c.chunk = c.chunk[:0]; delivered == 0 {
		return cmp.Or(err, errNoInterest)
	}
	return nil
}

// lastMessages returns the short last chunk, if any, and the empty message that reports the outcome.
func (c *chunkSender) lastMessages(err error) []pubsub.Message {
	end := pubsub.Message{Subject: c.subject}
	switch {
	case errors.Is(err, errNoInterest) || errors.Is(err, errNoFlowResponse):
		end.Header = statusHeader(err.Error())
	case err != nil:
		end.Header = statusHeader("500 " + strings.Join(strings.Fields(err.Error()), " "))
	case c.sent > 0:
		end.Header = statusHeader("204")
	}
	if err != nil || len(c.chunk) == 0 {
		return []pubsub.Message{end}
	}
	return []pubsub.Message{{Subject: c.subject, Payload: c.chunk}, end}
}
