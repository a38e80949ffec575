package mesh

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"shoal/membership"
)

const (
	// A server that finds no peer logs that after aloneAfter, and again every aloneLogInterval.
	aloneAfter       = 10 * time.Second
	aloneLogInterval = time.Minute
	// ownSeedAfter is how long a server that is its own only seed waits for peers before it logs that.
	ownSeedAfter = 3 * time.Second
)

// alone detects that none of the configured peers is reachable. The server still serves clients, because one
// server has to start first.
type alone struct {
	reason    atomic.Pointer[string] // nil if the server is not alone
	dialError atomic.Pointer[string] // the last dial error

	// The rest belongs to the goroutine of peerLog.
	since, logged time.Time
	ownSeed       time.Time // since when the seeds have led only to this server
	ownSeedLogged bool      // also set if a peer has connected
	onPurpose     bool      // all peers have said goodbye
}

// recordFailure stores the last dial error.
func (a *alone) recordFailure(addr string, err error) {
	text := addr + ": " + err.Error()
	a.dialError.Store(&text)
}

// update checks whether the server is alone, and logs it after a while.
func (a *alone) update(m *Mesh, now time.Time) {
	setting, last := "", "" // computed only when needed, because members change constantly while a cluster starts
	if len(m.routes.perPeer()) > 0 {
		a.onPurpose = false
	} else if a.onPurpose = a.onPurpose || m.peerLog.allLeft(); !a.onPurpose {
		setting, last = a.lastFailure(m)
	}
	a.record(m.log, setting, last, now)
}

// record updates the state and the log. last is the last error for the servers in setting, or empty if this
// server is not alone.
func (a *alone) record(log *slog.Logger, setting, last string, now time.Time) {
	if last == "" {
		if a.reason.Swap(nil) != nil {
			log.Info("This server is not alone any more")
		}
		a.since, a.logged = time.Time{}, time.Time{}
		return
	}
	if a.since.IsZero() {
		a.since = now
	}
	if now.Sub(a.since) < aloneAfter {
		return
	}
	why := fmt.Sprintf("none of the servers in %s could be joined; the last attempt: %s", setting, last)
	a.reason.Store(&why)
	if now.Sub(a.logged) >= aloneLogInterval {
		a.logged = now
		log.Error("This server is alone, its clients cannot reach clients of other servers: " + why)
	}
}

// checkSeeds logs once that the only seed is this server, unless a peer has connected. That is normal for the
// first server, but the operator may also have forgotten the other server's cluster port.
func (a *alone) checkSeeds(m *Mesh, now time.Time) {
	c, seeds := m.members.cluster.Load(), m.options().Cluster.Join
	switch {
	case a.ownSeedLogged || c == nil || len(seeds) == 0:
	case len(m.routes.perPeer()) > 0:
		a.ownSeedLogged = true
	case !c.IsOwnSeed():
		a.ownSeed = time.Time{}
	case a.ownSeed.IsZero():
		a.ownSeed = now
	case now.Sub(a.ownSeed) >= ownSeedAfter:
		a.ownSeedLogged = true
		level := slog.LevelWarn
		if slices.ContainsFunc(seeds, isHostName) {
			level = slog.LevelInfo // the name may resolve to other servers once they start
		}
		m.log.Log(context.Background(), level, fmt.Sprintf("This server is alone: --join %s is this server itself; "+
			"start the others with --join or --cluster as well", strings.Join(seeds, ",")))
	}
}

// isHostName reports whether a seed is a name that may resolve to other machines.
func isHostName(seed string) bool {
	host := membership.SeedHost(seed)
	return host != "localhost" && net.ParseIP(host) == nil
}

// lastFailure returns the setting that lists other servers, and the last error in reaching them. Both are
// empty if nothing has failed.
func (a *alone) lastFailure(m *Mesh) (setting, why string) {
	if c := m.members.cluster.Load(); c != nil && len(m.options().Cluster.Join) > 0 {
		if last := c.Health().LastJoinError; last != "" {
			return "join", last
		}
	}
	if last := a.dialError.Load(); last != nil && m.targets.allFailing() {
		return "routes", *last
	}
	return "", ""
}

// ExpectsPeers reports whether a seed or a configured route may lead to another server. The mesh must have started.
func (m *Mesh) ExpectsPeers() bool {
	if c := m.members.cluster.Load(); c != nil && len(m.options().Cluster.Join) > 0 && !c.IsOwnSeed() {
		return true
	}
	return slices.ContainsFunc(m.targets.all(), func(t target) bool { return t.configured && t.state != targetSelf })
}

// Alone returns why the server reaches none of its configured peers, or "" if it is not alone.
func (m *Mesh) Alone() string {
	if why := m.members.alone.reason.Load(); why != nil {
		return *why
	}
	return ""
}
