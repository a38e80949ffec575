package mesh

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/bits"
	"net"
	"syscall"
	"time"

	"shoal/node/transport"
)

// dialTime bounds one attempt to connect to a peer.
const dialTime = 5 * time.Second

// dialAll keeps dialling the peers that have no route until ctx ends. It looks at the whole state
// again whenever something happens, so that no event can be missed.
func (n *Mesh) dialAll(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.dialWake:
		case <-timer.C:
		}
		now := time.Now()
		list, next := n.targets.due(now)
		more, nextPooled := n.routes.due(now)
		for _, a := range append(list, more...) {
			n.engine.Goroutines.Go(func() { n.dial(ctx, a) })
		}
		if next = earlier(next, nextPooled); !next.IsZero() {
			timer.Reset(next.Sub(now))
		}
	}
}

// wakeDialer has dialAll look again. It never blocks.
func (n *Mesh) wakeDialer() {
	select {
	case n.dialWake <- struct{}{}:
	default:
	}
}

// dial makes one attempt to connect to a peer.
func (n *Mesh) dial(ctx context.Context, a attempt) {
	nc, sole, err := n.connect(ctx, &a)
	if err != nil {
		switch {
		case ctx.Err() != nil:
		case a.pooled:
			n.routes.poolDialed(a.id, a.poolIndex, false)
			n.wakeDialer()
		default:
			n.attemptFailed(a.of, err, true)
		}
		return
	}
	r := n.newRoute(nc, &a)
	r.sole = sole
	if !n.routes.add(r) {
		r.discard()
		return
	}
	r.begin()
}

// connect opens the connection for an attempt, and reports whether the address has only one server.
func (n *Mesh) connect(ctx context.Context, a *attempt) (nc net.Conn, sole bool, err error) {
	if !a.pooled {
		var stop context.CancelFunc
		ctx, stop = context.WithCancel(ctx)
		defer stop()
		n.targets.dials(a.of, stop)
		defer n.targets.dials(a.of, nil)
	}
	addr, sole, err := resolve(ctx, a.addr, a.tries)
	if err != nil {
		return nil, sole, err
	}
	ctx, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	nc, err = n.network.DialContext(ctx, "tcp", addr)
	return nc, sole, err
}

// resolve returns the address to dial in place of addr, whose name may stand for several servers:
// each attempt takes another one of them. It reports whether there is only one.
func resolve(ctx context.Context, addr string, try int) (one string, sole bool, err error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || net.ParseIP(host) != nil {
		return addr, true, err
	}
	ctx, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	ips, err := net.DefaultResolver.LookupIPAddr(ctx, host)
	if err != nil {
		return "", true, err
	}
	local := true // the loopback addresses of both families are one server
	for _, ip := range ips {
		local = local && ip.IP.IsLoopback()
	}
	if local || len(ips) == 1 {
		return addr, true, nil
	}
	return net.JoinHostPort(ips[try%len(ips)].String(), port), false, nil
}

// errNotChosen is the usual end of a connection when two servers dial each other at the same moment.
var errNotChosen = errors.New("the peer has closed the connection, perhaps in favour of another")

// errNoInfo is how a server that wants TLS ends a connection without.
var errNoInfo = errors.New("it has closed the connection without INFO; if its cluster has TLS, this one needs it as well")

// errNoGreeting is how an attempt ends whose other side hangs.
var errNoGreeting = errors.New("it accepts connections but does not answer: it hangs, or is no server of a cluster")

// attemptEnded notes the end of a connection that was dialled and has not become a route.
func (n *Mesh) attemptEnded(r *route) {
	e := r.Ending()
	switch {
	case e.Reason == transport.ReasonSelfRoute:
		n.targets.isSelf(r.attempt.of, r.sole, time.Now())
		n.readiness.check()
	case e.Reason == transport.ReasonDuplicateRoute:
	case e.Reason == transport.ReasonServerShutdown:
	case (e.Reason == transport.ReasonClientClosed && e.Err == nil || isReset(e.Err)) && r.remote.Load() != nil:
		n.attemptFailed(r.attempt.of, errNotChosen, false)
	case e.Reason == transport.ReasonClientClosed && e.Err == nil && n.options().Cluster.TLS == nil:
		n.attemptFailed(r.attempt.of, errNoInfo, false)
	case e.Reason == transport.ReasonWrongPort:
		n.attemptFailed(r.attempt.of, e.Err, true)
	case e.Reason == transport.ReasonAuthTimeout:
		n.attemptFailed(r.attempt.of, errNoGreeting, true)
	default:
		err := errors.New(string(e.Reason))
		if e.Err != nil {
			err = fmt.Errorf("%s: %w", e.Reason, e.Err)
		}
		n.attemptFailed(r.attempt.of, err, false)
	}
}

// attemptFailed notes that a peer could not be reached, and logs it less and less often. absent says that no server
// of a cluster has answered, rather than refused this node.
func (n *Mesh) attemptFailed(t *target, err error, absent bool) {
	passedOver := errors.Is(err, errNotChosen)
	id, attempts := n.targets.failed(t, passedOver, time.Now())
	name := n.peerLog.nameOf(id)
	level := slog.LevelError
	toldElsewhere := errors.Is(err, errSameName) || absent && (name != "" || n.targets.stopped(id)) // by duplicateName and peerLog
	if passedOver || toldElsewhere {
		level = slog.LevelDebug
	}
	if !passedOver {
		n.members.alone.failed(t.addr, err)
	}
	if isNews(attempts, absent) {
		attrs := []slog.Attr{slog.String("route", t.addr), slog.Int("attempts", attempts)}
		if name != "" {
			attrs = append(attrs, slog.String("name", name))
		}
		ok, others := true, 0
		if level == slog.LevelError {
			ok, others = n.dialErrors.Allow(time.Now(), maxDialErrors)
		}
		if others > 0 {
			attrs = append(attrs, slog.Int("not_logged", others))
		}
		if ok {
			n.log.LogAttrs(context.Background(), level, "Error trying to connect to route: "+err.Error(), attrs...)
		}
	}
	n.readiness.check()
}

// maxDialErrors is how many attempts that have failed are logged in a second: the first server of a large cluster finds
// nobody else yet.
const maxDialErrors = 5

// isNews reports whether it is worth a line that so many attempts have failed: 1, 2, 4 and so on, and if nobody was there,
// 1, 16 and so on.
func isNews(attempts int, absent bool) bool {
	if attempts < 1 || attempts&(attempts-1) != 0 {
		return attempts%1000 == 999
	}
	return !absent || bits.TrailingZeros(uint(attempts))%4 == 0
}

// isReset reports whether the other side has closed the connection without reading what it was sent.
func isReset(err error) bool { return errors.Is(err, syscall.ECONNRESET) }
