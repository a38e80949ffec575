package transfer

import (
	"context"
	"log/slog"
	"runtime"
	"runtime/debug"
	"time"

	"shoal/node/clients"
	"shoal/node/mesh"
	"shoal/node/pubsub"
	"shoal/node/sysclient"
)

// Parts are the parts of a node that take part in a transfer.
type Parts struct {
	Broker  *pubsub.Broker
	Clients *clients.Server
	Mesh    *mesh.Mesh
	System  *sysclient.Client // may be nil
	Streams Streams
	Relays  *Relays
	Log     *slog.Logger
}

// Streams are the steps of the streams, whose state is opaque here.
type Streams struct {
	// Suspend stops the streams before the pause, and Held returns in the pause what has arrived for them since. Resume
	// follows if the transfer fails.
	Suspend func(ctx context.Context, send func(part []byte) error) ([]byte, error)
	Held    func() []byte
	Resume  func()
	// Prepare and Inherit take these two results in the new process. AddMemory takes the parts that precede them.
	AddMemory, Prepare, Inherit func([]byte) error
}

// pauseCollector keeps garbage collections out of the pause, until resume is called.
func pauseCollector() (resume func()) {
	percent := debug.SetGCPercent(-1)
	return func() {
		if percent >= 0 { // in tests, both sides are in one process
			debug.SetGCPercent(percent)
		}
	}
}

// await polls until done reports true, and reports false if the deadline comes first. It spins at first, because the
// shortest sleep can be longer than a whole pause.
func await(deadline time.Time, done func() bool) bool {
	const maxSpins = 200
	for spins := 0; !done(); spins++ {
		switch {
		case time.Now().After(deadline):
			return false
		case spins < maxSpins:
			runtime.Gosched()
		default:
			time.Sleep(min(time.Duration(spins)*time.Microsecond/4, 5*time.Millisecond))
		}
	}
	return true
}
