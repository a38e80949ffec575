package monitor

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"shoal/node/jetstream"
)

const (
	// streamsRequest is the name of the request for a streamView. Its body is the text that names must contain.
	streamsRequest = "streams"
	// streamsTimeout limits the wait for the views of all servers.
	streamsTimeout = 4 * time.Second
	// maxRows limits the streams, and the consumers, in a view.
	maxRows = 100
	// Rates cover between one and two ratePeriods.
	ratePeriod = 5 * time.Second
	// maxNormalAge is the age of its oldest message up to which a consumer counts as up to date.
	maxNormalAge = 5 * time.Second
)

// States of a consumer.
const (
	stateFallingBehind = "falling behind"
	stateStalled       = "stalled"
	stateBehind        = "behind"
	stateCatchingUp    = "catching up"
	statePaused        = "paused"
	stateUpToDate      = "up to date"
)

// statesByUrgency is the order in which consumers are listed.
var statesByUrgency = []string{stateFallingBehind, stateStalled, stateBehind, stateCatchingUp, statePaused, stateUpToDate}

// streamView is one server's part of the dashboard's page of streams.
type streamView struct {
	Server    string         `json:"server"`
	Problems  []string       `json:"problems,omitempty"`
	Totals    *streamTotals  `json:"totals,omitempty"` // nil if the server serves no streams
	Streams   []*streamRow   `json:"streams,omitempty"`
	Consumers []*consumerRow `json:"consumers,omitempty"`

	Replication *replicationView `json:"replication,omitempty"` // nil outside a cluster
}

type streamTotals struct {
	Streams    int     `json:"streams"`
	Consumers  int     `json:"consumers"`
	Messages   uint64  `json:"messages"`
	Storage    uint64  `json:"storage"`
	MaxStorage int64   `json:"max_storage"`
	Memory     uint64  `json:"memory"`
	MaxMemory  int64   `json:"max_memory"`
	HasRates   bool    `json:"has_rates"` // false for the first sample
	Stored     float64 `json:"stored"`    // messages per second
	Processed  float64 `json:"processed"`
	SyncMillis float64 `json:"sync_ms"` // mean
	BatchSize  float64 `json:"batch"`   // mean
}

// streamRates samples the streams while a dashboard shows them.
type streamRates struct {
	mu      sync.Mutex // guards the fields below; held while a sample is taken
	latest  *streamSample
	totals  streamTotals
	expires time.Time // of latest
	// Rates are measured against base. next replaces it after ratePeriod.
	base, next *baseline
}

// baseline holds the counters of an earlier sample.
type baseline struct {
	at      time.Time
	summary jetstream.Summary
	counts  map[rowName]rowCounts
}

type rowCounts struct{ total, backlog uint64 }

// get returns a recent sample with rates. The sample never changes afterwards.
func (r *streamRates) get(js *jetstream.Service) (*streamSample, streamTotals, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Now().After(r.expires) {
		s, err := sampleStreams(js)
		if err != nil {
			return nil, streamTotals{}, err
		}
		r.update(s, js.Summary())
		// Very many consumers are sampled less often, so that this takes about 5% of one CPU.
		r.expires = s.at.Add(min(max(overviewInterval*9/10, 20*time.Since(s.at)), 2*ratePeriod))
	}
	return r.latest, r.totals, nil
}

// forget frees the samples once no dashboard uses them.
func (r *streamRates) forget(now time.Time) {
	if r.mu.TryLock() {
		defer r.mu.Unlock()
		if now.Sub(r.expires) > 2*ratePeriod {
			r.latest, r.base, r.next = nil, nil, nil
		}
	}
}

// update sets the rates and states in s, sorts it and makes it the latest sample.
func (r *streamRates) update(s *streamSample, summary jetstream.Summary) {
	if r.next == nil || s.at.Sub(r.next.at) >= ratePeriod {
		r.base, r.next = r.next, newBaseline(s, summary)
	}
	base := cmp.Or(r.base, r.next)
	passed := s.at.Sub(base.at)
	t := streamTotals{Streams: len(s.streams), Consumers: len(s.consumers), Storage: summary.Storage, Memory: summary.Memory, HasRates: passed > 0}
	for _, st := range s.streams {
		if before, ok := base.counts[st.rowName]; ok && t.HasRates {
			st.Rate = perSecond(st.lastSeq, before.total, passed)
		}
		if st.Leads {
			t.Messages += st.Messages
		}
		t.Stored += st.Rate
	}
	for _, c := range s.consumers {
		before, ok := base.counts[c.rowName]
		if ok && t.HasRates {
			c.Rate = perSecond(c.processed, before.total, passed)
			c.Growth = (float64(c.backlog()) - float64(before.backlog)) / passed.Seconds()
		}
		c.State = c.classify(ok && passed >= ratePeriod)
		t.Processed += c.Rate
	}
	now, before := &summary.Store, &base.summary.Store
	t.SyncMillis = 1000 * (now.SyncSeconds.Sum - before.SyncSeconds.Sum) / float64(max(now.SyncSeconds.Count-before.SyncSeconds.Count, 1))
	t.BatchSize = (now.BatchSize.Sum - before.BatchSize.Sum) / float64(max(now.BatchSize.Count-before.BatchSize.Count, 1))

	slices.SortStableFunc(s.streams, func(a, b *streamRow) int {
		return cmp.Or(cmp.Compare(b.Problem, a.Problem), cmp.Compare(b.Rate, a.Rate), cmp.Compare(b.Bytes, a.Bytes))
	})
	slices.SortStableFunc(s.consumers, func(a, b *consumerRow) int {
		if a.State != b.State {
			return slices.Index(statesByUrgency, a.State) - slices.Index(statesByUrgency, b.State)
		}
		return cmp.Compare(max(b.Age, maxNormalAge), max(a.Age, maxNormalAge))
	})
	r.latest, r.totals = s, t
}

func newBaseline(s *streamSample, summary jetstream.Summary) *baseline {
	b := &baseline{s.at, summary, make(map[rowName]rowCounts, len(s.streams)+len(s.consumers))}
	for _, st := range s.streams {
		b.counts[st.rowName] = rowCounts{total: st.lastSeq}
	}
	for _, c := range s.consumers {
		b.counts[c.rowName] = rowCounts{c.processed, c.backlog()}
	}
	return b
}

// classify returns the state of a consumer. Growth of less than 5% of its rate counts as noise.
func (c *consumerRow) classify(hasTrend bool) string {
	switch noise := c.Rate / 20; {
	case c.paused:
		return statePaused
	case c.backlog() == 0 || c.Age > 0 && c.Age <= maxNormalAge: // a damaged message has no age
		return stateUpToDate
	case !hasTrend:
	case c.Rate == 0:
		return stateStalled
	case c.Growth > noise:
		return stateFallingBehind
	case c.Growth < -noise:
		return stateCatchingUp
	}
	return stateBehind
}

// answerStreams handles a streamsRequest.
func (m *Monitor) answerStreams(_ context.Context, _ string, body json.RawMessage) (any, error) {
	var filter string
	var v streamView
	js := m.source.Node().JetStream()
	if err := json.Unmarshal(body, &filter); err != nil || js == nil {
		return v, err
	}
	for _, w := range m.storeWarnings() {
		v.Problems = append(v.Problems, w.Text)
	}
	if c := js.Cluster(); c != nil && js.Err() == nil {
		r := c.Report()
		v.Replication = &replicationView{r.Condition(), r.Nodes}
	}
	s, totals, err := m.streamRates.get(js)
	if err != nil {
		v.Problems = append(v.Problems, err.Error())
		return v, nil
	}
	o := js.Options()
	totals.MaxStorage, totals.MaxMemory = o.MaxStorage, o.MaxMemory
	v.Totals, v.Streams, v.Consumers = &totals, matchingRows(s.streams, filter), matchingRows(s.consumers, filter)
	return v, nil
}

func (n *rowName) text() string { return n.Account + " " + n.Stream + " " + n.Consumer }

// matchingRows returns the first rows whose names contain filter, ignoring case.
func matchingRows[R interface{ text() string }](rows []R, filter string) (found []R) {
	filter = strings.ToLower(filter)
	for _, row := range rows {
		if len(found) < maxRows && strings.Contains(strings.ToLower(row.text()), filter) {
			found = append(found, row)
		}
	}
	return found
}

// streamViews returns the views of all servers that have streams enabled or do not respond.
func (m *Monitor) streamViews(ctx context.Context, filter string) []streamView {
	ctx, cancel := context.WithTimeout(ctx, streamsTimeout)
	defer cancel()
	servers := listServers(m.source.Node())
	views := make([]streamView, len(servers))
	var wg sync.WaitGroup
	for i, s := range servers {
		if s.canRespond() {
			wg.Go(func() {
				if err := m.source.Node().Ask(ctx, s.ID, streamsRequest, filter, &views[i]); err != nil {
					views[i] = streamView{Problems: []string{"its streams are unknown: " + err.Error()}}
				}
				views[i].Server = s.Name
			})
		}
	}
	wg.Wait()
	return slices.DeleteFunc(views, func(v streamView) bool { return v.Totals == nil && v.Problems == nil })
}
