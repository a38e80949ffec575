package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// minBackoff and maxBackoff bound the delay between the join attempts of a node that is alone. The delay
	// grows by backoffFactor and varies by the fraction jitter.
	minBackoff, maxBackoff = 100 * time.Millisecond, 2 * time.Second
	backoffFactor          = 1.6
	jitter                 = 0.25
	// maxConcurrentJoins limits the number of seeds that are contacted concurrently.
	maxConcurrentJoins = 4
	// maxRedials limits the number of failed members that one call to redial tries.
	maxRedials = 2
	// aliasFactor multiplies the seed interval for an alias: an address that responds but belongs to no
	// member, such as a load balancer.
	aliasFactor = 6
)

// joiner contacts the seeds for as long as the node runs. While the node is alone, it retries all seeds.
// Later it retries only seeds that are not live members. This heals partitions of any age, brings back a seed
// that restarted without state, and forms a cluster whose members all start together.
type joiner struct {
	c       *Cluster
	seeds   *seeds
	wake    chan struct{} // signals a new address to contact; capacity 1
	resync  chan string   // addresses to sync with again soon
	aliases map[string]time.Time
	// contacted is set once the view holds the result of a full sync, or there is no seed to sync with.
	contacted atomic.Bool

	mu        sync.Mutex // guards lastError
	lastError string     // error of the last attempt; empty after a success
}

func newJoiner(c *Cluster) *joiner {
	return &joiner{
		c: c, wake: make(chan struct{}, 1), resync: make(chan string, 16), aliases: make(map[string]time.Time),
		seeds: &seeds{resolver: defaultResolver, hints: make(map[string]time.Time)},
	}
}

// wakeUp wakes the run loop.
func (j *joiner) wakeUp() {
	select {
	case j.wake <- struct{}{}:
	default:
	}
}

// run contacts seeds until ctx ends.
func (j *joiner) run(ctx context.Context) {
	backoff := minBackoff
	soon := slices.Clone(j.c.timing.resync) // shorter intervals for the first rounds after a join
	var nextRound time.Time                 // time of the next round
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-j.wake:
			backoff = minBackoff
		case <-timer.C:
		}
		wasAlone := j.c.isAlone()
		if now := time.Now(); wasAlone || !now.Before(nextRound) {
			j.contactSeeds(ctx)
			wait := j.c.timing.seedInterval
			if wasAlone {
				soon = slices.Clone(j.c.timing.resync)
			}
			if len(soon) > 0 {
				wait, soon = min(wait, soon[0]), soon[1:]
			}
			nextRound = now.Add(withJitter(wait))
		}
		wait := time.Until(nextRound)
		if j.redial(ctx) {
			wait = min(wait, withJitter(j.c.timing.redialInterval))
		}
		if j.c.isAlone() && !j.seeds.isEmpty() {
			wait = min(wait, withJitter(backoff))
			backoff = min(time.Duration(float64(backoff)*backoffFactor), maxBackoff)
		} else {
			backoff = minBackoff
		}
		timer.Reset(wait)
	}
}

// redial contacts failed members in case they have recovered, and reports whether there are any. Each side of
// a partition makes about one attempt per lost member, spread over its live members. So the smaller side does
// most of the work, and a cluster of fifty does not flood the address of one failed member.
func (j *joiner) redial(ctx context.Context) (anyFailed bool) {
	var lost []string
	living := 0
	for _, m := range j.c.Members() {
		switch {
		case m.IsLive():
			living++
		case m.Liveness == Failed:
			lost = append(lost, m.Gossip)
		}
	}
	if len(lost) == 0 || rand.IntN(max(living, 1)) >= len(lost) {
		return len(lost) > 0
	}
	rand.Shuffle(len(lost), func(a, b int) { lost[a], lost[b] = lost[b], lost[a] })
	for _, addr := range lost[:min(len(lost), maxRedials)] {
		// Failure is expected, so it is not logged.
		before := j.c.list.NumMembers()
		if _, err := j.c.list.Join([]string{addr}); err == nil {
			j.joined(ctx, addr, before)
			break
		}
	}
	return true
}

// withJitter varies d randomly, so that nodes do not retry in step.
func withJitter(d time.Duration) time.Duration {
	return time.Duration(float64(d) * (1 - jitter + 2*jitter*rand.Float64()))
}

// contactSeeds contacts every seed that is not a live member once.
func (j *joiner) contactSeeds(ctx context.Context) {
	now := time.Now()
	live := make(map[string]bool)
	for _, m := range j.c.view.members() {
		live[m.Gossip] = live[m.Gossip] || m.IsLive()
	}
	for addr, isLive := range live {
		if !isLive {
			// The member has left or failed. redial retries a failed member, without flooding its address.
			j.seeds.removeHint(addr)
		}
	}
	list, errs := j.seeds.addresses(ctx, now)
	for name, err := range errs {
		j.failed(name, fmt.Errorf("cannot resolve it: %w", err))
	}
	alone := j.c.isAlone()
	list = slices.DeleteFunc(list, func(addr string) bool {
		return live[addr] || j.c.transport.isOwn(addr) || j.c.transport.isForeign(addr, now) || !alone && now.Before(j.aliases[addr])
	})
	maps.DeleteFunc(j.aliases, func(_ string, until time.Time) bool { return now.After(until) })
	if len(list) == 0 {
		if len(errs) == 0 {
			// Each seed is this node itself, or has already started a sync from its side.
			j.markContacted()
		}
		return
	}
	rand.Shuffle(len(list), func(a, b int) { list[a], list[b] = list[b], list[a] })
	for addr, err := range j.contact(ctx, list) {
		if err == nil && !j.isMember(addr) {
			j.aliases[addr] = now.Add(aliasFactor * j.c.timing.seedInterval)
		}
	}
}

func (j *joiner) isMember(addr string) bool {
	return slices.ContainsFunc(j.c.view.members(), func(m Member) bool { return m.Gossip == addr })
}

// contact syncs with each address in list and returns the errors by address, nil for a success. This node's
// own address counts as a failure.
func (j *joiner) contact(ctx context.Context, list []string) map[string]error {
	var mu sync.Mutex
	done := make(map[string]error)
	var wg sync.WaitGroup
	slots := make(chan struct{}, maxConcurrentJoins)
	for _, addr := range list {
		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
			continue
		}
		wg.Go(func() {
			defer func() { <-slots }()
			err := j.syncWith(ctx, addr)
			mu.Lock()
			done[addr] = err
			mu.Unlock()
		})
	}
	wg.Wait()
	return done
}

// IsOwnSeed reports whether all configured seeds lead to this server.
func (c *Cluster) IsOwnSeed() bool { return c.joiner.seeds.allResolved(c.transport.isOwn) }

// errSelf reports that a seed leads to this server.
var errSelf = errors.New("it is the address of this server itself")

// syncWith exchanges full member lists with the server at addr.
func (j *joiner) syncWith(ctx context.Context, addr string) error {
	before := j.c.list.NumMembers()
	_, err := j.c.list.Join([]string{addr})
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		err = errors.New(explain(strings.TrimPrefix(oneLine(err), "failed to join "+addr+": ")))
		j.failed(addr, err)
		return err
	case j.c.transport.isOwn(addr):
		return errSelf
	}
	j.mu.Lock()
	j.lastError = ""
	j.mu.Unlock()
	j.joined(ctx, addr, before)
	return nil
}

// joined records a successful sync with addr. before is the number of live members before the sync.
func (j *joiner) joined(ctx context.Context, addr string, before int) {
	j.c.waitForView(ctx)
	j.markContacted()
	if now := j.c.list.NumMembers(); now > before {
		level := slog.LevelDebug
		if before == 1 { // the node was alone
			level = slog.LevelInfo
		}
		j.c.o.Logger.Log(ctx, level, "Joined members", "via", addr, "members", now)
		select {
		case j.resync <- addr:
		default:
		}
	}
}

// markContacted records that the node no longer needs to wait for its seeds.
func (j *joiner) markContacted() {
	if !j.contacted.Swap(true) {
		j.c.view.signal()
	}
}

// oneLine returns the text of a memberlist error on one line, without the multi-error prefix.
func oneLine(err error) string {
	text := strings.Join(strings.Fields(err.Error()), " ")
	return strings.TrimPrefix(text, "1 error occurred: * ")
}

// failed records and logs an error from contacting a seed.
func (j *joiner) failed(seed string, err error) {
	j.mu.Lock()
	j.lastError = seed + ": " + err.Error()
	j.mu.Unlock()
	_, notAddr := netip.ParseAddrPort(seed)
	if j.c.transport.isForeign(seed, time.Now()) || notAddr == nil && !j.seeds.isConfigured(seed) {
		// The server may still accept a route, or the hint may be out of date.
		j.c.o.Logger.Debug("No gossip with "+seed, "error", err)
		return
	}
	if j.wasMember(seed) && isUnreachable(err) {
		return // the caller of this package logs that the member is gone
	}
	if ok, suppressed := j.c.limit.AllowCounting(time.Now(), "join "+seed); ok {
		j.c.o.Logger.Warn("Cannot join "+seed+", trying again", "error", err, repeated(suppressed))
	}
}

// wasMember reports whether addr belongs to a member that has failed or left.
func (j *joiner) wasMember(addr string) bool {
	return slices.ContainsFunc(j.c.view.members(), func(m Member) bool { return m.Gossip == addr && !m.IsLive() })
}

// isUnreachable reports whether err is a dial error, a timeout or a lost connection rather than a refusal by the
// peer. It matches text, because memberlist does not wrap errors.
func isUnreachable(err error) bool {
	return slices.ContainsFunc([]string{"dial tcp", "i/o timeout", "EOF", "connection reset", "broken pipe"},
		func(text string) bool { return strings.Contains(err.Error(), text) })
}

// resyncAll repeats the full sync a few times after each join. Join messages run out of retransmissions
// before a new node has learned of all members. Without the resync, its list could stay incomplete until the
// next periodic sync.
func (j *joiner) resyncAll(ctx context.Context) {
	for {
		var addr string
		select {
		case <-ctx.Done():
			return
		case addr = <-j.resync:
		}
		began := time.Now()
		for i, after := range j.c.timing.resync {
			select {
			case <-ctx.Done():
				return
			case <-time.After(withJitter(time.Until(began.Add(after)))):
			}
			if i < 2 && j.isMember(addr) {
				_, _ = j.c.list.Join([]string{addr})
			} else {
				j.c.syncWithRandom(2)
			}
		}
		for len(j.resync) > 0 { // the syncs above covered these requests too
			<-j.resync
		}
	}
}
