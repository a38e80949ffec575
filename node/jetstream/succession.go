package jetstream

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"shoal/node/jetstream/consumer"
	"shoal/node/jetstream/intake"
	"shoal/node/jetstream/suspension"
	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/catalog"
	"shoal/streams/cluster"
	"shoal/wire"
)

// A planned change of leader gives each publish to exactly one of the two nodes, and keeps the order:
//
//  1. The leader moves its subscriptions to a queue group, in which each server sticks to one member.
//  2. The successor joins that group, and holds what it gets (methodStandBy).
//  3. The leader leaves the group, commits what it has got, and passes on the lead.
//  4. It confirms that it has served nothing since (methodSucceed). Only then the successor stores what it holds.
const (
	methodStandBy = "jetstream.standby"
	methodSucceed = "jetstream.succeed"
)

// standByTimeout limits the wait for step 4. It outlasts the timeouts of step 3.
const standByTimeout = 4 * time.Second

// standBy is a stream whose publishes this node holds, because it is about to lead.
type standBy struct {
	listener *intake.Listener
	leader   streams.NodeID
	since    time.Time
	term     uint64             // set in step 4
	state    *suspension.Stream // set in step 4
}

// succession is the leader's side. Without a successor, publishes get status 503 until the streams have one.
type succession struct {
	*clustered
	cluster.Successor
	served []*stream
	term   uint64
	call   suspension.Succession // has an element for each served stream
}

// step runs a part that a peer or the disk can delay.
func step(ctx context.Context, f func(context.Context)) {
	ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
	defer cancel()
	f(ctx)
}

// begin stops serving the streams. Requests and acknowledgements wait at their entry nodes.
func (s *succession) begin(ctx context.Context) {
	roundTrip := func(ctx context.Context) { s.mesh.RoundTrip(ctx, "", "") }
	for _, st := range s.served {
		if l := st.listener(); s.Node != 0 {
			l.Subscribe(l.Interest().Subjects, pubsub.HandOverQueue(st.Account()+" "+st.Name()))
		}
		s.call.Streams = append(s.call.Streams, suspension.Stream{Account: st.Account(), Interest: st.listener().Interest()})
	}
	request := s.call.Encode()
	if step(ctx, s.stopConsumers); s.Node != 0 {
		step(ctx, roundTrip)
		for _, st := range s.served {
			st.listener().Settle()
		}
		step(ctx, func(ctx context.Context) { s.cluster.Call(ctx, s.Node, methodStandBy, request) }) // finish notices a failure
	}
	for _, st := range s.served {
		st.listener().Withdraw()
	}
	step(ctx, roundTrip)
	awaitEach(ctx, s.served, func(st *stream, done func()) {
		st.listener().Close()
		st.schedule(func() { st.Barrier(func(streams.Result) { done() }) })
	})
	for i, st := range s.served {
		if st.account.removeStream(st); ctx.Err() == nil && st.IsLeader() && s.Node != 0 {
			s.call.Streams[i].Atomic, s.call.Streams[i].Fast = st.DetachBatches(), st.account.fast.Detach(st.Stream)
		}
	}
}

func (s *succession) stopConsumers(ctx context.Context) {
	var detached sync.Map // a lane may finish after ctx has ended
	awaitEach(ctx, s.served, func(st *stream, done func()) {
		st.shut()
		st.schedule(func() {
			st.storeConsumers() // if that fails, clients create their memory consumers again
			if s.IsQuiet && ctx.Err() == nil {
				detached.Store(st, st.detachConsumers().Consumers)
			}
			st.stop(consumer.LeaderChange)
			done()
		})
	})
	for i, st := range s.served {
		if list, ok := detached.Load(st); ok {
			s.call.Streams[i].Consumers = list.([]consumer.State)
		}
	}
}

// finish tells the successor the outcome. If that does not take the pull requests, their clients repeat them.
func (s *succession) finish() {
	now := s.served[0].Replica().Status()
	if s.call.Aborted = now.Term == s.term; streams.NodeOf(now.Leader) == s.Node && now.Term == s.term+1 {
		s.call.Term = now.Term
	}
	var err error
	step(s.finishing, func(ctx context.Context) { _, err = s.cluster.Call(ctx, s.Node, methodSucceed, s.call.Encode()) })
	if err == nil && s.call.Term != 0 {
		return
	}
	for i, st := range s.served {
		for _, c := range s.call.Streams[i].Consumers {
			for _, w := range c.Waiting {
				st.account.endPull(w.Reply)
			}
		}
	}
}

func (c *clustered) acceptStandBy(ctx context.Context, from streams.NodeID, body []byte) ([]byte, error) {
	call, err := suspension.ParseSuccession(body)
	if err != nil {
		return nil, err
	}
	l := &c.leadership
	l.with(func() {
		for _, st := range call.Streams {
			if a := l.accounts[st.Account]; a != nil && ctx.Err() == nil {
				c.dropStandBy(st.Name())
				l.standBys[st.Name()] = &standBy{listener: a.intake.Listen(st.Interest), leader: from, since: time.Now()}
			}
		}
	})
	c.mesh.RoundTrip(ctx, "", "")
	return nil, nil
}

func (c *clustered) acceptSucceed(_ context.Context, from streams.NodeID, body []byte) ([]byte, error) {
	call, err := suspension.ParseSuccession(body)
	if err != nil {
		return nil, err
	}
	c.leadership.with(func() {
		for _, st := range call.Streams {
			switch b := c.leadership.standBys[st.Name()]; {
			case b == nil || b.leader != from:
				err = errors.New("this node has not expected the stream")
			case call.Term == 0:
				c.dropStandBy(st.Name())
				if a := c.account(st.Account); a != nil && call.Aborted {
					b.listener.Serve(func(op *wire.Op) { a.lanes.refuse(noResponders(string(op.Subject), string(op.Reply))) })
				}
			default:
				b.term, b.state = call.Term, &st
				c.changes.add(st.Account, st.Interest.Name)
			}
		}
	})
	return nil, err
}

// endStandBy reports whether the node may begin to serve a stream that it leads. The caller holds the lock.
func (c *clustered) endStandBy(a *account, handle *streams.Stream) bool {
	l, name := &c.leadership, nameOf(handle)
	switch b := l.standBys[name]; {
	case b == nil:
		return !l.isYielding || handle.Replica().Group() <= streams.FileGroup
	case b.term == handle.Replica().Status().Term:
		delete(l.standBys, name)
		a.detached.Store(name.Stream, b.state)
		return true
	case b.term != 0:
		c.dropStandBy(name)
	}
	return false
}

// dropStandBy drops the held publishes without a response, because another leader may have got them too. The caller
// holds the lock.
func (c *clustered) dropStandBy(name catalog.Name) {
	if b := c.leadership.standBys[name]; b != nil {
		b.listener.Close()
		delete(c.leadership.standBys, name)
		c.changes.add(name.Account, name.Stream)
	}
}

// checkStandBys gives up on leaders that have failed before step 4.
func (c *clustered) checkStandBys() {
	c.leadership.with(func() {
		for name, b := range c.leadership.standBys {
			if time.Since(b.since) > standByTimeout || b.term == 0 && !c.wasHeard(b.leader, silenceTimeout) {
				c.dropStandBy(name)
			}
		}
	})
}

// yield hands all replicated streams to other nodes, and makes those hold back their calls.
func (c *clustered) yield(ctx context.Context) error {
	l := &c.leadership
	ctx, stop := context.WithTimeout(ctx, yieldTimeout)
	defer stop()
	l.with(func() { l.isYielding = true })
	if err := c.cluster.Yield(ctx); err != nil {
		return fmt.Errorf("%w; try again when /healthz succeeds on all servers", err)
	}
	limited, cancel := context.WithTimeout(ctx, standByTimeout) // a leadership may have been on its way here
	defer cancel()
	if !poll(limited, func() (isDone bool) {
		l.with(func() {
			isDone = len(l.standBys)+len(l.quiesced) == 0 && !slices.ContainsFunc(c.accountList(), func(a *account) bool {
				return slices.ContainsFunc(a.streamList(), (*stream).isReplicated)
			})
		})
		return isDone
	}) {
		return errors.New("no other server can lead the replicated streams; try again when one is online and does not drain")
	}
	c.cluster.Pause(ctx)
	return nil
}
