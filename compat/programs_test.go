package compat

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/broker"
)

// testTimeout limits the wait for an operation that is normally instant.
const testTimeout = 60 * time.Second

// recorder collects the observations of a program.
type recorder struct {
	mutex sync.Mutex
	notes []string
}

func (n *recorder) note(format string, args ...any) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	n.notes = append(n.notes, fmt.Sprintf(format, args...))
}

// program is a small client application. It calls note for each observation that is the same in every run.
type program func(t *testing.T, server *broker.Server, note func(format string, args ...any))

// compareRuns runs a program against nats-server and the server under test. The observations must be the
// same.
func compareRuns(t *testing.T, settings broker.Settings, run program) {
	t.Helper()
	oracle := observe(t, broker.Oracle, settings, run)
	got := observe(t, underTest(), settings, run)
	if !slices.Equal(oracle, got) {
		t.Errorf("the program observed\n%s\ninstead of\n%s", lines(got), lines(oracle))
	}
}

func observe(t *testing.T, kind broker.Kind, settings broker.Settings, run program) []string {
	t.Helper()
	var rec recorder
	ok := t.Run(kind.Name, func(t *testing.T) {
		run(t, startServer(t, kind, settings), rec.note)
	})
	if !ok {
		t.FailNow()
	}
	return rec.notes
}

func lines(notes []string) string {
	const shown = 50
	text := ""
	for i, note := range notes {
		if i == shown {
			return text + fmt.Sprintf("  … and %d more\n", len(notes)-shown)
		}
		text += "  " + note + "\n"
	}
	return text
}

// connect returns a client that is closed when the test ends. Server errors fail the test.
func connect(t *testing.T, server *broker.Server, options ...nats.Option) *nats.Conn {
	t.Helper()
	all := append([]nats.Option{
		nats.Timeout(testTimeout),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { t.Errorf("%s: %v", server.Kind.Name, err) }),
	}, options...)
	nc, err := nats.Connect(server.URL(), all...)
	if err != nil {
		t.Fatalf("%v, the log of %s:\n%s", err, server.Kind.Name, server.Log())
	}
	t.Cleanup(nc.Close)
	return nc
}

// must fails the test if there is an error.
func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// subscribe creates a synchronous subscription and flushes it to the server.
func subscribe(t *testing.T, nc *nats.Conn, subject string) *nats.Subscription {
	t.Helper()
	sub, err := nc.SubscribeSync(subject)
	must(t, err)
	must(t, nc.Flush())
	return sub
}

// next waits for a message.
func next(t *testing.T, sub *nats.Subscription) *nats.Msg {
	t.Helper()
	msg, err := sub.NextMsg(testTimeout)
	if err != nil {
		t.Fatalf("no message for %s: %v", sub.Subject, err)
	}
	return msg
}

// eventually polls until the condition holds.
func eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	deadline := time.After(testTimeout)
	for !condition() {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("%s: not within %v", what, testTimeout)
		}
	}
}
