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

// A panic in a reader ends its connection, and the node keeps running. But if shared state may be
// inconsistent, the panic ends the process: a lock that is never released or a wrong counter would be worse.
//
// The stack of the panic decides between the two, so the check costs nothing per message.

// contained lists the files that may be on the stack of a recoverable panic. Their functions change only the
// reader's own state, and call into other files to change shared state. They release locks with defer.
// abandon cleans up the interrupted batch.
var contained = []string{
	// from the socket to an operation
	"transport/read.go", "transport/inbound.go", "transport/socket.go", "transport/pollable.go", "transport/tlsstream.go", "transport/websocket.go",
	"transport/codec.go", "transport/tls.go", "transport/close.go", "pubsub/reader.go", "mesh/compression.go", "pubsub/teardown.go",
	"clients/proxyprotocol.go", "clients/tls.go", "mesh/tls.go", "clients/accept.go", "pubsub/panics.go",
	// executing it
	"pubsub/client.go", "pubsub/deliver.go", "pubsub/route.go", "clients/client.go", "clients/browser.go",
	"mesh/route.go", "mesh/handshake.go", "mesh/challenge.go", "mesh/duplicate.go", "mesh/names.go",
	"mesh/streamaccept.go", "mesh/credentials.go", "mesh/announce.go", "mesh/info.go", "pubsub/remote.go",
	"pubsub/publish.go", "pubsub/jetstreampush.go", "pubsub/forward.go", "accountconf/compile.go", "accountconf/mapping.go", "pubsub/userinfo.go", "pubsub/requestinfo.go",
	"msgtrace/trace.go", "msgtrace/report.go", "pubsub/tracepublish.go", "pubsub/tracedeliver.go", "msgtrace/parent.go",
	// finding the receivers of a message
	"pubsub/cache.go", "pubsub/cachelimits.go", "pubsub/queuegroup.go", "pubsub/group.go", "pubsub/peergroup.go", "pubsub/shadows.go",
	"auth/rules.go", "auth/patterns.go", "subjects/subject.go", "subjects/transform.go", "subjects/overlap.go",
	// rendering the message
	"pubsub/batch.go", "transport/buffer.go", "pubsub/sidpatch.go",
}

// guard calls read, and converts a contained panic to an error that ends the connection.
func (c *Session) guard(read func() error) (err error) {
	returned := false
	defer func() {
		// Without recover, the panic continues with its original stack.
		if !returned && isContained() {
			err = c.endByPanic(recover(), debug.Stack())
		}
	}()
	err = read()
	returned = true
	return err
}

// isContained reports whether all functions between a panic and guard are in contained files. It must be
// called from a deferred function, while they are still on the stack.
func isContained() bool {
	const maxDepth = 512
	calls := make([]uintptr, maxDepth)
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

// isContainedIn is isContained for one function. Libraries count as contained, because they reach shared
// state only through callers in other files.
func isContainedIn(function, file string) bool {
	dir, name := path.Split(file)
	return !strings.HasPrefix(function, "shoal/") || strings.HasPrefix(function, "shoal/wire.") ||
		slices.Contains(contained, path.Join(path.Base(dir), name))
}

// endByPanic logs and counts a recovered panic, and returns the connection's ending.
func (c *Session) endByPanic(panicked any, stack []byte) error {
	b := c.broker
	b.panics.count(c)
	if ok, _ := b.panicLogs.Allow(time.Now(), maxWarnings); ok {
		b.log.Error("A bug in shoal has closed a connection, please report it", slog.String("panic", fmt.Sprint(panicked)),
			slog.String("stack", string(stack)), slog.Any("conn", c))
	}
	if p := c.active; p != nil {
		c.active = nil // never reuse it
		p.abandon()
	}
	return &transport.Ending{Reason: transport.ReasonPanic, Text: wire.TextInternal}
}

// abandon drops the unsent output of a batch, so that no receiver gets half a message. It releases the
// sessions that wait for this reader, and ends the subscriptions that have reached their limit.
func (p *publisher) abandon() {
	b := &p.batch
	for _, set := range b.sets {
		for _, r := range set.receivers {
			if r != b.self && r.batch == b.n {
				r.batch = 0
				r.session.senders.leave(r.epoch)
			}
		}
	}
	for _, s := range b.ended {
		s.session.endSubscription(s)
	}
	b.self.session.broker.interest.Announce()
	p.cache.reset()
}
