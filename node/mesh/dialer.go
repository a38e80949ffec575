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

// dialTimeout bounds one attempt to connect to a peer.
const dialTimeout = 5 * time.Second

// runDialer dials the peers that have no route, until ctx ends. It examines the whole state after every
// wakeup, so it cannot miss an event.
func (m *Mesh) runDialer(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.dialWake:
		case <-timer.C:
		}
		now := time.Now()
		list, next := m.targets.takeDue(now)
		more, nextPooled := m.routes.takeDue(now)
		for _, a := range append(list, more...) {
			m.engine.Goroutines.Go(func() { m.dial(ctx, a) })
		}
		if next = earlier(next, nextPooled); !next.IsZero() {
			timer.Reset(next.Sub(now))
		}
	}
}

// wakeDialer wakes runDialer. It never blocks.
func (m *Mesh) wakeDialer() {
	select {
	case m.dialWake <- struct{}{}:
	default:
	}
}

// dial makes one attempt to connect to a peer.
func (m *Mesh) dial(ctx context.Context, a attempt) {
	nc, single, err := m.connect(ctx, &a)
	if err != nil {
		switch {
		case ctx.Err() != nil:
		case a.pooled:
			m.routes.poolDialed(a.id, a.poolIndex, false)
			m.wakeDialer()
		default:
			m.attemptFailed(a.entry, err, true)
		}
		return
	}
	r := m.newRoute(nc, &a)
	r.singleServer = single
	if !m.routes.add(r) {
		r.discard()
		return
	}
	r.start()
}

// connect opens the connection for an attempt, and reports whether the address has only one server.
func (m *Mesh) connect(ctx context.Context, a *attempt) (nc net.Conn, single bool, err error) {
	if !a.pooled {
		var stop context.CancelFunc
		ctx, stop = context.WithCancel(ctx)
		defer stop()
		m.targets.setCancel(a.entry, stop)
		defer m.targets.setCancel(a.entry, nil)
	}
	addr, single, err := resolve(ctx, a.addr, a.attempts)
	if err != nil {
		return nil, single, err
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	nc, err = m.network.DialContext(ctx, "tcp", addr)
	return nc, single, err
}

// resolve returns the address to dial for addr. If the host name has several servers, each attempt takes the
// next. single reports whether there is only one.
func resolve(ctx context.Context, addr string, try int) (one string, single bool, err error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || net.ParseIP(host) != nil {
		return addr, true, err
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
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

// errNoInfo is the usual result of dialing a TLS port without TLS.
var errNoInfo = errors.New("it has closed the connection without INFO; if its cluster has TLS, this one needs it as well")

// errNoGreeting is the result of dialing a server that hangs.
var errNoGreeting = errors.New("it accepts connections but does not answer: it hangs, or is not a cluster port")

// attemptEnded records the end of a dialed connection that was never registered.
func (m *Mesh) attemptEnded(r *route) {
	e := r.Ending()
	switch {
	case e.Reason == transport.ReasonSelfRoute:
		m.targets.markSelf(r.attempt.entry, r.singleServer, time.Now())
		m.readiness.check()
	case e.Reason == transport.ReasonDuplicateRoute:
	case e.Reason == transport.ReasonServerShutdown:
	case (e.Reason == transport.ReasonClientClosed && e.Err == nil || isReset(e.Err)) && r.remote.Load() != nil:
		m.attemptFailed(r.attempt.entry, errNotChosen, false)
	case e.Reason == transport.ReasonClientClosed && e.Err == nil && m.options().Cluster.TLS == nil:
		m.attemptFailed(r.attempt.entry, errNoInfo, false)
	case e.Reason == transport.ReasonWrongPort:
		m.attemptFailed(r.attempt.entry, e.Err, true)
	case e.Reason == transport.ReasonAuthTimeout:
		m.attemptFailed(r.attempt.entry, errNoGreeting, true)
	default:
		err := errors.New(string(e.Reason))
		if e.Err != nil {
			err = fmt.Errorf("%s: %w", e.Reason, e.Err)
		}
		m.attemptFailed(r.attempt.entry, err, false)
	}
}

// attemptFailed records a failed attempt, and logs it at growing intervals. absent is true if no cluster port
// answered, and false if one refused this server.
func (m *Mesh) attemptFailed(t *target, err error, absent bool) {
	notChosen := errors.Is(err, errNotChosen)
	id, attempts := m.targets.markFailed(t, notChosen, time.Now())
	name := m.peerLog.nameOf(id)
	level := slog.LevelError
	loggedElsewhere := errors.Is(err, errSameName) || absent && (name != "" || m.targets.hasStopped(id)) // by duplicateName and peerLog
	if notChosen || loggedElsewhere {
		level = slog.LevelDebug
	}
	if !notChosen {
		m.members.alone.recordFailure(t.addr, err)
	}
	if shouldLogAttempt(attempts, absent) {
		attrs := []slog.Attr{slog.String("route", t.addr), slog.Int("attempts", attempts)}
		if name != "" {
			attrs = append(attrs, slog.String("name", name))
		}
		ok, others := true, 0
		if level == slog.LevelError {
			ok, others = m.dialErrors.Allow(time.Now(), maxDialErrors)
		}
		if others > 0 {
			attrs = append(attrs, slog.Int("not_logged", others))
		}
		if ok {
			m.log.LogAttrs(context.Background(), level, "Error trying to connect to route: "+err.Error(), attrs...)
		}
	}
	m.readiness.check()
}

// maxDialErrors limits the failed attempts that are logged per second. The first server of a large cluster
// fails to reach all others.
const maxDialErrors = 5

// shouldLogAttempt selects the failures 1, 2, 4 and so on, or 1, 16, 256 and so on if the peer is absent, and
// every thousandth.
func shouldLogAttempt(attempts int, absent bool) bool {
	if attempts < 1 || attempts&(attempts-1) != 0 {
		return attempts%1000 == 999
	}
	return !absent || bits.TrailingZeros(uint(attempts))%4 == 0
}

// isReset reports whether the peer closed the connection with unread data.
func isReset(err error) bool { return errors.Is(err, syscall.ECONNRESET) }
