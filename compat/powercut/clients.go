package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"shoal/compat/internal/ledger"
	"shoal/compat/internal/streamload"
)

const (
	codeNoSpace  = 10023
	pullBatch    = 128
	pullToken    = 0 // the token of an acknowledgement is the message's ID plus one
	stallTimeout = 10 * time.Second
)

// load is a set of running clients.
type load struct {
	clients  int
	results  chan error
	stopping atomic.Bool
	crashing atomic.Bool // broken connections are expected
}

func startLoad(ctx context.Context, addr string, streams []*stream) *load {
	ld := &load{results: make(chan error)}
	start := func(client func(*streamload.Conn) error) {
		ld.clients++
		go func() {
			err := withConn(ctx, addr, client)
			if ld.crashing.Load() && !errors.Is(err, streamload.ErrResponse) {
				err = nil
			}
			ld.results <- err
		}()
	}
	for _, s := range streams {
		for p := range publishers {
			start(func(c *streamload.Conn) error { return publish(c, s, p, &ld.stopping) })
		}
		if s.hasConsumer() {
			start(func(c *streamload.Conn) (err error) {
				for err == nil && !ld.stopping.Load() {
					err = pull(c, s, true)
				}
				return err
			})
		}
	}
	return ld
}

// stop waits until the clients have their outstanding responses or have lost their connections.
func (ld *load) stop() (err error) {
	for ld.stopping.Store(true); ld.clients > 0; ld.clients-- {
		err = errors.Join(err, <-ld.results)
	}
	return err
}

func withConn(ctx context.Context, addr string, use func(*streamload.Conn) error) error {
	c, err := streamload.Dial(ctx, addr)
	if err != nil {
		return err
	}
	defer c.Close()
	return use(c)
}

// publish sends each message once, so a second copy is always the server's fault.
func publish(c *streamload.Conn, s *stream, publisher int, stopping *atomic.Bool) error {
	for waiting := 0; ; waiting-- {
		for ; waiting < s.window && !stopping.Load(); waiting++ {
			id := s.NextID(publisher)
			c.Send(s.subject(id), id, s.payload(id))
		}
		if waiting == 0 {
			return nil
		}
		switch m, err := c.Next(); {
		case err != nil:
			return err
		case m.StoredAt() != 0:
			s.Acknowledge(m.Token(), m.StoredAt())
		case streamload.NumberAfter(m.Payload, `"err_code":`) == codeNoSpace:
			s.Refuse(m.Token())
			time.Sleep(time.Millisecond)
		default:
			return fmt.Errorf("publish to %s: %w %v", s.name, streamload.ErrResponse, m)
		}
	}
}

// pull fetches one batch. Each acknowledgement asks for a confirmation, as AckSync does.
func pull(c *streamload.Conn, s *stream, leaveGaps bool) error {
	c.Send("$JS.API.CONSUMER.MSG.NEXT."+s.name+"."+consumerName, pullToken,
		fmt.Appendf(nil, `{"batch":%d,"expires":%d}`, pullBatch, 50*time.Millisecond))
	for n := 0; n < pullBatch; {
		switch m, err := c.Next(); {
		case err != nil || m.Status() == 408:
			return err
		case m.Status() != 0:
			return fmt.Errorf("pull from %s: %w %v", s.name, streamload.ErrResponse, m)
		case m.Reply == nil:
			s.Confirm(m.Token() - 1)
		default:
			n++
			if id := s.identify(m.Payload); s.Deliver(id, leaveGaps) {
				c.Respond(m, id+1, []byte("+ACK"))
			}
		}
	}
	return nil
}

// audit compares a stream and its consumer with the ledger. No other client may be active.
func audit(ctx context.Context, addr string, s *stream) error {
	return withConn(ctx, addr, func(c *streamload.Conn) error {
		content, err := readAll(c, s.workload)
		if err != nil {
			return fmt.Errorf("read %s: %w", s.name, err)
		}
		if s.Compare(content); !s.hasConsumer() {
			return nil
		}
		if err := withConn(ctx, addr, func(worker *streamload.Conn) error { return drain(c, worker, s) }); err != nil {
			return fmt.Errorf("drain %s: %w", s.name, err)
		}
		s.CompareHandled(content)
		return nil
	})
}

// readAll reads a stream with direct gets, which also work on a work queue and on a full disk.
func readAll(c *streamload.Conn, w workload) (content []ledger.Stored, err error) {
	request := func(from int) {
		c.Send("$JS.API.DIRECT.GET."+w.name, 0, fmt.Appendf(nil, `{"seq":%d,"batch":5000,"next_by_subj":">"}`, from))
	}
	seq := 0
	for request(1); ; {
		switch m, err := c.Next(); {
		case err != nil || m.Status() == 404:
			return content, err
		case m.Status() == 204:
			request(seq + 1)
		case m.Status() != 0:
			return nil, fmt.Errorf("%w %v", streamload.ErrResponse, m)
		default:
			seq = streamload.NumberAfter(m.Header, "Nats-Sequence: ")
			content = append(content, ledger.Stored{ID: w.identify(m.Payload), Seq: seq})
		}
	}
}

// drain consumes until the consumer's backlog is empty or stops shrinking.
func drain(c, worker *streamload.Conn, s *stream) error {
	for least, progress := -1, time.Now(); time.Since(progress) < stallTimeout; {
		backlog, err := c.Backlog(s.name, consumerName)
		if backlog == 0 {
			return err
		}
		if least < 0 || backlog < least {
			least, progress = backlog, time.Now()
		}
		if err := pull(worker, s, false); err != nil {
			return err
		}
	}
	return nil
}
