package balance

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"shoal/node/clients"
)

const (
	// arrivalTime is how long a moved client may take to reconnect before it counts as missing.
	arrivalTime = 5 * time.Second
	// maxUnderWay is the number of overdue clients at which a server waits. It is also the size of the first round.
	maxUnderWay = 5
	// webRetries is the number of further refusals for nats.js over WebSocket. With each INFO, it adds its current
	// server to its list once more.
	webRetries = 4
	// moveGap spreads the logins of a round.
	moveGap = time.Millisecond
	// firstPoll is the first pause between the questions for arrivals. Each further one is half as long again.
	firstPoll = 10 * time.Millisecond
)

// move is one client on its way.
type move struct {
	id       uint64
	traits   clients.Traits
	key      key
	urls     []string // of the target
	began    time.Time
	canceled atomic.Bool
}

// notice tells a server which clients are on their way. It replaces the sender's last notice.
type notice struct {
	From    string `json:"from"`
	Awaited []key  `json:"awaited,omitempty"`
	// Refuse lists the connections to turn away, once for each entry. A library tries the addresses that it was
	// started with, whatever INFO says. Only a refusal leads it on to the target.
	Refuse []key `json:"refuse,omitempty"`
	// First is set before the moves of a round begin. Later notices can only withdraw refusals.
	First bool `json:"first,omitempty"`
}

func (b *Balancer) answerNotice(_ context.Context, _ string, body json.RawMessage) (any, error) {
	var n notice
	if err := json.Unmarshal(body, &n); err != nil {
		return nil, err
	}
	return b.gate.update(&n, time.Now()), nil
}

// carryOut announces the moves of a round and makes them. It returns when the clients have arrived, or when the
// round is nearly over.
func (b *Balancer) carryOut(ctx context.Context, moves []*move, now time.Time) error {
	if err := b.exchange(ctx, moves, now); err != nil {
		_ = b.exchange(ctx, nil, now) // withdraws the notice, which otherwise expires
		return err
	}
	b.underWay = append(b.underWay, moves...)
	var wg sync.WaitGroup
	defer wg.Wait()
	for i, m := range moves {
		wg.Go(func() {
			due := sleep(ctx, time.Duration(i)*moveGap)
			b.movesMu.RLock()
			defer b.movesMu.RUnlock()
			if !due || b.node.Claimed() {
				m.canceled.Store(true)
			} else if !b.node.Clients().Move(ctx, m.id, m.urls) {
				m.canceled.Store(true)
				b.memory.spare(m.id, now, false)
			}
		})
	}
	for d := firstPoll; d < roundInterval/3 && len(b.underWay) > 0 && sleep(ctx, d); d += d / 2 {
		b.follow(ctx, now)
	}
	return nil
}

// AwaitMoves waits until the clients that are being moved are disconnected, which takes about 50 ms at most. After
// [node.Node.ClaimUpgrade] no further move begins, so no client is handed over in the middle of one.
func (b *Balancer) AwaitMoves() {
	b.movesMu.Lock()
	defer b.movesMu.Unlock()
}

// follow records what has become of the clients that are on their way.
func (b *Balancer) follow(ctx context.Context, now time.Time) {
	before := len(b.underWay)
	if before == 0 {
		return
	}
	// Clients with the same traits cannot be told apart, so canceled moves go before arrivals are matched.
	b.underWay = slices.DeleteFunc(b.underWay, func(m *move) bool { return m.canceled.Load() })
	err := b.exchange(ctx, nil, now)
	b.underWay = slices.DeleteFunc(b.underWay, func(m *move) bool {
		overdue := now.Sub(m.began) > arrivalTime
		if overdue && err == nil { // a server that did not respond may have the client
			b.log.Warn("A client that was moved for balance has not reconnected", "ip", m.traits.IP, "name", m.traits.Name, "lang", m.traits.Lang)
			b.record(m, Counts{Missing: 1})
		}
		return overdue
	})
	if len(b.underWay) < before {
		_ = b.exchange(ctx, nil, now) // withdraws refusals, which otherwise expire
	}
}

// exchange sends all servers a notice of the moves under way and of the planned ones. It records the arrivals
// that they report.
func (b *Balancer) exchange(ctx context.Context, planned []*move, now time.Time) error {
	var awaited, refuseHere, refuseElsewhere []key
	for _, m := range slices.Concat(b.underWay, planned) {
		awaited = append(awaited, m.key)
		switch {
		case !m.began.Equal(now): // from an earlier round
		case isJavaScript(m.traits):
			address := addressKey(m.traits.IP, m.traits.WebSocket)
			refuseHere, refuseElsewhere = append(refuseHere, address), append(refuseElsewhere, address)
			if m.traits.WebSocket {
				refuseHere = append(refuseHere, slices.Repeat([]key{address}, webRetries)...)
			}
		case m.traits.Lang == "go": // known to try the next server at once
			refuseElsewhere = append(refuseElsewhere, m.key)
		}
	}
	mean := b.servers.included().loads().mean()
	arrived, results := make([][]key, len(b.servers)), make([]Counts, len(b.servers))
	err := b.servers.each(func(i int, s *server) error {
		n := notice{From: b.node.ID(), Awaited: awaited, First: len(planned) > 0}
		switch {
		case s.Excluded == tooOld:
			return nil
		case s.id == n.From:
			results[i].Returned, n.Refuse = 1, refuseHere
		case s.Excluded != "":
			results[i].Strayed = 1
		case s.load().lack(mean) == 0:
			results[i].Strayed, n.Refuse = 1, refuseElsewhere
		default:
			results[i].Arrived = 1
		}
		return b.node.Ask(ctx, s.id, noticeRequest, n, &arrived[i])
	})
	for i, keys := range arrived {
		for _, k := range keys {
			b.complete(k, results[i])
		}
	}
	return err
}

// complete ends the latest move of a client with the key k. An older one is more likely to be missing.
func (b *Balancer) complete(k key, result Counts) {
	for i, m := range slices.Backward(b.underWay) {
		if m.key == k && !m.canceled.Load() {
			b.record(m, result)
			b.underWay = slices.Delete(b.underWay, i, i+1)
			return
		}
	}
}

func (b *Balancer) record(m *move, result Counts) {
	b.memory.record(m.key, result)
	b.results.add(result)
}

// sleep waits for d. It reports false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
