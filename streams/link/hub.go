package link

import (
	"cmp"
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"shoal/streams/group"
)

const (
	tickInterval = time.Second
	forgetTicks  = 60     // an absent peer is kept this long, so that its retries are not logged again
	serialMask   = 0xffff // a member's ID is its node's ID with a serial number in these bits
)

// Options configure a hub.
type Options struct {
	// Name is the name of this server.
	Name string
	// Dial connects to a server, which passes its end to [Hub.Accept]. The connection must outlive ctx.
	Dial func(ctx context.Context, server string) (net.Conn, error)
	// Receive is called for each envelope, from several goroutines. It may keep all of it, and must not block.
	Receive func(group.Envelope)
	// OnChange, if set, is called after a link came up or went down, or a peer changed its identity. One
	// goroutine calls it, and holds no lock. It must not block.
	OnChange func()
	// Eager makes the hub dial all lanes at once in its first seconds, because its peers wait for it.
	Eager bool
	// Log may be nil.
	Log *slog.Logger
}

// Hub holds the links of one node. Any goroutine may use it.
type Hub struct {
	options    Options
	start      time.Time
	ctx        context.Context
	cancel     context.CancelFunc
	goroutines sync.WaitGroup
	changed    chan struct{}
	methods    sync.Map // by name
	table      atomic.Pointer[table]

	mu    sync.Mutex // guards self, peers and their fields; taken before the locks of a conn
	self  hello
	peers map[string]*peer
}

// table finds links without a lock. It never changes.
type table struct {
	self  hello
	links map[uint64]*link // by node
}

// New returns a hub without an identity and without peers.
func New(o Options) *Hub {
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	h := &Hub{options: o, start: time.Now(), changed: make(chan struct{}, 1), peers: map[string]*peer{}}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	h.update(func() { h.self = hello{instance: rand.Uint64() | 1, name: o.Name} })
	h.goroutines.Go(h.run)
	return h
}

// Close ends all links and waits for the handlers.
func (h *Hub) Close() {
	h.update(h.cancel)
	h.goroutines.Wait()
}

// SetIdentity tells the peers this node's ID and cluster. Connections and running calls go on.
func (h *Hub) SetIdentity(node uint64, cluster string) {
	h.update(func() {
		if h.self.node == node && h.self.cluster == cluster {
			return
		}
		h.self.node, h.self.cluster = node, cluster
		h.self.revision++
		h.announce()
	})
}

// announce sends the new identity. A peer may use it at once, so the links must admit that peer first. Local
// senders wait for the new table, so their frames follow the hello.
func (h *Hub) announce() {
	h.table.Store(&table{self: h.self, links: h.table.Load().links})
	h.refresh()
	for _, p := range h.peers {
		for _, c := range p.conns {
			c.sendOrFail(&frame{kind: kindHello, hello: h.self})
		}
	}
}

// SetServers sets the other servers that the hub dials. A link to an unlisted server stays as long as it works.
func (h *Hub) SetServers(servers []string) {
	h.update(func() {
		for _, p := range h.peers {
			if p.stopDialing != nil && !slices.Contains(servers, p.server) {
				p.stopDialing()
				p.stopDialing = nil
				signal(h.changed)
			}
		}
		for _, server := range servers {
			if p := h.peer(server); p.stopDialing == nil {
				ctx, cancel := context.WithCancel(h.ctx)
				p.stopDialing = cancel
				h.goroutines.Go(func() { h.keepConnected(ctx, p) })
			}
		}
	})
}

// Peers returns the servers that are listed or connected, ordered by their IDs.
func (h *Hub) Peers() []Peer {
	h.mu.Lock()
	defer h.mu.Unlock()
	var all []Peer
	for _, p := range h.peers {
		if status := p.status; p.isPresent() {
			if heard := p.heard.Load(); heard >= 0 {
				status.Heard = h.start.Add(time.Duration(heard))
			}
			all = append(all, status)
		}
	}
	slices.SortFunc(all, func(a, b Peer) int { return cmp.Compare(a.Server, b.Server) })
	return all
}

// Send queues an envelope for a node and never blocks. It drops the envelope if the link is down or congested,
// or if the message is from another node. The data of the entries must not change afterwards.
func (h *Hub) Send(node uint64, e group.Envelope) {
	l := laneControl
	switch e.Message.GetType() {
	case pb.MsgApp, pb.MsgSnap, pb.MsgProp:
		l = laneEntries
	}
	t := h.table.Load()
	if to := t.links[node]; to != nil && to.barred == nil && to.lanes[l] != nil && e.Message.GetFrom()&^serialMask == t.self.node {
		to.lanes[l].send(&frame{kind: kindEnvelope, envelope: e})
	}
}

func (h *Hub) uptime() time.Duration { return time.Since(h.start) }

// peer finds or adds a peer. The caller holds the lock.
func (h *Hub) peer(server string) *peer {
	p := h.peers[server]
	if p == nil {
		p = &peer{server: server, lost: make(chan struct{}, 1)}
		p.link.Store(&link{barred: errNotJoined})
		p.heard.Store(-1)
		h.peers[server] = p
	}
	p.idleTicks = 0
	return p
}

// yieldsTo reports whether p has the head start in dialing.
func (h *Hub) yieldsTo(p *peer) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return p.hello.instance > h.self.instance && !(h.options.Eager && h.uptime() < connectTimeout)
}

// update calls change with the lock held and publishes the result. It reports false if the hub is closed.
func (h *Hub) update(change func()) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.ctx.Err() != nil {
		return false
	}
	change()
	h.table.Store(h.refresh())
	return true
}

// refresh derives all links. Two servers with one node ID are both barred: if each peer chose one of them, the
// node could vote twice.
func (h *Hub) refresh() *table {
	servers := map[uint64]int{h.self.node: 1}
	for _, p := range h.peers {
		if len(p.conns) > 0 {
			servers[p.hello.node]++
		}
	}
	t := &table{self: h.self, links: make(map[uint64]*link, len(h.peers))}
	for _, p := range h.peers {
		node := p.hello.node
		live := node != 0 && len(p.conns) > 0
		if p.refresh(h.self, live && servers[node] > 1) {
			signal(h.changed)
		}
		if live && servers[node] == 1 {
			t.links[node] = p.link.Load()
		}
	}
	return t
}

func (h *Hub) run() {
	ticker := time.NewTicker(tickInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			h.tick()
		case <-h.changed:
			if h.isOpen() && h.options.OnChange != nil {
				h.options.OnChange()
			}
		case <-h.ctx.Done():
			return
		}
	}
}

// isOpen takes the lock, so a change that was signaled is also published when it returns.
func (h *Hub) isOpen() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.ctx.Err() == nil
}

func (h *Hub) tick() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for server, p := range h.peers {
		for _, c := range p.conns {
			c.tick()
		}
		p.report(h.options.Log)
		if p.idleTicks++; p.isPresent() {
			p.idleTicks = 0
		} else if p.idleTicks > forgetTicks {
			delete(h.peers, server)
		}
	}
}
