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
	// aloneAfter is how long a node may look for others before it says that it has found nobody, and aloneEvery how
	// often it says so.
	aloneAfter = 10 * time.Second
	aloneEvery = time.Minute
	// ownSeedAfter is how long the others may take to find a node that was told to join itself, before it says so.
	ownSeedAfter = 3 * time.Second
)

// alone is whether the node was told of others and has found nobody. It serves clients all the same, since somebody has to
// be the first, but they reach nobody else's.
type alone struct {
	why  atomic.Pointer[string] // nil if the node is not alone
	dial atomic.Pointer[string] // why the last attempt to get a route has failed

	// The rest belongs to the goroutine of peerLog.
	since, logged time.Time
	ownSeed       time.Time // since when the node has found only itself in join
	ownSeedTold   bool      // or there is no need to
	onPurpose     bool      // all others have said goodbye, so that somebody wants it to be alone
}

// failed notes why an attempt to get a route has failed.
func (a *alone) failed(addr string, err error) {
	text := addr + ": " + err.Error()
	a.dial.Store(&text)
}

// update looks at the routes that there are, and says so in the log if there have been none for long.
func (a *alone) update(n *Mesh, now time.Time) {
	named, last := "", "" // looked for only where it counts, as members change all the time while a cluster starts
	if len(n.routes.list()) > 0 {
		a.onPurpose = false
	} else if a.onPurpose = a.onPurpose || n.peerLog.allLeft(); !a.onPurpose {
		named, last = a.lastFailure(n)
	}
	a.note(n.log, named, last, now)
}

// note notes why the last attempt to reach the servers that a setting names has failed, empty if the node is not alone.
func (a *alone) note(log *slog.Logger, named, last string, now time.Time) {
	if last == "" {
		if a.why.Swap(nil) != nil {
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
	why := fmt.Sprintf("none of the servers in %s could be joined; the last attempt: %s", named, last)
	a.why.Store(&why)
	if now.Sub(a.logged) >= aloneEvery {
		a.logged = now
		log.Error("This server is alone, its clients reach nobody else's: " + why)
	}
}

// checkSeeds says once that join names nobody but the node itself, unless others have found it. That is how the first server
// of a cluster may be started, or somebody has forgotten that the other one needs a cluster port as well.
func (a *alone) checkSeeds(n *Mesh, now time.Time) {
	c, seeds := n.members.cluster.Load(), n.options().Cluster.Join
	switch {
	case a.ownSeedTold || c == nil || len(seeds) == 0:
	case len(n.routes.list()) > 0:
		a.ownSeedTold = true
	case !c.IsOwnSeed():
		a.ownSeed = time.Time{}
	case a.ownSeed.IsZero():
		a.ownSeed = now
	case now.Sub(a.ownSeed) >= ownSeedAfter:
		a.ownSeedTold = true
		level := slog.LevelWarn
		if slices.ContainsFunc(seeds, isName) {
			level = slog.LevelInfo // it may lead to others as soon as they are started
		}
		n.log.Log(context.Background(), level, fmt.Sprintf("This server is alone: --join %s is this server itself; "+
			"start the others with --join or --cluster as well", strings.Join(seeds, ",")))
	}
}

// isName reports whether an address in join is a name that may lead elsewhere.
func isName(seed string) bool {
	host := membership.SeedHost(seed)
	return host != "localhost" && net.ParseIP(host) == nil
}

// lastFailure returns the setting that names other servers, and why none of them was reached, empty if there is no such
// setting or it is not known yet.
func (a *alone) lastFailure(n *Mesh) (named, why string) {
	if c := n.members.cluster.Load(); c != nil && len(n.options().Cluster.Join) > 0 {
		if last := c.Health().LastJoinError; last != "" {
			return "join", last
		}
	}
	if last := a.dial.Load(); last != nil && n.targets.unanswered() {
		return "routes", *last
	}
	return "", ""
}

// Alone returns why the node has no peers although it was told of some, empty if that is not so.
func (n *Mesh) Alone() string {
	if why := n.members.alone.why.Load(); why != nil {
		return *why
	}
	return ""
}
