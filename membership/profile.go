package membership

import (
	"fmt"
	"math"
	"time"
)

// Profile is a set of timings that fits a kind of network.
type Profile uint8

const (
	// LAN is for machines in one building or one zone: round trips of a few milliseconds.
	LAN Profile = iota
	// Local is for processes on one machine. It does not survive a pause of two seconds.
	Local
	// WAN is for sites that are far apart, with round trips of some hundred milliseconds.
	WAN
)

// ParseProfile returns the profile of that name.
func ParseProfile(name string) (Profile, error) {
	for _, p := range []Profile{LAN, Local, WAN} {
		if p.String() == name {
			return p, nil
		}
	}
	return LAN, fmt.Errorf("%q is not local, lan or wan", name)
}

func (p Profile) String() string {
	switch p {
	case Local:
		return "local"
	case WAN:
		return "wan"
	default:
		return "lan"
	}
}

// timing holds the settings of a profile.
type timing struct {
	probeInterval     time.Duration // interval between this node's probes, each of a different member
	probeTimeout      time.Duration // wait for a response before indirect probes start
	indirectChecks    int           // number of members that probe indirectly
	suspicionMult     int           // time to refute a suspicion: this × max(1, log10 members) × probeInterval
	suspicionMax      int           // multiplies that time if no other member confirms the suspicion
	gossipInterval    time.Duration
	gossipNodes       int           // number of members that get gossip in each interval
	retransmitMult    int           // transmissions per message: this × ceil(log10(members+1))
	gossipToDead      time.Duration // how long a failed member still gets gossip
	pushPull          time.Duration // interval between full syncs with a random member
	streamTimeout     time.Duration // timeout of one exchange over a stream
	handoffQueue      int           // capacity of the queue of incoming messages
	packetSize        int           // maximum packet size in bytes; fits in one frame
	reclaim           time.Duration // delay before a failed member's name may move to another address
	compress          bool
	reconnectInterval time.Duration // interval between serf's attempts to reach a failed member
	reconnectTimeout  time.Duration // how long a failed member is kept
	tombstone         time.Duration // how long a member that left is kept
	reapInterval      time.Duration // interval between scans for expired members
	broadcastTimeout  time.Duration // timeout for sending each of the two leave messages
	leavePropagate    time.Duration // how long the node keeps responding after it has sent them
	queueDepth        int           // limit of the outgoing queue; beyond it the oldest messages are dropped
	resync            []time.Duration
	seedInterval      time.Duration // interval between attempts to join seeds that are not members
	redialInterval    time.Duration // interval between calls to joiner.redial
}

// timing returns the settings of a profile. They are based on the measurements in docs/membership.md.
func (p Profile) timing() timing {
	t := timing{
		// Half of memberlist's default halves the detection time and costs 270 bytes per second.
		probeInterval: 500 * time.Millisecond,
		// Above the 99th percentile of round trip plus scheduling; half the interval is left for the
		// indirect probes and the one over TCP.
		probeTimeout: 250 * time.Millisecond,
		// One successful probe out of three protects a member behind a lossy path.
		indirectChecks: 3,
		// A member has 2.0 s to refute among 10 members, and 3.4 s among 50. That tolerates a 2 s pause, busy
		// CPUs and 50% packet loss.
		suspicionMult: 4,
		// On the small side of a partition too few members confirm, so the timeout approaches this multiple.
		// Two of four nodes mark the others as failed after 5 s. The default of 6 would add three seconds.
		suspicionMax: 2,
		// A message reaches 50 members in half a second. Halving the interval would add a fifth to the cost
		// of an idle member.
		gossipInterval: 200 * time.Millisecond,
		gossipNodes:    4,
		// A member misses a message with probability e^-(mult × ceil(log10(n+1))). With 4, one change in
		// sixty misses one of 50 members. With 6, none in three thousand does.
		retransmitMult: 6,
		// After a shorter outage, a member learns immediately that it was declared dead.
		gossipToDead: 30 * time.Second,
		// This limits how long a missed message stays missed. Full syncs are most of the traffic in a large
		// cluster, although memberlist doubles the interval above 32 members.
		pushPull: 30 * time.Second,
		// A peer that accepts a connection but never responds delays a join attempt by this long.
		streamTimeout: 3 * time.Second,
		// Large enough for the burst when a whole cluster starts together.
		handoffQueue: 4096,
		// One Ethernet frame minus headers. Losing one fragment would lose the whole packet.
		packetSize: 1400,
		reclaim:    5 * time.Second,
		// serf's reconnects depend heavily on chance, so they are only a fallback for joiner.redial.
		reconnectInterval: 5 * time.Second,
		// Longer than any outage that an operator would wait out. Seeds are retried without limit.
		reconnectTimeout: 6 * time.Hour,
		tombstone:        time.Hour,
		reapInterval:     5 * time.Second,
		// Each leave message takes 30 to 60 ms; see pingWhileLeaving. When many members stop together,
		// memberlist can lose its message (see inspector) and then waits for this timeout.
		broadcastTimeout: 300 * time.Millisecond,
		leavePropagate:   500 * time.Millisecond,
		queueDepth:       1024,
		// See joiner.resyncAll. One extra sync cuts the convergence of 50 members from many seconds to less
		// than one.
		resync: []time.Duration{250 * time.Millisecond, time.Second, 5 * time.Second},
		// This limits how long a partition lasts after the network has recovered.
		seedInterval: 10 * time.Second,
		// A partition heals in about this time. The small side redials in every interval, the large side
		// rarely.
		redialInterval: 2 * time.Second,
	}
	switch p {
	case Local:
		// Round trips take microseconds, so all intervals are shorter. A member has 0.6 s to refute.
		t.probeInterval, t.probeTimeout = 200*time.Millisecond, 100*time.Millisecond
		t.suspicionMult, t.suspicionMax = 3, 4
		t.gossipInterval = 50 * time.Millisecond
		t.retransmitMult = 4 // the next full sync is at most 5 s away
		t.gossipToDead = 10 * time.Second
		t.pushPull = 5 * time.Second
		t.streamTimeout = 2 * time.Second
		t.handoffQueue = 1024
		t.reclaim = time.Second
		t.reconnectInterval, t.reapInterval = time.Second, time.Second
		t.reconnectTimeout, t.tombstone = 10*time.Minute, 10*time.Minute
		t.leavePropagate = 200 * time.Millisecond
		t.resync = []time.Duration{250 * time.Millisecond, time.Second}
		t.seedInterval, t.redialInterval = 2*time.Second, time.Second
	case WAN:
		// Probes must allow for intercontinental round trips, and a period of packet loss must not fail
		// members.
		t.probeInterval, t.probeTimeout = 3*time.Second, 1500*time.Millisecond
		t.suspicionMult, t.suspicionMax = 6, 6
		t.gossipInterval = 500 * time.Millisecond
		t.gossipToDead = time.Minute
		t.pushPull = time.Minute
		t.streamTimeout = 10 * time.Second
		// Compression shrinks a full sync to a quarter. Other profiles leave it off: memberlist sets up 64 kB
		// of tables per packet, which is more than half of the cost of gossip.
		t.compress = true
		t.packetSize = 1200 // leaves space for VPN headers
		t.reclaim = 30 * time.Second
		t.reconnectInterval, t.reapInterval = 30*time.Second, 15*time.Second
		t.reconnectTimeout, t.tombstone = 24*time.Hour, 24*time.Hour
		t.leavePropagate = time.Second
		t.queueDepth = 4096
		t.resync = []time.Duration{time.Second, 5 * time.Second}
		t.seedInterval, t.redialInterval = time.Minute, 10*time.Second
	}
	return t
}

// maxSuspicion returns the longest time that a suspicion can last among n members, plus a margin for a busy
// machine.
func (t *timing) maxSuspicion(n int) time.Duration {
	scale := max(1, math.Log10(max(1, float64(n))))
	return time.Duration(scale*float64(t.suspicionMult*t.suspicionMax))*t.probeInterval + 10*time.Second
}
