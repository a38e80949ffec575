package pubsub

import (
	"net"
	"sync/atomic"
	"time"

	"shoal/node/auth"
	"shoal/node/pubsub/pings"
	"shoal/wire"
)

const (
	// MaxRoutedPayload limits a message from a peer, unless local clients may send larger ones. It is high
	// because the peer may have a higher limit for its clients.
	MaxRoutedPayload = 64 << 20
	// maxUntrustedPayload applies before a route is trusted. 0 would mean no limit.
	maxUntrustedPayload = 1
	// headerAllowance is the number of bytes that servers may add to a client's message.
	headerAllowance = 1 << 20

	// controlLineAllowance is the number of bytes by which a peer's line may exceed a client's. The peer adds
	// the account and the names of queue groups.
	controlLineAllowance = 16 << 20

	// ControlPrefix begins the subjects of the system account on which servers talk to each other. A route passes such
	// messages to its handler, and clients may not publish there.
	ControlPrefix = "$SHOAL."
)

// Route is the session of another server. Its subscriptions are that server's interest, in any account.
type Route struct {
	Session

	scope  Scope       // set before the route joins
	joined atomic.Bool // the peer gets this broker's interest
	queued atomic.Bool // a message for a queue group was sent, see queueWatch
	watch  queueWatch
	pings  pings.Counter

	// These belong to the reader.
	trusted      bool
	unsubscribed bool     // the peer has ended some interest since its last PING
	fenced       bool     // the cache leaves out a subscription until the next PONG, see [pings.Fence]
	lastAccount  *account // caches the account of the last operation
}

// Open sets up a zero Route on nc. [Session.Serve] must follow.
func (r *Route) Open(b *Broker, nc net.Conn, h Handler) {
	r.route, r.isRoute = r, true
	r.open(b, nc, b.sessions.newID(), h, &b.limits.route)
	r.watch.init(r)
	b.sessions.addRoute(r)
}

// SetPeer records how the other server has introduced itself, and whether it understands headers.
func (r *Route) SetPeer(p Peer, headers bool) {
	r.remote.Store(&p)
	r.headers.Store(headers)
}

// Trust accepts messages and interest from now on. Until then, all operations go to the handler and must be small.
// Only [Handler.Handle] may call it.
func (r *Route) Trust() {
	r.trusted = true
	r.configureParser(&r.active.parser)
}

// SetScope limits the route to some accounts. Only [Handler.Handle] may call it, before Join.
func (r *Route) SetScope(s Scope) {
	r.scope = s
	r.configureParser(&r.active.parser)
}

// Scope returns the accounts that the route is for.
func (r *Route) Scope() Scope { return r.scope }

// Join sends the peer all interest of the broker, and from then on every change.
func (r *Route) Join() {
	r.joined.Store(true)
	r.broker.interest.Attach(&r.Conn, r.scope)
}

// Resend sends the peer all interest again, except subjects to which skip allows subscribing.
func (r *Route) Resend(skip *auth.Rules) { r.broker.interest.Resend(&r.Conn, skip) }

// SetPenalty adds or removes a reason for queue groups to prefer members elsewhere.
func (r *Route) SetPenalty(p Penalty, on bool) { r.penalties.set(p, on) }

// Watch pings the peer soon if it is silent, and penalizes it until it answers.
func (r *Route) Watch() { r.watch.start() }

// CheckPing pings the peer, or ends the route if maxOut pings are unanswered. An alarm calls it once per interval.
func (r *Route) CheckPing(now time.Time, interval time.Duration, maxOut int) {
	r.checkPing(now, false, interval, maxOut)
}

// Ping sends a ping unless one is unanswered. It does not count towards the limit of CheckPing.
func (r *Route) Ping(now time.Time) {
	if r.liveness.StartPing(now) {
		r.SendPing()
	}
}

func (r *Route) configureParser(p *wire.Parser) {
	p.Role, p.Headers, p.DedicatedAccount = wire.FromRoute, true, nil
	if r.scope.IsDedicated() {
		p.DedicatedAccount = []byte(r.scope.Account)
	}
	p.MaxControlLine, p.MaxPayload = 0, maxUntrustedPayload
	if o := r.broker.options(); r.trusted {
		p.MaxControlLine = controlLineAllowance + o.MaxControlLine
		p.MaxPayload = max(MaxRoutedPayload, o.MaxPayload+headerAllowance)
	}
}

// handle executes one operation.
func (r *Route) handle(p *publisher, op *wire.Op) error {
	p.sawActivity = true
	if op.Verb == wire.Pong {
		r.Flush() // a round trip ends after the earlier messages are delivered
		if r.pings.Pong(); r.fenced {
			r.fenced = false
			p.cache.reset()
		}
	}
	if !r.trusted {
		return r.handler.Handle(op)
	}
	switch op.Verb {
	case wire.RMsg, wire.RHMsg, wire.LMsg:
		if string(op.Account) == SystemAccount && hasPrefix(op.Subject, ControlPrefix) {
			return r.handler.Handle(op)
		}
		if op.HeaderLen > 0 {
			if a := r.accountOf(op); a != nil && a.config.Load().Trace.MayApply(op) {
				r.deliverTraced(p, a, op)
				break
			}
		}
		r.deliver(p, op)
	case wire.RSub, wire.LSub:
		r.addInterest(op)
	case wire.RUnsub, wire.LUnsub:
		r.removeInterest(op)
		r.unsubscribed = true
	case wire.Ping: // as for a client, the PONG follows all messages for the interest that has ended
		p.batch.unsubscribed, r.unsubscribed = p.batch.unsubscribed || r.unsubscribed, false
		return r.handler.Handle(op)
	case wire.Pong:
		r.liveness.Pong(time.Now())
		return r.handler.Handle(op)
	default:
		return r.handler.Handle(op)
	}
	return nil
}
