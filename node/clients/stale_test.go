package clients

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"shoal/node/pubsub"
	"shoal/wire/wiretest"
)

// slowLog is a log handler that blocks the reader when it traces a message to "slow".
type slowLog struct {
	slog.Handler
	blocked, resume chan struct{}
}

func (l slowLog) Handle(ctx context.Context, r slog.Record) error {
	if strings.HasPrefix(r.Message, "<<- [PUB slow ") {
		close(l.blocked)
		<-l.resume
	}
	return l.Handler.Handle(ctx, r)
}

// TestSlowReaderIsNotStale blocks the server's reader, so that it sees the client's PONGs late.
func TestSlowReaderIsNotStale(t *testing.T) {
	for _, secure := range []bool{false, true} {
		t.Run(fmt.Sprintf("TLS %t", secure), func(t *testing.T) {
			l := slowLog{slog.NewTextHandler(io.Discard, &slog.HandlerOptions{Level: pubsub.LevelTrace}), make(chan struct{}), make(chan struct{})}
			o := Options{Logger: slog.New(l), PingInterval: time.Hour}
			server, config := testTLS(t)
			if secure {
				o.TLS = server
			}
			s := start(t, o)
			nc := dialRaw(t, s)
			readInfo(t, nc)
			if secure {
				nc = tls.Client(nc, config)
			}
			p := &wiretest.Conn{T: t, Conn: nc, Reader: bufio.NewReader(nc)}
			p.Send(wiretest.ConnectQuiet)
			p.Sync()
			c := s.clients.all()[0]
			p.Send("PUB slow 0\r\n\r\n")
			<-l.blocked
			for i := range 5 { // the alarm rings repeatedly while the reader is blocked
				c.checkPing(time.Now().Add(time.Duration(i+1) * time.Hour))
			}
			for range s.options().MaxPingsOut {
				p.Want("PING\r\n")
				p.Send("PONG\r\n")
			}
			close(l.resume)
			p.Sync()
			if got := s.broker.Stats().StaleConnections; got != 0 {
				t.Errorf("%d clients are stale", got)
			}
		})
	}
}

// TestPartialMessageIsNotStale sends one message so slowly that the client cannot answer PINGs in time.
func TestPartialMessageIsNotStale(t *testing.T) {
	const parts = 6
	s := start(t, Options{PingInterval: time.Hour})
	p := dial(t, s, wiretest.ConnectQuiet+"SUB a 1\r\n")
	p.Sync()
	c := s.clients.all()[0]
	p.Send(fmt.Sprintf("PUB a %d\r\n", parts))
	for range parts {
		before := c.State().LastInput
		p.Send("x")
		wiretest.Eventually(t, "the byte has arrived", func() bool { return c.State().LastInput != before })
		// No operation has come within the interval, but bytes have.
		now := time.Now()
		c.CheckPing(now, now.Sub(time.Unix(0, c.State().LastActive)), s.options().MaxPingsOut)
	}
	p.Send("\r\n")
	p.Want("PING\r\nPING\r\n" + wiretest.Msg("a", "1", strings.Repeat("x", parts)))
}
