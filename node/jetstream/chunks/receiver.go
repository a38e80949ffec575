package chunks

import (
	"context"
	"errors"
	"io"
	"time"

	"shoal/node/jetstream/intake"
	"shoal/node/pubsub"
)

const (
	firstChunkTimeout = 5 * time.Second
	nextChunkTimeout  = time.Minute // an import may have to wait for its origin
)

// Receiver reads the chunks of an archive. It answers a chunk when it needs the next one, so that a failure
// always has a request to answer.
type Receiver struct {
	ctx    context.Context
	local  *pubsub.Local
	chunks chan *pubsub.Message
	unread []byte
	reply  string // of the current chunk
	size   int64
	err    error // io.EOF after the empty chunk
}

// NewReceiver returns a receiver that waits for chunks until ctx ends.
func NewReceiver(ctx context.Context, local *pubsub.Local) *Receiver {
	return &Receiver{ctx: ctx, local: local, chunks: make(chan *pubsub.Message)}
}

// Reply returns the reply subject of the unanswered chunk, or "".
func (c *Receiver) Reply() string { return c.reply }

// Size returns the number of bytes received.
func (c *Receiver) Size() int64 { return c.size }

// Take waits until Read needs the chunk.
func (c *Receiver) Take(m *pubsub.Message) {
	select {
	case c.chunks <- m:
	case <-c.ctx.Done():
	}
}

// Read implements [io.Reader].
func (c *Receiver) Read(b []byte) (int, error) {
	if len(c.unread) == 0 && c.err == nil {
		c.err = c.next()
	}
	if c.err != nil {
		return 0, c.err
	}
	n := copy(b, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

func (c *Receiver) next() error {
	timeout := firstChunkTimeout
	if c.size > 0 {
		if _, err := c.local.Publish(pubsub.Message{Subject: c.reply}); err != nil {
			return errors.New("a chunk has no valid reply subject")
		}
		c.reply, timeout = "", nextChunkTimeout
	}
	select {
	case m := <-c.chunks:
		if intake.IsAPISubject([]byte(m.Reply)) {
			return errors.New("the reply subject of a chunk addresses the API")
		}
		if c.unread, c.reply = m.Payload, m.Reply; len(c.unread) == 0 {
			return io.EOF
		}
		c.size += int64(len(c.unread))
		return nil
	case <-c.ctx.Done():
		return context.Cause(c.ctx)
	case <-time.After(timeout):
		return errors.New("the client has stopped sending")
	}
}
