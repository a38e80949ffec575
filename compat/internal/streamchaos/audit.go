package streamchaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/chaos"
	"shoal/compat/internal/lab"
	"shoal/compat/internal/ledger"
)

const (
	// settleTime lets the followers learn of the last commit.
	settleTime = time.Second
	// readTimeout limits the time for one batch.
	readTimeout = 30 * time.Second
)

// replica is what one node has stored.
type replica struct {
	content []ledger.Stored
	err     error // why the content is incomplete
}

func (p replica) isBehind(q replica) bool {
	return q.err == nil && len(p.content) < len(q.content) && slices.Equal(p.content, q.content[:len(p.content)])
}

// audit reads every replica on its own and compares it with the ledger and with the others. A replica that reports an
// error may repair itself, which then counts as healing time. One that hides damage gets no second chance.
func (r *run) audit() error {
	members := r.Nodes
	if r.err == nil {
		members = r.members()
	} else if len(r.Nodes) > r.replicas {
		if known, err := r.askMembers(); err == nil {
			members = known
		}
	}
	healed := r.err == nil
	var replicas []replica
	for attempt, deadline := 1, time.Now().Add(r.Patience); sleep(r.ctx, time.Duration(attempt)*settleTime); attempt++ {
		if attempt > 1 {
			r.recordHealing(time.Now())
		}
		var err error
		if replicas, err = r.readAlone(members); err != nil {
			return err
		}
		if !slices.ContainsFunc(replicas, func(p replica) bool { return p.err != nil }) {
			break
		}
		if r.await("the replicas", r.checkReplicas); r.err != nil || time.Now().After(deadline) {
			r.outcome.Replicated = chaos.Never
			break
		}
	}
	r.outcome.Tally, r.outcome.Differ = judge(r.load.ledger, replicas, healed)
	// Delivery is at least once, so a second one is counted but allowed.
	if t := r.outcome.Tally; t.Violations() > t[ledger.Forgotten] || r.outcome.Differ > 0 {
		return errors.New("the replicas do not all hold what was promised")
	}
	return r.ctx.Err()
}

// judge returns the counters of the worst readable replica, and the number of replicas without the most common content.
// In a cluster that has not healed, a replica that is only behind another has lost nothing.
func judge(l *ledger.Ledger, replicas []replica, healed bool) (worst ledger.Tally, differ int) {
	worst, differ = l.Tally(), len(replicas)
	for _, p := range replicas {
		others := 0
		for _, q := range replicas {
			if q.err != nil || !slices.Equal(p.content, q.content) {
				others++
			}
		}
		differ = min(differ, others)
		if p.err != nil || !healed && slices.ContainsFunc(replicas, p.isBehind) {
			continue
		}
		own := l.Clone()
		if own.Compare(p.content); healed {
			own.CompareHandled(p.content)
		}
		for i, n := range own.Tally() {
			worst[i] = max(worst[i], n)
		}
	}
	return worst, differ
}

// readAlone cuts all links while it reads, so that no node can answer for another.
func (r *run) readAlone(members []*lab.Node) ([]replica, error) {
	r.note("cut all links and read the replicas")
	if err := r.Drop(func(_, _ *lab.Node) bool { return true }); err != nil {
		return nil, err
	}
	replicas := make([]replica, len(members))
	var readers sync.WaitGroup
	for i, n := range members {
		readers.Go(func() { replicas[i] = r.load.read(r.ctx, n) })
	}
	readers.Wait()
	for i, p := range replicas {
		tally, _ := judge(r.load.ledger, replicas[i:i+1], false)
		r.note("%s has %d messages, counters %v, error %v", members[i].Name, len(p.content), tally, p.err)
	}
	return replicas, r.Drop(apart())
}

// read reads a node's replica with direct gets.
func (l *load) read(ctx context.Context, n *lab.Node) (p replica) {
	for more := true; more; {
		more, p.err = l.readBatch(ctx, l.conns[n], &p)
	}
	return p
}

// readBatch appends the next messages to p. It repeats a request without a response, because the node may have sent it
// to a peer. All repetitions share an inbox, so that a slow response still counts.
func (l *load) readBatch(ctx context.Context, nc *nats.Conn, p *replica) (more bool, _ error) {
	sub, err := nc.SubscribeSync(nats.NewInbox())
	if err != nil {
		return false, err
	}
	defer sub.Unsubscribe()
	last := 0
	if len(p.content) > 0 {
		last = p.content[len(p.content)-1].Seq
	}
	request := fmt.Appendf(nil, `{"seq":%d,"batch":100000,"max_bytes":%d,"next_by_subj":">"}`, last+1, 4<<20)
	ask := func() error { return nc.PublishRequest("$JS.API.DIRECT.GET."+stream, sub.Subject, request) }
	err = ask()
	for deadline := time.Now().Add(readTimeout); err == nil && ctx.Err() == nil && time.Now().Before(deadline); {
		var m *nats.Msg
		switch m, err = sub.NextMsg(retryTimeout); {
		case errors.Is(err, nats.ErrNoResponders): // a node may wait for an election before it answers alone
			sleep(ctx, pollInterval)
			fallthrough
		case errors.Is(err, nats.ErrTimeout):
			err = ask()
		case err != nil:
		case m.Header.Get("Status") == "204":
			return true, nil
		case m.Header.Get("Status") == "404":
			return false, nil
		default:
			seq, err := strconv.Atoi(m.Header.Get(nats.JSSequence))
			if err != nil {
				return false, fmt.Errorf("direct get: %v", m.Header)
			}
			if seq > last {
				p.content, last = append(p.content, ledger.Stored{ID: l.identify(m.Data), Seq: seq}), seq
			}
		}
	}
	return false, cmp.Or(err, nats.ErrTimeout)
}
