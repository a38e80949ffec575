package balance

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"shoal/node"
	"shoal/node/clients"
)

// roundInterval is how often a server decides.
const roundInterval = time.Second

// Balancer moves the excess clients of one node. It is safe for concurrent use.
type Balancer struct {
	// Hold, if set before the node starts, stops all moves in the cluster while it reports true.
	Hold func() bool

	node    *node.Node
	log     *slog.Logger
	enabled func() bool
	memory  memory
	gate    gate
	movesMu sync.RWMutex // held for reading during each move

	// The fields below belong to the goroutine that runs the rounds.

	pace      pace
	chooser   chooser
	published int     // the count in the gossip tag
	servers   servers // from the last survey
	underWay  []*move
	moving    bool   // the log has reported a beginning and no end yet
	results   Counts // since the log has reported an end
}

// New returns the balancer of n, which responds to other servers from now on. While enabled reports false, the node
// neither sheds clients nor is a target, and does not count for the mean. Any goroutine may call enabled.
func New(n *node.Node, enabled func() bool) *Balancer {
	b := &Balancer{node: n, log: n.Options().Logger, enabled: enabled, chooser: chooser{intN: rand.IntN}}
	b.Restore(State{})
	b.gate = gate{self: n.ID(), memory: &b.memory, senders: make(map[string]*expectation), fresh: make(map[key]time.Time)}
	if c := n.Options().Cluster; c.Port != 0 && !c.NoGossip {
		n.Clients().SetGate(&b.gate)
	}
	n.Mesh().HandleRequest(statusRequest, false, b.answerStatus)
	n.Mesh().HandleRequest(noticeRequest, true, b.answerNotice)
	n.Mesh().HandleRequest(orderRequest, true, b.answerOrder)
	return b
}

// Start runs the balancer of a started node until stop is called. Without gossip it does nothing.
func (b *Balancer) Start() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	if c := b.node.Options().Cluster; c.Port != 0 && !c.NoGossip {
		wg.Go(func() {
			// The random start keeps the rounds of different servers apart.
			for next := time.Now().Add(rand.N(roundInterval)); sleep(ctx, time.Until(next)); {
				now := time.Now()
				next = now.Add(roundInterval)
				b.gate.expire(now)
				b.round(ctx, now)
			}
		})
	}
	return func() {
		cancel()
		wg.Wait()
	}
}

// round decides once whether to move clients, and moves them.
func (b *Balancer) round(ctx context.Context, now time.Time) {
	gossip := b.node.Membership()
	if gossip == nil || b.node.Claimed() {
		b.underWay = nil // the routes may belong to another process by now
		b.pause(errors.New("this server is being upgraded or drained"))
		return
	}
	b.follow(ctx, now)
	members, own := gossip.Members(), b.node.Clients().Stats().Connections
	open, ordered := b.memory.observe(members, now)
	takesPart := open && b.exclusion() == ""
	b.publish(gossip, own, takesPart)
	b.pace.shedding = b.pace.shedding || ordered
	if !takesPart {
		b.finish(slog.LevelInfo, "Stopped balancing")
	} else if problem := b.memory.recent().problem(); problem != "" {
		b.finish(slog.LevelWarn, "Gave up balancing until a server joins or shoal balance is run: "+problem)
	} else if err := checkMembers(members); err != nil {
		b.pause(err)
	} else if b.pace.isDue(now, roughLoads(members).isSkewed(own)) && len(b.underWay) < maxUnderWay {
		if err := b.shed(ctx, own, now); err != nil {
			b.pause(err)
		}
	}
}

// shed moves as many clients as the exact counts of all servers call for.
func (b *Balancer) shed(ctx context.Context, own int, now time.Time) error {
	all, err := b.survey(ctx, statusQuery{})
	if err != nil {
		return err
	}
	b.servers, all = all, all.included()
	quota := b.pace.quota(own, all.loads())
	if quota == 0 {
		b.finish(slog.LevelInfo, "Balanced")
		return nil
	}
	// Rounds grow only as clients arrive, so that few are harmed if moves do not work here.
	quota = min(quota, maxUnderWay+b.memory.recent().Arrived)
	moves, ok := b.chooser.choose(b.movable(now), all, quota, now)
	if !ok {
		b.finish(slog.LevelInfo, "Stopped balancing: no other client can be moved")
	}
	if len(moves) == 0 {
		return nil
	}
	if !b.moving {
		b.moving = true
		b.log.Info("Balancing: moving clients to servers that have fewer", "clients", own, "mean", int(all.loads().mean()))
	}
	return b.carryOut(ctx, moves, now)
}

// movable returns the clients that may be moved now, the oldest first.
func (b *Balancer) movable(now time.Time) []clients.Resident {
	return slices.DeleteFunc(b.memory.withoutSpared(b.node.Clients().Residents(), now), func(c clients.Resident) bool {
		return rankOf(&c, now) == immovable || isJavaScript(c.Traits) && !b.gate.isQuiet(addressKey(c.IP, c.WebSocket))
	})
}

// pause stops the moves because the cluster is changing. An order stays pending.
func (b *Balancer) pause(cause error) { b.rest(slog.LevelInfo, "Paused balancing: "+cause.Error()) }

// finish stops the moves and ends an order.
func (b *Balancer) finish(level slog.Level, text string) {
	b.memory.endOrder()
	b.rest(level, text)
}

// rest returns to the wait for a skew. It logs text if clients were being moved.
func (b *Balancer) rest(level slog.Level, text string) {
	b.pace, b.chooser.hashed = pace{}, nil
	if r := b.results; b.moving {
		b.log.Log(context.Background(), level, text, "clients", b.node.Clients().Stats().Connections,
			"arrived", r.Arrived, "strayed", r.Strayed, "returned", r.Returned, "missing", r.Missing)
		b.moving, b.results = false, Counts{}
	}
}
