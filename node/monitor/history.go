package monitor

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"shoal/node"
)

// The monitor keeps recent traffic rates, so that a dashboard has a chart as soon as it opens.
const (
	historyInterval = 5 * time.Second
	maxSamples      = int(10 * time.Minute / historyInterval)
)

// Sample holds the traffic rates of all clients, per second, for the interval that ends at Time.
type Sample struct {
	Time     int64   `json:"t" state:"1"` // in Unix milliseconds
	InMsgs   float64 `json:"in_msgs" state:"2"`
	OutMsgs  float64 `json:"out_msgs" state:"3"`
	InBytes  float64 `json:"in_bytes" state:"4"`
	OutBytes float64 `json:"out_bytes" state:"5"`
	// Connections is the number of clients at Time.
	Connections uint64 `json:"connections" state:"6"`
}

// rate is the traffic of a connection, per second.
type rate struct {
	Msgs  float64 `state:"1"`
	Bytes float64 `state:"2"`
}

// history records the recent traffic of a node.
type history struct {
	mu      sync.Mutex // guards the fields below
	samples []Sample   // oldest first
	routes  map[uint64]rate

	// The counters at the time of the last sample.
	last     time.Time
	clients  node.Stats
	byRoute  map[uint64]node.RouteInfo
	subjects subjectRates
}

// StartSampling records the traffic rates of the node in the background. The returned function stops sampling and
// waits for the goroutine to end.
func (m *Monitor) StartSampling() (stop func()) {
	n := m.source.Node()
	m.history.record(n, time.Now())
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		tick := time.NewTicker(historyInterval)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case now := <-tick.C:
				m.history.record(n, now)
				m.streamRates.forget(now)
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// record takes a sample, unless a later one exists.
func (h *history) record(n *node.Node, now time.Time) {
	clients := n.Stats()
	byRoute := make(map[uint64]node.RouteInfo)
	for _, r := range n.Routes() {
		byRoute[r.ID] = r
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if !now.After(h.last) {
		return
	}
	passed := now.Sub(h.last)
	per := func(now, before uint64) float64 { return perSecond(now, before, passed) }
	if !h.last.IsZero() {
		if len(h.samples) == maxSamples {
			h.samples = append(h.samples[:0], h.samples[1:]...)
		}
		h.samples = append(h.samples, Sample{
			Time:     now.UnixMilli(),
			InMsgs:   per(clients.InMsgs, h.clients.InMsgs),
			OutMsgs:  per(clients.OutMsgs, h.clients.OutMsgs),
			InBytes:  per(clients.InBytes, h.clients.InBytes),
			OutBytes: per(clients.OutBytes, h.clients.OutBytes),

			Connections: clients.Connections,
		})
		h.routes = make(map[uint64]rate, len(byRoute))
		for id, t := range byRoute {
			before := h.byRoute[id]
			h.routes[id] = rate{
				Msgs:  per(t.InMsgs+t.OutMsgs, before.InMsgs+before.OutMsgs),
				Bytes: per(t.InBytes+t.OutBytes, before.InBytes+before.OutBytes),
			}
		}
	}
	h.last, h.clients, h.byRoute = now, clients, byRoute
	h.subjects.record(n, now)
}

// perSecond returns the growth rate of a counter, rounded to a tenth.
func perSecond(now, before uint64, passed time.Duration) float64 {
	if now < before {
		return 0
	}
	return math.Round(10*float64(now-before)/passed.Seconds()) / 10
}

// get returns all samples, or only the latest.
func (h *history) get(all bool) []Sample {
	h.mu.Lock()
	defer h.mu.Unlock()
	from := 0
	if !all {
		from = max(0, len(h.samples)-1)
	}
	return append([]Sample(nil), h.samples[from:]...)
}

// routeRate returns the latest traffic rate of a route.
func (h *history) routeRate(id uint64) rate {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.routes[id]
}

func (h *history) save() Memory {
	h.mu.Lock()
	defer h.mu.Unlock()
	return Memory{Samples: slices.Clone(h.samples), Routes: h.routes, Subjects: h.subjects.top, Watched: h.subjects.requested}
}

func (h *history) restore(m Memory) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.samples, h.routes = m.Samples[max(0, len(m.Samples)-maxSamples):], m.Routes
	h.subjects = subjectRates{requested: m.Watched, top: m.Subjects}
}
