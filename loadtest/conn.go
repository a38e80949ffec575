package loadtest

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"shoal/wire"
)

// readBufferSize is the initial size of a connection's read buffer.
const readBufferSize = 64 << 10

// conn is one client of the server.
type conn struct {
	name   string // used in errors, such as "subscriber 3"
	url    string
	stream net.Conn
	meter  *meteredConn // the TCP connection: stream itself, or the layer below TLS
	clock  clock
	pongs  chan struct{}

	writeMu sync.Mutex // serializes the publisher's writes and the reader's PONGs

	// Only the reading goroutine uses the fields below.
	parser     wire.Parser
	buf        []byte
	start, end int // buf[start:end] is unparsed input
}

// dial connects and logs in.
func dial(ctx context.Context, target Target, name string, timeout time.Duration, c clock) (*conn, error) {
	dialer := net.Dialer{Timeout: timeout}
	stream, err := dialer.DialContext(ctx, "tcp", target.Address)
	if err != nil {
		return nil, fmt.Errorf("%s cannot connect to %s: %w", name, target.URL, shortError(err))
	}
	cn := &conn{name: name, url: target.URL, stream: stream, clock: c, pongs: make(chan struct{}, 1),
		buf: make([]byte, readBufferSize), parser: wire.Parser{Role: wire.FromServer}}
	// Canceling ctx aborts the login by closing the connection.
	stop := context.AfterFunc(ctx, func() { stream.Close() })
	defer stop()
	if err := cn.login(target, timeout); err != nil {
		cn.stream.Close()
		return nil, fmt.Errorf("%s cannot connect to %s: %w", name, target.URL, err)
	}
	return cn, nil
}

func (c *conn) login(target Target, timeout time.Duration) error {
	tcp, ok := c.stream.(*net.TCPConn)
	if !ok {
		return errors.New("it is not a TCP connection")
	}
	meter, err := newMeteredConn(tcp, c.clock)
	if err != nil {
		return shortError(err)
	}
	c.meter, c.stream = meter, meter
	if err := c.stream.SetDeadline(time.Now().Add(timeout)); err != nil {
		return shortError(err)
	}
	if target.TLS != nil && target.TLSFirst {
		if err := c.startTLS(target.TLS); err != nil {
			return err
		}
	}
	if err := c.await(wire.Info); err != nil {
		return err
	}
	if target.TLS != nil && !target.TLSFirst {
		if err := c.startTLS(target.TLS); err != nil {
			return err
		}
	}
	hello := wire.ConnectOptions{Echo: true, Headers: true, NoResponders: true, Protocol: 1, Lang: "go", Name: "shoal bench",
		User: target.User, Pass: target.Password, Token: target.Token, TLSRequired: target.TLS != nil}
	if err := c.write(append(hello.Append(nil), wire.PingLine...)); err != nil {
		return err
	}
	if err := c.await(wire.Pong); err != nil {
		return err
	}
	return nil
}

// startTLS runs the TLS handshake.
func (c *conn) startTLS(config *tls.Config) error {
	secure := tls.Client(c.meter, config)
	if err := secure.Handshake(); err != nil {
		return shortError(err)
	}
	c.stream = secure
	return nil
}

// subscribe subscribes and waits for the server's confirmation. It must be called before serve.
func (c *conn) subscribe(group string, timeout time.Duration, subjects ...string) error {
	var b []byte
	for i, subject := range subjects {
		op := wire.Op{Verb: wire.Sub, Subject: []byte(subject), Queue: []byte(group), SID: fmt.Append(nil, i+1)}
		b = op.Append(b)
	}
	err := c.stream.SetDeadline(time.Now().Add(timeout))
	if err == nil {
		err = c.write(append(b, wire.PingLine...))
	}
	if err == nil {
		err = c.await(wire.Pong)
	}
	if err == nil {
		err = c.stream.SetDeadline(time.Time{})
	}
	if err != nil {
		return fmt.Errorf("%s cannot subscribe: %w", c.name, shortError(err))
	}
	return nil
}

// await reads until an operation with the given verb arrives.
func (c *conn) await(verb wire.Verb) error {
	for {
		op, err := c.next()
		switch {
		case err != nil:
			return err
		case op == nil:
			if err := c.fill(); err != nil {
				return shortError(err)
			}
		case op.Verb == verb:
			return nil
		case op.Verb == wire.Err:
			return fmt.Errorf("the server says %s", errText(op))
		}
	}
}

// handler processes incoming messages, in one batch per read.
type handler interface {
	begin(now int64)
	message(op *wire.Op)
	end() error
}

// nopHandler is the handler of a client that only publishes.
type nopHandler struct{}

func (nopHandler) begin(int64)      {}
func (nopHandler) message(*wire.Op) {}
func (nopHandler) end() error       { return nil }

// serve reads until the connection ends, and returns the cause.
func (c *conn) serve(h handler) error {
	for {
		if err := c.handleBatch(h); err != nil {
			return err
		}
		if err := c.fill(); err != nil {
			return c.lostError(err)
		}
	}
}

// handleBatch handles all complete operations in the buffer.
func (c *conn) handleBatch(h handler) error {
	h.begin(c.clock.now())
	for {
		op, err := c.next()
		if err != nil {
			return fmt.Errorf("%s cannot read what %s sends: %w", c.name, c.url, err)
		}
		if op == nil {
			return h.end()
		}
		switch op.Verb {
		case wire.Msg, wire.HMsg:
			h.message(op)
		case wire.Ping:
			if err := c.write([]byte(wire.PongLine)); err != nil {
				return c.lostError(err)
			}
		case wire.Pong:
			select {
			case c.pongs <- struct{}{}:
			default:
			}
		case wire.Err:
			return fmt.Errorf("%s says to %s: %s", c.url, c.name, errText(op))
		}
	}
}

// next returns the next operation that has arrived completely, or nil if there is none.
func (c *conn) next() (*wire.Op, error) {
	n, err := c.parser.Next(c.buf[c.start:c.end])
	if err != nil || n == 0 {
		return nil, err
	}
	c.start += n
	return &c.parser.Op, nil
}

// fill reads more input, and grows the buffer if necessary.
func (c *conn) fill() error {
	if c.start > 0 {
		c.end = copy(c.buf, c.buf[c.start:c.end])
		c.start = 0
	}
	if want := max(c.parser.Want(), c.end+1); want > len(c.buf) {
		c.buf = append(c.buf[:c.end], make([]byte, max(want, 2*len(c.buf))-c.end)...)
	}
	n, err := c.stream.Read(c.buf[c.end:])
	c.end += n
	return err
}

// write sends b.
func (c *conn) write(b []byte) error {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	_, err := c.stream.Write(b)
	return err
}

// lostError describes err as the loss of this connection.
func (c *conn) lostError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) {
		return fmt.Errorf("%s closed the connection of %s", c.url, c.name)
	}
	return fmt.Errorf("%s lost its connection to %s: %w", c.name, c.url, shortError(err))
}

// shortError reduces a network error to its cause. The caller adds the context.
func shortError(err error) error {
	var errno syscall.Errno
	switch {
	case errors.Is(err, io.EOF):
		return errors.New("the server closed the connection")
	case errors.Is(err, os.ErrDeadlineExceeded):
		return errors.New("the server does not answer")
	case errors.As(err, &errno):
		return errno
	}
	return err
}

// errText returns the text of an -ERR.
func errText(op *wire.Op) []byte { return bytes.Trim(op.Arg, "'") }
