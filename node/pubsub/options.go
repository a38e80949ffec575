package pubsub

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"shoal/node/transport"
)

// LevelTrace is the log level of protocol lines, below [slog.LevelDebug].
const LevelTrace = slog.LevelDebug - 4

// Options configure a [Broker]. The fields mean the same as those of node.Options, but have no defaults.
type Options struct {
	// Accounts are the accounts besides [GlobalAccount] and SystemAccount.
	Accounts      []AccountOptions
	SystemAccount string

	// Clustered is set if there may be routes. ClusterName selects the destinations of mappings.
	Clustered   bool
	ClusterName string

	// These limits must be positive.
	MaxControlLine, MaxPayload, MaxPending int
	WriteDeadline                          time.Duration
	// For these, 0 is no limit.
	MaxSubscriptions, MaxSubscriptionTokens, MaxTracedPayload int
	// RouteWriteDeadline replaces WriteDeadline for routes, unless it is 0.
	RouteWriteDeadline time.Duration

	NoHeaders, NoFastProducerStall bool
	// NoQueueWatch turns off the pings of [Route.Watch], for tests that expect exact bytes.
	NoQueueWatch bool

	Transport transport.Options
	Logger    *slog.Logger
}

func (o *Options) validate() error {
	for _, f := range []struct {
		name       string
		value, min int64
	}{
		{"MaxControlLine", int64(o.MaxControlLine), 1},
		{"MaxPayload", int64(o.MaxPayload), 1},
		{"MaxPending", int64(o.MaxPending), int64(o.MaxPayload)},
		{"WriteDeadline", int64(o.WriteDeadline), 1},
		{"RouteWriteDeadline", int64(o.RouteWriteDeadline), 0},
		{"MaxSubscriptions", int64(o.MaxSubscriptions), 0},
		{"MaxSubscriptionTokens", int64(o.MaxSubscriptionTokens), 0},
		{"MaxTracedPayload", int64(o.MaxTracedPayload), 0},
		{"Transport.PendingBudget", int64(o.Transport.PendingBudget), 1},
	} {
		if f.value < f.min {
			return fmt.Errorf("pubsub: %s is %d, it must be at least %d", f.name, f.value, f.min)
		}
	}
	switch {
	case o.SystemAccount == "":
		return errors.New("pubsub: SystemAccount is empty")
	case o.Logger == nil:
		return errors.New("pubsub: Logger is nil")
	}
	return nil
}
