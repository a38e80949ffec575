package auth

import (
	"slices"
	"sync"
	"time"
)

// Limits on the reply subjects tracked per client. More unanswered requests than this are rarely intended.
// nats-server keeps all of them until they expire, so a client that never responds can fill its memory.
const (
	maxResponseBytes = 16 << 20
	// responseOverhead is the approximate size of an entry without its subject.
	responseOverhead = 128
)

// Responses tracks the reply subjects of the requests that a client has received. The client may publish to
// them for a limited time. It is safe for concurrent use.
type Responses struct {
	rule ResponseRule

	// mu guards the fields below.
	mu   sync.Mutex
	open map[string]*response
	// order holds the entries in order of arrival, which is also the order of expiry. Some are no longer
	// open.
	order []*response
	bytes int // total size of the entries in order
	// changed has the subjects for the next call of Changes. It is nil before the first call.
	changed map[string]struct{}
}

// response is a reply subject with the number of responses that are still allowed.
type response struct {
	subject string
	left    int
	expires time.Time
}

// NewResponses returns the responses of one client under a rule from [Rules.Responses].
func NewResponses(rule ResponseRule) *Responses {
	return &Responses{rule: rule, open: make(map[string]*response)}
}

// Track allows responses to the reply subject of a delivered request. A second request with the same reply
// subject adds to the allowance.
func (r *Responses) Track(reply string, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := &response{subject: reply, left: r.rule.Max, expires: now.Add(r.rule.Expires)}
	if old := r.open[reply]; old != nil && r.rule.Max > 0 && !r.expired(old, now) {
		p.left = min(p.left+old.left, maxResponseBytes)
	}
	r.add(p, now)
}

func (r *Responses) add(p *response, now time.Time) {
	r.open[p.subject] = p
	r.markChanged(p.subject)
	r.order = append(r.order, p)
	r.bytes += p.size()
	r.prune(now)
}

// Use consumes one response to subject and reports whether it is allowed.
func (r *Responses) Use(subject string, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.open[subject]
	if p == nil {
		return false
	}
	if r.expired(p, now) {
		r.close(subject)
		return false
	}
	if r.rule.Max > 0 {
		r.markChanged(subject)
		if p.left--; p.left == 0 {
			r.close(subject)
		}
	}
	return true
}

// prune removes the oldest entries while they are closed, expired or over the size limit.
func (r *Responses) prune(now time.Time) {
	for len(r.order) > 0 {
		p := r.order[0]
		if r.open[p.subject] == p && !r.expired(p, now) && r.bytes <= maxResponseBytes {
			break
		}
		if r.open[p.subject] == p {
			r.close(p.subject)
		}
		r.order[0] = nil
		r.order = r.order[1:]
		r.bytes -= p.size()
	}
	// Compact the list, so that one long-lived entry does not retain thousands of closed entries behind it.
	if len(r.order) < 2*len(r.open)+64 {
		return
	}
	kept := make([]*response, 0, len(r.open))
	r.bytes = 0
	for _, p := range r.order {
		if r.open[p.subject] == p {
			kept = append(kept, p)
			r.bytes += p.size()
		}
	}
	r.order = kept
}

func (r *Responses) expired(p *response, now time.Time) bool {
	return r.rule.Expires > 0 && now.After(p.expires)
}

func (p *response) size() int { return len(p.subject) + responseOverhead }

func (r *Responses) close(subject string) {
	delete(r.open, subject)
	r.markChanged(subject)
}

func (r *Responses) markChanged(subject string) {
	if r.changed != nil {
		r.changed[subject] = struct{}{}
	}
}

// Changes calls f for each open reply subject that is new or was used since the last call, the oldest first, and
// returns those that have ended. At the first call all are new. f must not use r. [Responses.StopTracking] must follow.
func (r *Responses) Changes(f func(reply string, left int, expires time.Time)) (ended []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	list := r.order
	if r.changed != nil {
		list = nil
		for subject := range r.changed {
			if p := r.open[subject]; p != nil {
				list = append(list, p)
			} else {
				ended = append(ended, subject)
			}
		}
		slices.SortFunc(list, func(a, b *response) int { return a.expires.Compare(b.expires) })
	}
	for _, p := range list {
		if r.open[p.subject] == p {
			f(p.subject, p.left, p.expires)
		}
	}
	r.changed = make(map[string]struct{})
	return ended
}

// StopTracking makes the next call of Changes a first one.
func (r *Responses) StopTracking() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.changed = nil
}

// End closes the reply subjects that [Responses.Changes] has returned.
func (r *Responses) End(replies []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, subject := range replies {
		r.close(subject)
	}
}

// Restore opens a reply subject that [Responses.Changes] has reported. If the old rule had no maximum, that of r applies.
func (r *Responses) Restore(reply string, left int, expires, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if left <= 0 {
		left = r.rule.Max
	}
	r.add(&response{reply, left, expires}, now)
}
