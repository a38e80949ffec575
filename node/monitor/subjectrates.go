package monitor

import (
	"cmp"
	"slices"
	"time"

	"shoal/node"
)

const (
	// maxSubjects limits the number of reported subjects.
	maxSubjects = 20
	// maxSampledSubscriptions limits the work per sample, because a node may have millions of subscriptions.
	maxSampledSubscriptions = 100_000
	// subjectWatchPeriod is how long subjects are sampled after the last request for them.
	subjectWatchPeriod = time.Minute
)

// SubjectRate is the rate at which a server delivers messages to its clients' subscriptions to one subject.
type SubjectRate struct {
	Account string  `json:"account" state:"1"`
	Subject string  `json:"subject" state:"2"`
	Msgs    float64 `json:"msgs" state:"3"` // per second
	Subs    int     `json:"subs" state:"4"`
}

// subjectRates derives rates from the message counters of subscriptions. These counters exist anyway, so
// publishing gets no slower. It is guarded by history.mu.
type subjectRates struct {
	requested time.Time // time of the last request
	last      time.Time // time of the previous sample, or zero
	counts    map[subjectKey]uint64
	top       []SubjectRate
}

type subjectKey struct {
	account string
	subject string
}

// record updates the rates if they were requested recently.
func (s *subjectRates) record(n *node.Node, now time.Time) {
	if now.Sub(s.requested) > subjectWatchPeriod {
		*s = subjectRates{requested: s.requested}
		return
	}
	got, subs := make(map[subjectKey]uint64), make(map[subjectKey]int)
	for sub := range n.Broker().SampleSubscriptions(maxSampledSubscriptions) {
		key := subjectKey{sub.Account, sub.Subject}
		got[key] += uint64(sub.Msgs)
		subs[key]++
	}
	if !s.last.IsZero() {
		s.top = nil // a response may still use the old slice
		for key, v := range got {
			before, known := s.counts[key]
			if !known || v <= before { // the sum falls when subscriptions end
				continue
			}
			s.top = append(s.top, SubjectRate{
				Account: key.account, Subject: key.subject, Msgs: perSecond(v, before, now.Sub(s.last)), Subs: subs[key],
			})
		}
		slices.SortFunc(s.top, func(a, b SubjectRate) int {
			return cmp.Or(cmp.Compare(b.Msgs, a.Msgs), cmp.Compare(a.Account, b.Account), cmp.Compare(a.Subject, b.Subject))
		})
		s.top = slices.Clone(s.top[:min(len(s.top), maxSubjects)])
	}
	s.last, s.counts = now, got
}

// watchSubjects returns the busiest subjects, and starts or extends their sampling.
func (h *history) watchSubjects(now time.Time) []SubjectRate {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.subjects.requested = now
	return h.subjects.top
}
