package pubsub

import (
	"cmp"
	"hash/maphash"
	"log/slog"
	"sync"
	"sync/atomic"

	"shoal/node/auth"
	"shoal/node/pubsub/interest"
	"shoal/node/transport"
	"shoal/throttle"
)

// Broker delivers messages between its sessions.
type Broker struct {
	// Engine serves the connections of all sessions.
	Engine *transport.Engine

	opts   atomic.Pointer[Options]
	limits struct {
		client, route, local, sink atomic.Pointer[transport.Limits]
	}
	routeRules atomic.Pointer[auth.Rules] // see RestrictRoutes
	draining   atomic.Bool
	system     System // nil if there is none

	reloadLock reloadLock
	accounts   accounts
	interest   interest.Table
	sessions   sessions

	publishers sync.Pool // of *publisher
	seed       maphash.Seed
	cacheBytes atomic.Int64 // the size of all caches
	cached     atomic.Int64 // the subjects in all caches

	log                                     *slog.Logger
	warnings, panicLogs                     throttle.Rate
	slowConsumers, staleConnections, panics eventCounter
}

// System is the service of the system account. Readers call its methods, so they must not wait.
type System interface {
	// UserInfo returns the response for a client that asks about its own user.
	UserInfo(Asker) []byte
	// Traced publishes the trace of a message on a subject of an account.
	Traced(account, subject string, t *MessageTrace)
}

// New returns a broker. The caller runs the alarms of its Engine.
func New(o Options) (*Broker, error) {
	err := o.validate()
	if err != nil {
		return nil, err
	}
	b := &Broker{log: o.Logger, seed: maphash.MakeSeed()}
	b.sessions.init()
	if b.Engine, err = transport.NewEngine(o.Transport, b.sessions.clientConns); err != nil {
		return nil, err
	}
	if err := b.accounts.init(b, &o); err != nil {
		return nil, err
	}
	if o.Clustered {
		b.interest.Engine = b.Engine
	}
	b.setOptions(&o)
	return b, nil
}

func (b *Broker) options() *Options { return b.opts.Load() }

func (b *Broker) setOptions(o *Options) {
	b.opts.Store(o)
	b.Engine.Reload(o.Transport)
	client := transport.Limits{MaxPending: o.MaxPending, WriteDeadline: o.WriteDeadline, NoStall: o.NoFastProducerStall}
	route, local := client, client
	route.Patient, route.WriteDeadline = true, cmp.Or(o.RouteWriteDeadline, o.WriteDeadline)
	local.DropAbove = max(1, min(maxLocalPending, o.MaxPending/4*3))
	b.limits.client.Store(&client)
	b.limits.route.Store(&route)
	b.limits.local.Store(&local)
	b.limits.sink.Store(&transport.Limits{MaxPending: o.MaxPending})
}

// SetSystem turns on message traces and requests for user information. It must precede all clients and routes.
func (b *Broker) SetSystem(s System) { b.system = s }

// HasAccount reports whether an account is configured.
func (b *Broker) HasAccount(name string) bool { return b.accounts.has(name) }

// WithdrawQueues withdraws the interest of queue groups that have members on other servers.
func (b *Broker) WithdrawQueues() { b.interest.WithdrawQueues(b.hasMembersElsewhere) }

// SetDraining steers the messages of queue groups away from this broker's clients, or back to them. While it
// drains, the broker follows the members on other servers as they come and go.
func (b *Broker) SetDraining(on bool) {
	b.draining.Store(on)
	b.interest.WithdrawQueues(b.isWithdrawn)
	for _, c := range b.sessions.allClients() {
		if on || c.Ending() == nil {
			c.penalties.set(PenaltyLeaving, on)
		}
	}
}

// isWithdrawn reports whether peers should send the messages of a queue group elsewhere.
func (b *Broker) isWithdrawn(key interest.Topic) bool {
	return b.draining.Load() && b.hasMembersElsewhere(key)
}
