package jetstream

import (
	"cmp"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"shoal/node/jetstream/consumer"
	"shoal/node/pubsub"
	"shoal/streams"
)

const (
	// maxPullsPerConsumer is the default of max_waiting. Older requests have most likely ended.
	maxPullsPerConsumer = 512
	maxPullBytes        = 32 << 20
	pullOverhead        = 128
	maxPullAge          = time.Hour // applies to a request that never expires
)

// pulls remembers the pull requests that an account has forwarded. If their leader fails, this node ends them.
// Otherwise their clients would wait until they miss two heartbeats.
type pulls struct {
	mu       sync.Mutex // guards the rest
	byHolder map[pullHolder]*heldPulls
	bytes    int
}

// pullHolder is a stream and the process that has led it.
type pullHolder struct {
	stream string
	node   streams.NodeID
	server string
}

type heldPulls struct {
	bySubject map[string][]pull
	deposed   time.Time // when this node noticed that the holder no longer leads
}

type pull struct {
	reply   string
	expires time.Time
}

// endPull makes a client repeat its pull request.
func (a *account) endPull(reply string) {
	a.lanes.refuse(pubsub.Message{Subject: reply, Header: statusHeader(string(consumer.LeaderChange))})
}

func (p *pulls) add(holder pullHolder, messages []message) {
	for _, m := range messages {
		if m.kind != kindPull {
			continue
		}
		var body struct {
			Expires time.Duration `json:"expires"`
			NoWait  bool          `json:"no_wait"`
		}
		_ = json.Unmarshal(m.payload[m.headerLen:], &body) // other bodies have no options
		if !body.NoWait {
			p.remember(holder, string(m.subject), pull{string(m.reply), time.Now().Add(min(cmp.Or(body.Expires, maxPullAge), maxPullAge))})
		}
	}
}

func (p *pulls) remember(holder pullHolder, subject string, next pull) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.bytes >= maxPullBytes {
		return
	}
	if p.byHolder == nil {
		p.byHolder = make(map[pullHolder]*heldPulls)
	}
	if p.byHolder[holder] == nil {
		p.byHolder[holder] = &heldPulls{bySubject: make(map[string][]pull)}
	}
	held := p.byHolder[holder]
	list := held.bySubject[subject]
	if i := slices.IndexFunc(list, func(old pull) bool { return old.reply == next.reply }); i >= 0 {
		list[i] = next
		return
	}
	if len(list) == maxPullsPerConsumer {
		p.bytes, list = p.bytes-list[0].size(subject), list[1:]
	}
	held.bySubject[subject], p.bytes = append(list, next), p.bytes+next.size(subject)
}

func (r pull) size(subject string) int { return pullOverhead + len(subject) + len(r.reply) }

// drop forgets the requests for which ended reports true. The caller holds mu.
func (p *pulls) drop(holder pullHolder, ended func(pull) bool) {
	bySubject := p.byHolder[holder].bySubject
	for subject, list := range bySubject {
		list = slices.DeleteFunc(list, func(r pull) bool {
			if !ended(r) {
				return false
			}
			p.bytes -= r.size(subject)
			return true
		})
		if bySubject[subject] = list; len(list) == 0 {
			delete(bySubject, subject)
		}
	}
	if len(bySubject) == 0 {
		delete(p.byHolder, holder)
	}
}

// checkPulls ends the requests that wait at a failed leader. heard has the last sign of life of each linked server.
// With sweep, it also forgets the requests that have expired.
func (c *clustered) checkPulls(a *account, heard map[string]time.Time, sweep bool) {
	p, now := &a.pulls, time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	for holder, held := range p.byHolder {
		at, isLinked := heard[holder.server]
		switch leader := c.cluster.Leader(a.name, holder.stream); {
		case isLinked && (leader == holder.node || leader == 0):
			if held.deposed = (time.Time{}); sweep {
				p.drop(holder, func(r pull) bool { return r.expires.Before(now) })
			}
		case isLinked && held.deposed.IsZero():
			held.deposed = now
		case isLinked && at.After(held.deposed): // the former leader runs, and ends them itself
			p.drop(holder, func(pull) bool { return true })
		case now.Sub(at) > suspectTimeout:
			p.drop(holder, func(r pull) bool {
				if r.expires.After(now) {
					a.endPull(r.reply)
				}
				return true
			})
		}
	}
}
