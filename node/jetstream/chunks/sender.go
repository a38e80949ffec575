package chunks

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/api"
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

// Sender sends the bytes of an archive as messages, with a window of unacknowledged ones.
type Sender struct {
	ctx       context.Context
	local     *pubsub.Local
	subject   string
	ackPrefix string
	window    chan struct{} // has an element for each unacknowledged chunk
	chunk     []byte        // its capacity is the chunk size
	sent      int
}

// NewSender returns a sender that publishes to subject until ctx ends.
func NewSender(ctx context.Context, local *pubsub.Local, subject string) *Sender {
	return &Sender{ctx: ctx, local: local, subject: subject}
}

// Open subscribes to the acknowledgements and waits for the receiver.
func (c *Sender) Open(broker *pubsub.Broker, st *streams.Stream, o *api.SnapshotRequest) error {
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
	probe := broker.NewPusher()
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

// Write implements [io.Writer].
func (c *Sender) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		more := min(len(b)-n, cap(c.chunk)-len(c.chunk))
		if c.chunk, n = append(c.chunk, b[n:n+more]...), n+more; len(c.chunk) == cap(c.chunk) {
			err = c.sendChunk()
		}
	}
	return n, err
}

func (c *Sender) sendChunk() error {
	select {
	case c.window <- struct{}{}:
	case <-c.ctx.Done():
		return context.Cause(c.ctx)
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

// LastMessages returns the short last chunk, if any, and the empty message that reports the outcome.
func (c *Sender) LastMessages(err error) []pubsub.Message {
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

func statusHeader(status string) []byte { return []byte("NATS/1.0 " + status + "\r\n\r\n") }
