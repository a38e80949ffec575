package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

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

func startLoad(ctx context.Context, addr string, ledgers []*ledger) *load {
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
	for _, l := range ledgers {
		for p := range publishers {
			start(func(c *streamload.Conn) error { return publish(c, l, p, &ld.stopping) })
		}
		if l.hasConsumer() {
			start(func(c *streamload.Conn) (err error) {
				for err == nil && !ld.stopping.Load() {
					err = pull(c, l, true)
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
func publish(c *streamload.Conn, l *ledger, publisher int, stopping *atomic.Bool) error {
	for waiting := 0; ; waiting-- {
		for ; waiting < l.window && !stopping.Load(); waiting++ {
			id := l.nextID(publisher)
			c.Send(l.subject(id), id, l.payload(id))
		}
		if waiting == 0 {
			return nil
		}
		switch m, err := c.Next(); {
		case err != nil:
			return err
		case m.StoredAt() != 0:
			l.acknowledge(m.Token(), m.StoredAt())
		case streamload.NumberAfter(m.Payload, `"err_code":`) == codeNoSpace:
			l.refuse(m.Token())
			time.Sleep(time.Millisecond)
		default:
			return fmt.Errorf("publish to %s: %w %v", l.stream, streamload.ErrResponse, m)
		}
	}
}

// pull fetches one batch. Each acknowledgement asks for a confirmation, as AckSync does.
func pull(c *streamload.Conn, l *ledger, leaveGaps bool) error {
	c.Send("$JS.API.CONSUMER.MSG.NEXT."+l.stream+"."+consumerName, pullToken,
		fmt.Appendf(nil, `{"batch":%d,"expires":%d}`, pullBatch, 50*time.Millisecond))
	for n := 0; n < pullBatch; {
		switch m, err := c.Next(); {
		case err != nil || m.Status() == 408:
			return err
		case m.Status() != 0:
			return fmt.Errorf("pull from %s: %w %v", l.stream, streamload.ErrResponse, m)
		case m.Reply == nil:
			l.confirm(m.Token() - 1)
		default:
			n++
			if id := l.identify(m.Payload); l.deliver(id, leaveGaps) {
				c.Respond(m, id+1, []byte("+ACK"))
			}
		}
	}
	return nil
}

// audit compares a stream and its consumer with the ledger. No other client may be active.
func audit(ctx context.Context, addr string, l *ledger) error {
	return withConn(ctx, addr, func(c *streamload.Conn) error {
		content, err := readAll(c, l.workload)
		if err != nil {
			return fmt.Errorf("read %s: %w", l.stream, err)
		}
		if l.compare(content); !l.hasConsumer() {
			return nil
		}
		if err := withConn(ctx, addr, func(worker *streamload.Conn) error { return drain(c, worker, l) }); err != nil {
			return fmt.Errorf("drain %s: %w", l.stream, err)
		}
		l.compareHandled(content)
		return nil
	})
}

// readAll reads a stream with direct gets, which also work on a work queue and on a full disk.
func readAll(c *streamload.Conn, w workload) (content []stored, err error) {
	request := func(from int) {
		c.Send("$JS.API.DIRECT.GET."+w.stream, 0, fmt.Appendf(nil, `{"seq":%d,"batch":5000,"next_by_subj":">"}`, from))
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
			content = append(content, stored{w.identify(m.Payload), seq})
		}
	}
}

// drain consumes until the consumer's backlog is empty or stops shrinking.
func drain(c, worker *streamload.Conn, l *ledger) error {
	for least, progress := -1, time.Now(); time.Since(progress) < stallTimeout; {
		backlog, err := c.Backlog(l.stream, consumerName)
		if backlog == 0 {
			return err
		}
		if least < 0 || backlog < least {
			least, progress = backlog, time.Now()
		}
		if err := pull(worker, l, false); err != nil {
			return err
		}
	}
	return nil
}
