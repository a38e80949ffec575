package link

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"
)

// The errors in [Peer.Err], besides those of the network.
var (
	ErrConnecting   = errors.New("not connected yet")
	ErrOtherCluster = errors.New("the two servers store the streams of different clusters; separate them, " +
		"or back up the streams of one side and start its servers with empty store directories")
	ErrDuplicate = errors.New("two servers have the same store identity; " +
		"stop the one whose store directory is a copy, and start it with an empty one")
	// ErrRefused marks a failure that a retry is unlikely to mend. [Options.Dial] may wrap it too.
	ErrRefused = errors.New("refused")
)

var errNotJoined = errors.New("one of the two nodes has not joined the cluster yet")

// patienceTicks is how long a problem that may pass by itself stays out of the log.
const patienceTicks = 10

// Peer describes another server.
type Peer struct {
	Server  string    // the ID given to SetServers or Accept
	Name    string    // empty until the first hello; Name, Node and Cluster outlast the connections
	Node    uint64    // 0 while its store is not open
	Cluster string    // empty if it has joined none
	Heard   time.Time // the last input; about a second old at most on a healthy link
	Err     error     // nil if all lanes are connected; with ErrOtherCluster they are too, for open methods
}

// link is the view of a peer that the path of messages reads without a lock. It never changes.
type link struct {
	node   uint64
	lanes  [numLanes]*conn
	barred error // why envelopes and ordinary calls do not pass
}

// peer is the state of the link to one server.
type peer struct {
	server string
	link   atomic.Pointer[link]
	heard  atomic.Int64  // the hub's uptime at the last input; negative if there was none
	lost   chan struct{} // wakes the dialer

	// The hub's lock guards the rest.
	hello       hello
	conns       []*conn            // oldest first; a lane has two if both sides dialed at once
	stopDialing context.CancelFunc // nil unless SetServers lists the server
	failure     error              // why the last connection or attempt ended
	status      Peer               // without Heard
	badTicks    int                // ticks since status.Err was nil
	idleTicks   int                // ticks since the peer was listed, connected or accepted
	logged      string             // the problem that the log has already
}

func (p *peer) isPresent() bool { return p.stopDialing != nil || len(p.conns) > 0 }

func (p *peer) identify(h hello) {
	if h.instance == p.hello.instance && h.revision > p.hello.revision {
		p.hello = h
	}
}

// add adds a connection, and ends those that it replaces.
func (p *peer) add(c *conn, h hello) {
	restarted := h.instance != p.hello.instance
	p.drop(errors.New("the peer connected again"), func(old *conn) bool {
		return restarted || old.lane == c.lane && old.dialed == c.dialed
	})
	if restarted {
		p.hello = h
	}
	p.identify(h)
	p.conns = append(p.conns, c)
}

// remove forgets a failed connection. If the control lane fell silent, the idle lanes are taken for dead too.
func (p *peer) remove(c *conn, cause error) {
	if slices.Contains(p.conns, c) {
		p.failure = cause
		p.drop(cause, func(other *conn) bool { return other == c || c.lane == laneControl && cause == errSilent })
	}
}

func (p *peer) drop(cause error, match func(*conn) bool) {
	p.conns = slices.DeleteFunc(p.conns, func(c *conn) bool {
		if !match(c) {
			return false
		}
		c.fail(cause)
		return true
	})
}

// refresh derives the link and the status. It reports whether the owner of the hub should look at them.
func (p *peer) refresh(self hello, duplicate bool) (changed bool) {
	l := &link{node: p.hello.node}
	for _, c := range p.conns {
		l.lanes[c.lane] = cmp.Or(l.lanes[c.lane], c)
	}
	switch {
	case duplicate:
		l.barred = ErrDuplicate
	case self.cluster == "" || p.hello.cluster == "" || self.node == 0 || l.node == 0:
		l.barred = errNotJoined
	case self.cluster != p.hello.cluster:
		l.barred = ErrOtherCluster
	}
	old := p.link.Swap(l)
	if old.lanes != l.lanes {
		signal(p.lost)
	}
	status := Peer{Server: p.server, Name: p.hello.name, Node: l.node, Cluster: p.hello.cluster}
	if l.missing() < numLanes {
		status.Err = cmp.Or(p.failure, ErrConnecting)
	} else if l.barred != errNotJoined {
		status.Err = l.barred
	}
	changed = old.node != l.node || old.barred != l.barred || status.Cluster != p.status.Cluster ||
		(old.missing() < numLanes) != (l.missing() < numLanes)
	p.status = status
	return changed
}

// missing returns the first lane without a connection, or numLanes.
func (l *link) missing() lane {
	if i := slices.Index(l.lanes[:], nil); i >= 0 {
		return lane(i)
	}
	return numLanes
}

// report logs each problem once. It is called at each tick.
func (p *peer) report(log *slog.Logger) {
	name, err := cmp.Or(p.hello.name, p.server), p.status.Err
	if errors.Is(p.failure, errMalformed) { // the connection may have been replaced already
		err = p.failure
	}
	if err == nil {
		if p.logged != "" {
			log.Info("The link for streams works again", "peer", name)
		}
		p.badTicks, p.logged, p.failure = 0, "", nil
		return
	}
	p.badTicks++
	problem := p.logged
	switch {
	case errors.Is(err, errMalformed):
		problem = errMalformed.Error()
	case err == ErrOtherCluster, errors.Is(err, ErrRefused):
		problem = err.Error()
	case err == ErrDuplicate && p.badTicks > maxSilentTicks+2: // earlier, the twin may be a crashed process
		problem = err.Error()
	case p.badTicks >= patienceTicks && p.stopDialing != nil:
		problem = cmp.Or(problem, "network")
	}
	if problem != p.logged {
		p.logged = problem
		log.Warn("There is no link for streams", "peer", name, "err", err)
	}
}
