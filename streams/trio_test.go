package streams

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"shoal/streams/api"
	"shoal/streams/disk/disktest"
	"shoal/streams/group"
)

const sharedGroup = 7

// trio is three engines that share one group with the stream S. Its network has no delay.
type trio struct {
	t     *testing.T
	nodes []*rig

	mu      sync.Mutex // guards the fields below
	engines map[NodeID]*Engine
	cut     map[*rig]bool
	alter   func(to NodeID, m group.Message)
}

// port is the network of one node.
type port struct {
	*trio
	from *rig
}

func (p port) reach(to NodeID, m group.Message) *Engine {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.alter != nil {
		p.alter(to, m)
	}
	if p.cut[p.from] {
		return nil
	}
	return p.engines[to]
}

func (p port) Send(to NodeID, e group.Envelope) {
	e.Message = proto.CloneOf(e.Message)
	if engine := p.reach(to, e.Message); engine != nil {
		engine.Receive(e)
	}
}

func (p port) Call(_ context.Context, to NodeID, request []byte) ([]byte, error) {
	if engine := p.reach(to, nil); engine != nil {
		return engine.Answer(request)
	}
	return nil, errors.New("unreachable")
}

func withTrio(t *testing.T, test func(*testing.T, *trio)) {
	synctest.Test(t, func(t *testing.T) {
		c := &trio{t: t, engines: map[NodeID]*Engine{}, cut: map[*rig]bool{}}
		founders := []MemberID{c.add().ID() | 1, c.add().ID() | 2, c.add().ID() | 3}
		for i, n := range c.nodes {
			_, err := n.AddReplica(ReplicaOptions{Group: sharedGroup, Member: founders[i], Founders: founders})
			check(t, err)
		}
		pass(5 * time.Millisecond)
		first := c.nodes[0]
		first.do(func(done func(Result)) {
			first.shared().CreateStream("A", &api.StreamConfig{Name: "S"}, time.Time{}, done)
		})
		test(t, c)
	})
}

func (c *trio) add() *rig {
	n := &rig{t: c.t, disk: disktest.New(uint64(len(c.nodes)))}
	log := slog.New(slog.NewTextHandler(c.t.Output(), nil)).With("node", len(c.nodes))
	n.options = Options{SealSize: 64 << 10, Network: port{c, n}, Log: log}
	c.nodes = append(c.nodes, n)
	c.start(n)
	c.t.Cleanup(func() { n.Close() })
	return n
}

func (c *trio) start(n *rig) {
	c.t.Helper()
	check(c.t, n.open())
	c.connect(n, true)
}

func (c *trio) crash(n *rig) {
	c.connect(n, false)
	n.disk.PowerCut()
	n.Close()
}

func (c *trio) connect(n *rig, on bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cut[n], c.engines[n.ID()] = !on, n.Engine; !on {
		delete(c.engines, n.ID())
	}
}

func (r *rig) shared() *Replica { return r.Replica(sharedGroup) }
func (r *rig) stream() *Stream  { return r.shared().Stream("A", "S") }

// leader waits for a leader that is connected.
func (c *trio) leader() *rig {
	c.t.Helper()
	for range 100 {
		pass(100 * time.Millisecond)
		for _, n := range c.nodes {
			if !c.cut[n] && n.shared() != nil && n.shared().IsLeader() {
				return n
			}
		}
	}
	c.t.Fatal("no leader")
	return nil
}

func (c *trio) fill(n int) {
	c.t.Helper()
	leader := c.leader()
	leader.fill(leader.stream(), n)
}

// verify checks that each replica gets n intact messages.
func (c *trio) verify(n int) {
	c.t.Helper()
	pass(8 * time.Second)
	for _, node := range c.nodes {
		if node.shared() != nil {
			check(c.t, node.shared().Sync(c.soon()))
			node.verifyStream(node.stream(), n)
			equal(c.t, len(node.Stats().Damaged), 0)
		}
	}
}

func (c *trio) soon() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	c.t.Cleanup(cancel)
	return ctx
}
