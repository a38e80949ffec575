package cluster

import (
	"context"
	"encoding/json"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"shoal/streams"
	"shoal/streams/catalog"
	"shoal/streams/link"
)

// silenceLimit is the time without input after which a peer is offline. A healthy link has input every second.
const silenceLimit = 2500 * time.Millisecond

// peers collects the status of all nodes. Each node keeps one call open at each peer, which returns at a change.
type peers struct {
	linksChanged event
	census       atomic.Pointer[census]

	mu       sync.Mutex // guards the maps, and orders the changes of census
	statuses map[NodeID]*peer
	watches  map[NodeID]context.CancelFunc
}

// peer is an online node. It is immutable.
type peer struct {
	*status
	since    time.Time
	unlinked time.Time // when a paused node has lost its link
	resumed  time.Time // when its last pause has ended
}

// census is the condition of the cluster as this node sees it. It is immutable.
type census struct {
	members   map[NodeID]*peer          // the online nodes of this cluster, including this one
	strangers map[NodeID]*peer          // the online nodes of another cluster, or of none
	leaders   map[uint32]*replicaStatus // by shared group
}

func (p *peers) init() {
	p.statuses, p.watches = map[NodeID]*peer{}, map[NodeID]context.CancelFunc{}
	p.census.Store(new(census))
}

func (c *Cluster) census() *census { return c.peers.census.Load() }

// checkLinks watches exactly the nodes that have a working link.
func (c *Cluster) checkLinks() {
	linked := map[NodeID]bool{}
	for _, l := range c.hub.Peers() {
		if l.Node != 0 && l.Node != c.ID() && (l.Err == nil || l.Err == link.ErrOtherCluster) && time.Since(l.Heard) < silenceLimit {
			linked[l.Node] = true
		}
	}
	p := &c.peers
	p.mu.Lock()
	defer p.mu.Unlock()
	for node, cancel := range p.watches {
		if !linked[node] {
			cancel()
			delete(p.watches, node)
			c.setStatus(node, nil)
		}
	}
	for node, old := range p.statuses {
		if !old.unlinked.IsZero() {
			c.setStatus(node, nil) // its grace may be over
		}
	}
	for node := range linked {
		if p.watches[node] == nil {
			ctx, cancel := context.WithCancel(c.ctx)
			p.watches[node] = cancel
			c.spawn(func() { c.watchPeer(ctx, node) })
		}
	}
}

func (c *Cluster) watchPeer(ctx context.Context, node NodeID) {
	for version := uint64(0); ctx.Err() == nil; {
		s := new(status)
		body, err := c.hub.Call(ctx, node, methodStatus, strconv.AppendUint(nil, version, 10))
		if err != nil || json.Unmarshal(body, s) != nil {
			s = nil
		}
		c.peers.mu.Lock()
		if ctx.Err() == nil {
			c.setStatus(node, s)
		}
		c.peers.mu.Unlock()
		if version = 0; s != nil {
			version = s.Version
		} else {
			c.pause(ctx, tickInterval/5)
		}
	}
}

func (c *Cluster) setOwnStatus(s *status) {
	c.peers.mu.Lock()
	defer c.peers.mu.Unlock()
	c.setStatus(c.ID(), s)
}

// setStatus stores the status of a node, or nil if it is offline. The caller holds the lock.
func (c *Cluster) setStatus(node NodeID, s *status) {
	statuses := c.peers.statuses
	switch old := statuses[node]; {
	case s == nil && old == nil:
		return
	case s == nil && old.Paused && old.unlinked.IsZero():
		statuses[node] = &peer{status: old.status, since: old.since, unlinked: time.Now()}
	case s == nil && old.Paused && time.Since(old.unlinked) < upgradeGrace:
		return
	case s == nil:
		delete(statuses, node)
	case old == nil:
		statuses[node] = &peer{status: s, since: time.Now()}
	case old.Paused:
		statuses[node] = &peer{status: s, since: old.since, resumed: time.Now()}
	default:
		statuses[node] = &peer{status: s, since: old.since, resumed: old.resumed}
	}
	c.peers.census.Store(newCensus(statuses, c.ID()))
	c.wakeTopology()
}

func newCensus(statuses map[NodeID]*peer, self NodeID) *census {
	n := &census{members: map[NodeID]*peer{}, strangers: map[NodeID]*peer{}, leaders: map[uint32]*replicaStatus{}}
	own := statuses[self]
	for node, p := range statuses {
		switch {
		case p.Stopped:
		case node != self && (own == nil || own.Cluster == "" || own.Cluster != p.Cluster):
			n.strangers[node] = p
		default:
			n.members[node] = p
			for i, r := range p.Replicas {
				if old := n.leaders[r.Group]; r.Leads && r.Group >= catalog.GroupID && (old == nil || old.Term < r.Term) {
					n.leaders[r.Group] = &p.Replicas[i]
				}
			}
		}
	}
	return n
}

// leader returns the node that leads a home, or 0.
func (n *census) leader(home catalog.Home) NodeID {
	if home.IsLocal() && n.members[home.Node] != nil {
		return home.Node
	}
	if r := n.leaders[home.Group]; r != nil {
		return streams.NodeOf(r.Member)
	}
	return 0
}

func (n *census) countOnline(nodes []NodeID) (online int) {
	for _, node := range nodes {
		if n.members[node] != nil {
			online++
		}
	}
	return online
}

func (c *Cluster) leaderOf(home catalog.Home) NodeID { return c.census().leader(home) }
