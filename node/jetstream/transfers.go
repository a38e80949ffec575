package jetstream

import (
	"context"
	"sync"

	"shoal/node/pubsub"
	"shoal/streams/api"
)

// maxTransfers limits the snapshots and restores of an account. Each holds a few MiB.
const maxTransfers = 64

// transfers owns the goroutines of an account's snapshots and restores.
type transfers struct {
	workers sync.WaitGroup

	mu      sync.Mutex // guards the rest
	running map[*pubsub.Local]context.CancelCauseFunc
	stopped bool
}

// startTransfer calls run in a new goroutine, with a client that is closed afterwards.
func (a *account) startTransfer(run func(context.Context, *pubsub.Local)) *api.Error {
	t := &a.transfers
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stopped {
		return api.CodeUnavailable.Err()
	}
	if len(t.running) >= maxTransfers {
		return api.CodeTooManyRequests.Err()
	}
	local, err := a.service.broker.NewLocal(pubsub.LocalOptions{Account: a.name})
	if err != nil {
		return api.CodeUnavailable.Err()
	}
	if t.running == nil {
		t.running = make(map[*pubsub.Local]context.CancelCauseFunc)
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	t.running[local] = cancel
	t.workers.Go(func() {
		run(ctx, local)
		cancel(ErrStopped)
		local.Close()
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.running, local)
	})
	return nil
}

func (t *transfers) count() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.running)
}

// stop aborts all transfers and waits for them.
func (t *transfers) stop() {
	t.mu.Lock()
	t.stopped = true
	for _, cancel := range t.running {
		cancel(ErrStopped)
	}
	t.mu.Unlock()
	t.workers.Wait()
}

// adviseTransfer adds the stream and the client to the fields, and publishes the advisory.
func (r *request) adviseTransfer(event, kind string, fields map[string]any) {
	fields["stream"], fields["client"] = r.args[0], map[string]string{"acc": r.account.name}
	r.account.advise("STREAM."+event+"."+r.args[0], kind, fields)
}
