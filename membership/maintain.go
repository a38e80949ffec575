package membership

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/serf/serf"
)

const (
	// tick is the interval of the maintenance loop.
	tick = time.Second
	// maxSuspectPings limits the number of suspects that are pinged in one tick.
	maxSuspectPings = 16
	// rttInterval is the interval between updates of the round-trip estimates.
	rttInterval = 5 * time.Second
	// reconcileInterval is the interval between comparisons of the view with serf's member list. serf counts
	// as stuck if it does not return the list within stuckTimeout.
	reconcileInterval, stuckTimeout = 30 * time.Second, 2 * time.Second
	// repairDelay is how long a difference must last before it is repaired. An event is normally in flight
	// for microseconds, but longer on a busy machine.
	repairDelay = time.Second
	// supersededTTL is how long a failed member is kept after a newer member has replaced it. That is long
	// enough for gossip about it to end.
	supersededTTL = 10 * time.Second
)

// maintain runs the periodic tasks until ctx ends.
func (c *Cluster) maintain(ctx context.Context) {
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	var measured time.Time
	checked := time.Now()
	offered := make(map[string]time.Time)
	count := 0
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		now := time.Now()
		c.flushTags(now)
		c.pingSuspects(ctx, now)
		if n := c.view.expire(now, c.timing.maxSuspicion(len(c.view.members()))); n > 0 {
			c.drift.Add(uint64(n))
		}
		if now.Sub(measured) >= rttInterval {
			c.view.updateRTTs(func(id string) time.Duration {
				d, _ := c.RTT(c.o.ID, id)
				return d
			})
			measured = now
		}
		c.keyring.catchUp(ctx, offered, now)
		c.savePeers(now, false)
		if n := len(c.view.members()); now.Sub(checked) >= reconcileInterval || n != count {
			c.reconcile(ctx)
			checked, count = time.Now(), n
		}
	}
}

// pingSuspects pings members that have been suspects for a while, and members that only this node considers
// dead. The inspector can miss a refutation, and a member that responds should get messages regardless of
// what other members report.
func (c *Cluster) pingSuspects(ctx context.Context, now time.Time) {
	asked := 0
	for _, m := range c.Members() {
		if m.Liveness != Suspect && !m.locallyDead || now.Sub(m.Since) < tick/2 || asked == maxSuspectPings {
			continue
		}
		asked++
		c.spawn(func(context.Context) {
			if _, err := c.Ping(ctx, m.ID); err == nil {
				c.view.responded(time.Now(), m.ID)
			}
		})
	}
}

// reconcile compares the view with serf's member list and repairs lasting differences. It is a safety net:
// there is no known way to lose an event.
func (c *Cluster) reconcile(ctx context.Context) {
	// A difference may be an event in flight. So a member is not repaired if an event for it arrives between
	// now and the end of repairDelay.
	revisions := c.view.revisions()
	theirs, ok := c.serfMembers(ctx)
	if !ok {
		return
	}
	events := c.differences(theirs)
	if len(events) == 0 {
		return
	}
	select {
	case <-ctx.Done():
		return
	case <-time.After(repairDelay):
	}
	if n := c.view.repair(time.Now(), revisions, events); n > 0 {
		c.drift.Add(uint64(n))
		c.o.Logger.Warn("The list of members was out of date", "members", n)
	}
}

// serfMembers returns serf's member list. It also detects that serf is stuck, which other members cannot:
// they would still see this node as alive.
func (c *Cluster) serfMembers(ctx context.Context) (list []serf.Member, ok bool) {
	if c.listing.Swap(true) {
		return nil, false // the previous call has not returned
	}
	answer := make(chan []serf.Member, 1)
	// This goroutine leaks if serf is stuck permanently. There is at most one.
	go func() {
		answer <- c.serf.Members()
		c.listing.Store(false)
		c.stuck.Store(false)
	}()
	select {
	case list := <-answer:
		return list, true
	case <-ctx.Done():
	case <-time.After(stuckTimeout):
		c.stuck.Store(true)
		c.o.Logger.Error("Gossip is stuck: this server should be restarted")
	}
	return nil, false
}

// differences returns the events that would make the view match serf's list.
func (c *Cluster) differences(theirs []serf.Member) (events []event) {
	seen := make(map[string]bool)
	for i := range theirs {
		sm := &theirs[i]
		seen[sm.Name] = true
		m := c.memberOf(sm)
		ours, ok := c.view.member(sm.Name)
		k := updated
		switch sm.Status {
		case serf.StatusFailed:
			if !ok || ours.Liveness != Failed && (ours.Liveness != Left || !ours.leaving) {
				k = failed
			}
		case serf.StatusLeft:
			if !ok || ours.Liveness != Left {
				k = left
			}
		default: // a leaving member is still live
			if !ok || !ours.IsLive() && !ours.locallyDead {
				k = joined
			}
		}
		m.Liveness, m.Since = ours.Liveness, ours.Since
		if k != updated || !ours.equivalent(&m) {
			events = append(events, event{k, m})
		}
	}
	for _, m := range c.view.members() {
		if !seen[m.ID] {
			events = append(events, event{reaped, m})
		}
	}
	return events
}

// FailedMembers returns the failed members of a list from [Cluster.Members].
func FailedMembers(all []Member) []Member {
	var list []Member
	for _, m := range all {
		if m.Liveness == Failed {
			list = append(list, m)
		}
	}
	return list
}

// isSuperseded reports whether m has failed or left, and a member that started later has its address or its
// configured name. The newer member does not have to be live.
func isSuperseded(m *Member, all []Member) bool {
	if m.IsLive() {
		return false
	}
	for i := range all {
		if all[i].replaces(m) {
			return true
		}
	}
	return false
}

// replaces reports whether m is the successor of old, which has failed or left.
func (m *Member) replaces(old *Member) bool {
	later := m.Boot.After(old.Boot) || m.Boot.Equal(old.Boot) && m.IsLive()
	switch {
	case m.ID == old.ID || !later:
		return false
	case m.Gossip == old.Gossip:
		return true
	}
	// A server that stopped immediately because its name was taken is not a successor.
	return !old.GeneratedName && m.Name != "" && m.Name == old.Name && (m.IsLive() || m.Since.After(old.Since))
}

// supersededTimeout is a [serf.ReconnectTimeoutOverrider]. serf calls it with locks held.
type supersededTimeout struct{ view *view }

// ReconnectTimeout returns how long a member that has failed or left is remembered and dialled.
func (s supersededTimeout) ReconnectTimeout(sm *serf.Member, timeout time.Duration) time.Duration {
	m, ok := s.view.member(sm.Name)
	if ok && isSuperseded(&m, s.view.members()) {
		return min(timeout, supersededTTL)
	}
	return timeout
}

// savePeers updates the peers file. last is set for the final update before shutdown.
func (c *Cluster) savePeers(now time.Time, last bool) {
	c.peersMu.Lock()
	err := c.peers.update(c.view.members(), now, last)
	c.peersMu.Unlock()
	c.stateErr.Store(&err)
	if last && err != nil { // StateError is no longer polled
		c.o.Logger.Warn("Cannot write the list of peers, so this server may not find the others when it starts again", "error", err)
	}
}

// StateError returns the error from the last write of the peers file in the state directory, or nil.
func (c *Cluster) StateError() error {
	if err := c.stateErr.Load(); err != nil {
		return *err
	}
	return nil
}

// syncWithRandom runs a full sync with n random alive members.
func (c *Cluster) syncWithRandom(n int) {
	list := c.view.members()
	for _, i := range rand.Perm(len(list)) {
		if n == 0 {
			return
		}
		if m := &list[i]; m.Liveness == Alive && !m.Self {
			n--
			_, _ = c.list.Join([]string{m.ID + "/" + m.Gossip})
		}
	}
}

// Ping sends a packet to a member and returns the round-trip time. Only the process with that ID responds,
// not another one at the same address. The timeout is the profile's probe timeout, at most 1.5 s.
func (c *Cluster) Ping(ctx context.Context, id string) (time.Duration, error) {
	if err := c.checkRunning(); err != nil {
		return 0, err
	}
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	m, ok := c.view.member(id)
	if !ok {
		return 0, fmt.Errorf("no member has the ID %q", id)
	}
	addr, err := netip.ParseAddrPort(m.Gossip)
	if err != nil {
		return 0, err
	}
	d, err := c.list.Ping(id, net.UDPAddrFromAddrPort(addr))
	if err != nil {
		return 0, fmt.Errorf("%s does not answer", m.describe())
	}
	return max(d, 0), nil // memberlist reads the start time after sending
}

// RTT estimates the round-trip time between the members with the IDs a and b from their network coordinates.
// The coordinates take a few minutes to converge.
func (c *Cluster) RTT(a, b string) (time.Duration, bool) {
	from, ok1 := c.serf.GetCachedCoordinate(a)
	to, ok2 := c.serf.GetCachedCoordinate(b)
	if !ok1 || !ok2 || !from.IsCompatibleWith(to) {
		return 0, false
	}
	if a == b {
		return 0, true
	}
	return from.DistanceTo(to), true
}
