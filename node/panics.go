package node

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
	"transport/read.go", "transport/inbound.go", "transport/socket.go", "transport/secured.go", "transport/frames.go",
	"transport/codec.go", "transport/tls.go", "transport/close.go", "node/reader.go", "node/compression.go", "node/conclude.go",
	"node/proxyprotocol.go", "node/handshaketls.go", "node/routetls.go", "node/accept.go", "node/panics.go",
	// what it asks for
	"node/client.go", "node/browser.go", "node/route.go", "node/handshake.go", "node/challenge.go", "node/duplicate.go", "node/name.go", "node/gossip.go", "node/remote.go",
	"node/publish.go", "node/push.go", "node/forward.go", "node/terms.go", "node/systemimports.go", "node/requestinfo.go",
	"node/headers.go", "node/messagetrace.go", "node/tracepublish.go", "node/tracedeliver.go", "node/traceparent.go",
	// who gets a message
	"node/cache.go", "node/cachelimits.go", "node/choose.go", "node/group.go", "node/peergroup.go", "node/imports.go",
	"auth/rules.go", "auth/patterns.go", "subjects/subject.go", "subjects/transform.go", "subjects/overlap.go",
	// rendering it
	"node/batch.go", "transport/stream.go", "node/holes.go",
}

// guard calls a function that reads from the connection, and returns a panic in it as the end of the connection,
// unless others may be affected.
func (c *conn) guard(read func() error) (err error) {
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
		case strings.HasSuffix(f.Function, ".(*conn).guard"):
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
func (c *conn) endByPanic(panicked any, stack []byte) error {
	n := c.node
	n.panics.count(c)
	if ok, _ := n.panicLogs.Allow(time.Now(), maxWarnings); ok {
		n.log.Error("A fault in shoal ends a connection, please report it", slog.String("panic", fmt.Sprint(panicked)),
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
func (w *work) abandon() {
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
	b.self.conn.node.interest.announce(b.pool)
	w.cache.forget()
}
