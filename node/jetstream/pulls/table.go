package pulls

import (
	"cmp"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"shoal/streams"
)

const (
	// maxPullsPerConsumer is the default of max_waiting. Older requests have most likely ended.
	maxPullsPerConsumer = 512
	maxPullBytes        = 32 << 20
	pullOverhead        = 128
	maxPullAge          = time.Hour // applies to a request that never expires
)

// Table holds the requests of one account. It is safe for concurrent use.
type Table struct {
	mu       sync.Mutex // guards the rest
	byHolder map[Holder]*heldPulls
	bytes    int
}

// Holder is a stream and the process that has led it.
type Holder struct {
	Stream string
	Node   streams.NodeID
	Server string
}

type heldPulls struct {
	bySubject map[string][]pull
	deposed   time.Time // when this node noticed that the holder no longer leads
}

type pull struct {
	reply   string
	expires time.Time
}

// Add remembers a request, unless it does not wait.
func (p *Table) Add(holder Holder, subject, reply, body []byte) {
	var options struct {
		Expires time.Duration `json:"expires"`
		NoWait  bool          `json:"no_wait"`
	}
	_ = json.Unmarshal(body, &options) // other bodies have no options
	if !options.NoWait {
		p.remember(holder, string(subject), pull{string(reply), time.Now().Add(min(cmp.Or(options.Expires, maxPullAge), maxPullAge))})
	}
}

func (p *Table) remember(holder Holder, subject string, next pull) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.bytes >= maxPullBytes {
		return
	}
	if p.byHolder == nil {
		p.byHolder = make(map[Holder]*heldPulls)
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
func (p *Table) drop(holder Holder, ended func(pull) bool) {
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

// Condition is what a node knows about a holder.
type Condition struct {
	Heard     time.Time // its last sign of life; zero without a link
	IsDeposed bool      // another node leads the stream
	IsSuspect bool      // it has probably failed
}

// Check ends the requests that wait at a failed leader. With sweep, it also forgets the requests that have expired.
func (p *Table) Check(observe func(Holder) Condition, end func(reply string), sweep bool) {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	for holder, held := range p.byHolder {
		c := observe(holder)
		switch isLinked := !c.Heard.IsZero(); {
		case isLinked && !c.IsDeposed:
			if held.deposed = (time.Time{}); sweep {
				p.drop(holder, func(r pull) bool { return r.expires.Before(now) })
			}
		case isLinked && held.deposed.IsZero():
			held.deposed = now
		case isLinked && c.Heard.After(held.deposed): // the former leader runs, and ends them itself
			p.drop(holder, func(pull) bool { return true })
		case c.IsSuspect:
			p.drop(holder, func(r pull) bool {
				if r.expires.After(now) {
					end(r.reply)
				}
				return true
			})
		}
	}
}
