package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/nats-io/nats.go"
)

// report holds the clients' statistics for each step.
type report struct{ steps []stepReport }

type stepReport struct {
	title         string
	moved, stayed subscriberReport
	requests      requestReport
}

// subscriberReport holds one step's statistics for the subscribers that reconnected, or for those that did
// not.
type subscriberReport struct {
	subscribers    int
	received       int
	duplicates     int
	subscriberDown int // lost while the subscriber was reconnecting
	publisherDown  int // lost while the publisher was reconnecting
	lost           int // lost without explanation
	gap            time.Duration
}

// requestReport holds the request statistics of one step.
type requestReport struct {
	answered int
	cut      int // failed while the requester or a responder was reconnecting
	failed   int // failed without explanation
	slowest  time.Duration
	example  error
}

// report compares the sent messages with the received ones.
func (l *load) report() *report {
	r := &report{}
	titles := l.steps.list()
	r.steps = make([]stepReport, len(titles))
	for i, title := range titles {
		r.steps[i].title = title
	}
	for _, s := range l.subscribers {
		l.reportSubscriber(r, s)
	}
	l.reportRequests(r)
	return r
}

func (l *load) reportSubscriber(r *report, s *subscriber) {
	own := s.reconnects.all()
	reconnected := make([]bool, len(r.steps)) // indexed by step
	for _, m := range own {
		if step := l.steps.at(m.closed); step >= 0 {
			reconnected[step] = true
		}
	}
	part := func(step int) *subscriberReport {
		if reconnected[step] {
			return &r.steps[step].moved
		}
		return &r.steps[step].stayed
	}
	for step := range r.steps {
		part(step).subscribers++
	}
	s.received.mu.Lock()
	defer s.received.mu.Unlock()
	for step, gap := range s.received.gaps {
		p := part(step)
		p.gap = max(p.gap, gap)
	}
	for i, publisher := range l.publishers {
		cuts := publisher.reconnects.all()
		counts := s.received.counts[i]
		for number, sent := range publisher.all() {
			step := l.steps.at(sent)
			if step < 0 {
				continue
			}
			p := part(step)
			var count int
			if number < len(counts) {
				count = int(counts[number])
			}
			switch {
			case count > 0:
				p.received++
				p.duplicates += count - 1
			case l.during(own, sent, sent):
				p.subscriberDown++
			case l.during(cuts, sent, sent):
				p.publisherDown++
			default:
				p.lost++
			}
		}
	}
}

func (l *load) reportRequests(r *report) {
	responders := make([][]reconnect, len(l.responders))
	for i, c := range l.responders {
		responders[i] = c.reconnects.all()
	}
	for _, one := range l.requestLog.all() {
		step := l.steps.at(one.sent)
		if step < 0 {
			continue
		}
		a := &r.steps[step].requests
		a.slowest = max(a.slowest, one.took)
		if one.err == nil {
			a.answered++
			continue
		}
		// A responder's reconnect does not explain a no-responders error, because no responder got the
		// request.
		cut := l.during(l.requesters[one.requester].reconnects.all(), one.sent, one.sent.Add(one.took))
		for _, list := range responders {
			cut = cut || !errors.Is(one.err, nats.ErrNoResponders) && l.during(list, one.sent, one.sent)
		}
		if cut {
			a.cut++
		} else {
			a.failed++
			a.example = cmp.Or(a.example, one.err)
		}
	}
}

// write writes the table.
func (r *report) write(out io.Writer) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	row := func(cells ...any) {
		for _, cell := range cells {
			fmt.Fprint(w, cell, "\t")
		}
		fmt.Fprintln(w)
	}
	row("", "SUBSCRIBERS", "RECEIVED", "LOST", "WHILE SUB MOVED", "WHILE PUB MOVED", "TWICE", "LONGEST GAP")
	for _, s := range r.steps {
		title := s.title
		for _, part := range []struct {
			name string
			*subscriberReport
		}{{"moved", &s.moved}, {"stayed", &s.stayed}} {
			if part.subscribers > 0 {
				row(title, fmt.Sprintf("%d %s", part.subscribers, part.name), withCommas(part.received),
					withCommas(part.subscriberDown+part.publisherDown+part.lost), withCommas(part.subscriberDown), withCommas(part.publisherDown),
					part.duplicates, milliseconds(part.gap))
				title = ""
			}
		}
	}
	w.Flush()
	fmt.Fprintln(out)
	row("", "REQUESTS", "ANSWERED", "CUT OFF", "FAILED", "SLOWEST")
	for _, s := range r.steps {
		a := &s.requests
		row(s.title, withCommas(a.answered+a.cut+a.failed), withCommas(a.answered), a.cut, a.failed, milliseconds(a.slowest))
	}
	w.Flush()
	fmt.Fprintln(out)
}

// verdict returns an error that lists duplicates and unexplained losses, or nil if there are none.
func (r *report) verdict() error {
	var problems []string
	for _, s := range r.steps {
		for _, p := range []struct {
			count int
			what  string
		}{
			{s.moved.lost, "messages lost for no reason by subscribers that moved"},
			{s.stayed.lost, "messages lost for no reason by subscribers that stayed"},
			{s.moved.duplicates + s.stayed.duplicates, "messages received twice"},
			{s.requests.failed, fmt.Sprintf("requests failed that no closed connection explains (%v)", s.requests.example)},
		} {
			if p.count > 0 {
				problems = append(problems, fmt.Sprintf("%s: %d %s", s.title, p.count, p.what))
			}
		}
	}
	if len(problems) == 0 {
		return nil
	}
	return errors.New(strings.Join(problems, "\n             "))
}

// withCommas formats n with thousands separators.
func withCommas(n int) string {
	text := fmt.Sprint(n)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

func milliseconds(d time.Duration) string {
	return fmt.Sprintf("%.0f ms", float64(d)/float64(time.Millisecond))
}
