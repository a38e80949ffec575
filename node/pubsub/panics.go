package pubsub

import (
	"fmt"
	"log/slog"
	"path"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"shoal/node/transport"
	"shoal/wire"
)

// A panic while a connection is read ends that connection, and the node goes on. But if something may be half
// done that others use too, the panic ends the process: a lock that is never released, or a count that is wrong
// for ever, would be worse.
//
// Which of the two it is, the stack tells, so that messages pay nothing for it.

// contained are the files whose functions may be on the stack of a panic that ends one connection alone. They
// work on what belongs to the reader, or only read what others change. To change that, they call functions of
// other files. If they take a lock, defer releases it. What batches leave to others, abandon puts right.
var contained = []string{
	// from the socket to an operation
	"transport/read.go", "transport/inbound.go", "transport/socket.go", "transport/pollable.go", "transport/tlsstream.go", "transport/websocket.go",
	"transport/codec.go", "transport/tls.go", "transport/close.go", "pubsub/reader.go", "mesh/compression.go", "pubsub/conclude.go",
	"clients/proxyprotocol.go", "clients/tls.go", "mesh/routetls.go", "clients/accept.go", "pubsub/panics.go",
	// what it asks for
	"pubsub/client.go", "pubsub/reserved.go", "pubsub/route.go", "clients/client.go", "clients/browser.go", "mesh/route.go", "mesh/handshake.go", "mesh/challenge.go", "mesh/duplicate.go", "mesh/names.go",
	"mesh/streamaccept.go", "mesh/credentials.go", "mesh/gossip.go", "pubsub/remote.go",
	"pubsub/publish.go", "pubsub/push.go", "pubsub/forward.go", "pubsub/terms.go", "pubsub/systemimports.go", "pubsub/requestinfo.go",
	"pubsub/headers.go", "pubsub/messagetrace.go", "pubsub/tracepublish.go", "pubsub/tracedeliver.go", "pubsub/traceparent.go",
	// who gets a message
	"pubsub/cache.go", "pubsub/cachelimits.go", "pubsub/choose.go", "pubsub/group.go", "pubsub/peergroup.go", "pubsub/imports.go",
	"auth/rules.go", "auth/patterns.go", "subjects/subject.go", "subjects/transform.go", "subjects/overlap.go",
	// rendering it
	"pubsub/batch.go", "transport/buffer.go", "pubsub/holes.go",
}

// guard calls a function that reads from the connection, and returns a panic in it as the end of the connection,
// unless others may be affected.
func (c *Session) guard(read func() error) (err error) {
	returned := false
	defer func() {
		// Who does not call recover has the process end as if nobody had looked.
		if !returned && isContained() {
			err = c.endByPanic(recover(), debug.Stack())
		}
	}()
	err = read()
	returned = true
	return err
}

// isContained reports whether all functions between a panic and guard are in contained files. A deferred function
// calls it, while they are still on the stack.
func isContained() bool {
	const deepest = 512
	calls := make([]uintptr, deepest)
	frames := runtime.CallersFrames(calls[:runtime.Callers(1, calls)])
	for {
		f, more := frames.Next()
		switch {
		case strings.HasSuffix(f.Function, ".(*Session).guard"):
			return true
		case !more, !isContainedIn(f.Function, f.File):
			return false
		}
	}
}

// isContainedIn is isContained for one function. Libraries know nothing that several connections share, except
// what functions of other files hand them.
func isContainedIn(function, file string) bool {
	dir, name := path.Split(file)
	return !strings.HasPrefix(function, "shoal/") || strings.HasPrefix(function, "shoal/wire.") ||
		slices.Contains(contained, path.Join(path.Base(dir), name))
}

// endByPanic tells of a panic that ends the connection, and returns how it ends.
func (c *Session) endByPanic(panicked any, stack []byte) error {
	b := c.broker
	b.panics.count(c)
	if ok, _ := b.panicLogs.Allow(time.Now(), maxWarnings); ok {
		b.log.Error("A fault in shoal ends a connection, please report it", slog.String("panic", fmt.Sprint(panicked)),
			slog.String("stack", string(stack)), slog.Any("conn", c))
	}
	if w := c.current; w != nil {
		c.current = nil // nobody uses it again
		w.abandon()
	}
	return &transport.Ending{Reason: transport.ReasonPanic, Text: wire.TextInternal}
}

// abandon drops what a batch has rendered and not sent, so that nobody gets half a message. Nobody waits any more
// for what it would have sent, and subscriptions end that have had their fill.
func (w *publisher) abandon() {
	b := &w.batch
	for _, set := range b.sets {
		for _, r := range set.receivers {
			if r != b.self && r.batch == b.n {
				r.batch = 0
				r.conn.visitors.leave(r.era)
			}
		}
	}
	for _, s := range b.ended {
		s.conn.endSubscription(s)
	}
	b.self.conn.broker.interest.announce(b.pool)
	w.cache.forget()
}
