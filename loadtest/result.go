package loadtest

import (
	"fmt"
	"strings"
	"time"
)

// Result holds the measurements of a run. Its JSON names and units are stable.
type Result struct {
	Mode        Mode     `json:"mode"`
	Servers     []string `json:"servers"`
	Publishers  int      `json:"publishers"`
	Subscribers int      `json:"subscribers"`
	Size        int      `json:"size"`
	Subjects    int      `json:"subjects"`
	// Rate is the configured rate in messages per second, or 0 for full speed.
	Rate int `json:"rate"`
	// InFlight is the limit of outstanding messages per publisher, or 0 in a paced run.
	InFlight int `json:"in_flight"`
	// Seconds is how long the measurement took, without the warm-up.
	Seconds float64 `json:"seconds"`
	// Interrupted means that the run was stopped early.
	Interrupted bool `json:"interrupted"`

	// Published counts the sent messages or requests. Delivered counts the received messages or replies. A
	// message to three subscribers counts as three deliveries.
	Published Throughput `json:"published"`
	Delivered Throughput `json:"delivered"`
	Latency   Latency    `json:"latency_ns"`
	// Histogram is the latency distribution at display resolution.
	Histogram []Bar  `json:"histogram"`
	Checks    Checks `json:"checks"`
	Load      Load   `json:"load"`
	Limit     Limit  `json:"limit"`
	// Error is the error of the run, if any. The caller of Run fills it in.
	Error string `json:"error,omitempty"`
}

// Throughput holds a message count and its rates.
type Throughput struct {
	Messages  uint64  `json:"messages"`
	PerSecond float64 `json:"per_second"`
	// MBPerSecond counts payloads only, in units of 1000000 bytes.
	MBPerSecond float64 `json:"mb_per_second"`
	// PerClient summarizes the messages per second of the individual clients.
	PerClient Spread `json:"per_client"`
}

// Spread summarizes a value across clients.
type Spread struct {
	Min float64 `json:"min"`
	Avg float64 `json:"avg"`
	Max float64 `json:"max"`
}

// Latency summarizes the time, in nanoseconds, from sending a message to receiving it or its reply. A paced
// run measures from the scheduled send time.
type Latency struct {
	Count int64   `json:"count"`
	Min   int64   `json:"min"`
	Mean  float64 `json:"mean"`
	P50   int64   `json:"p50"`
	P90   int64   `json:"p90"`
	P99   int64   `json:"p99"`
	P999  int64   `json:"p99_9"`
	Max   int64   `json:"max"`
}

// Bar counts the messages with a latency of at least From and less than To, in nanoseconds.
type Bar struct {
	From  int64 `json:"from"`
	To    int64 `json:"to"`
	Count int64 `json:"count"`
}

// Checks counts delivery faults, including those during the warm-up.
type Checks struct {
	Lost       uint64 `json:"lost"`
	Duplicated uint64 `json:"duplicated"`
	// Reordered counts messages that arrived after a later message from the same publisher. It is always 0
	// for replies, which are unordered.
	Reordered uint64 `json:"reordered"`
	// Foreign counts messages from other programs on the same subjects. They are not faults.
	Foreign uint64 `json:"foreign"`
}

// err returns an error if messages were lost, duplicated or reordered.
func (c Checks) err() error {
	var parts []string
	for _, p := range []struct {
		n    uint64
		what string
	}{{c.Lost, "missing"}, {c.Duplicated, "delivered more than once"}, {c.Reordered, "out of order"}} {
		if p.n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", p.n, p.what))
		}
	}
	if len(parts) == 0 {
		return nil
	}
	return fmt.Errorf("the server does not deliver reliably: %s", strings.Join(parts, ", "))
}

// result computes the result. All goroutines must have returned.
func (r *run) result(begin, end sample, interrupted bool) *Result {
	cfg := &r.config
	res := &Result{
		Mode: cfg.Mode, Publishers: cfg.Pubs, Subscribers: cfg.Subs, Size: cfg.Size, Subjects: max(cfg.Subjects, 1),
		Rate: cfg.Rate, Interrupted: interrupted, Histogram: []Bar{},
	}
	if cfg.Rate == 0 {
		res.InFlight = cfg.window()
	}
	for _, target := range cfg.Targets {
		res.Servers = append(res.Servers, target.URL)
	}
	from := r.from.Load()

	var sent, got, answered tally
	for _, p := range r.pubs {
		sent.add(p.measured(), p.ended-from)
	}
	for _, c := range r.receivers {
		got.add(c.measured, c.last-from)
		res.Checks.Foreign += c.foreign
	}
	for _, c := range r.responders {
		answered.add(c.answered, c.last-from)
	}
	res.Published = sent.throughput(cfg.Size)
	res.Delivered = got.throughput(cfg.Size)
	if cfg.Mode == Request && cfg.Subs > 0 {
		// Published already covers the requesters, so show how the responders shared the load.
		res.Delivered.PerClient = answered.spread()
	}
	res.Seconds = time.Duration(max(sent.longest, got.longest)).Seconds()

	for _, tr := range r.trackers {
		duplicated, reordered := tr.faults()
		res.Checks.Duplicated += duplicated
		if cfg.Mode != Request {
			res.Checks.Reordered += reordered
		}
	}
	if len(r.trackers) > 0 {
		res.Checks.Lost = r.outstanding()
	}
	res.Latency, res.Histogram = summary(r.latencies.merged())
	res.Load = r.load(begin, end)
	res.Limit = res.findLimit()
	return res
}

// tally accumulates the statistics of clients with the same role.
type tally struct {
	messages uint64
	longest  int64
	rates    []float64
}

func (t *tally) add(messages uint64, took int64) {
	t.messages += messages
	t.longest = max(t.longest, took)
	t.rates = append(t.rates, perSecond(messages, took))
}

func (t *tally) spread() Spread {
	if len(t.rates) == 0 {
		return Spread{}
	}
	s := Spread{Min: t.rates[0], Max: t.rates[0]}
	for _, rate := range t.rates {
		s.Min, s.Max = min(s.Min, rate), max(s.Max, rate)
		s.Avg += rate / float64(len(t.rates))
	}
	return s
}

func (t *tally) throughput(size int) Throughput {
	rate := perSecond(t.messages, t.longest)
	return Throughput{Messages: t.messages, PerSecond: rate, MBPerSecond: rate * float64(size) / 1e6, PerClient: t.spread()}
}

func perSecond(messages uint64, took int64) float64 {
	if messages == 0 || took <= 0 {
		return 0
	}
	return float64(messages) / time.Duration(took).Seconds()
}
