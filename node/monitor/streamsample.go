package monitor

import (
	"time"

	"shoal/node/jetstream"
	"shoal/streams/api"
)

// streamSample lists streams and consumers at one time, for the metrics and the dashboard. It leaves out the streams
// that another server leads.
type streamSample struct {
	at        time.Time
	streams   []*streamRow
	consumers []*consumerRow
}

// rowName identifies a stream or a consumer.
type rowName struct {
	Account  string `json:"account"`
	Stream   string `json:"stream"`
	Consumer string `json:"consumer,omitempty"`
}

type streamRow struct {
	rowName
	Storage   api.Storage   `json:"storage"`
	Retention api.Retention `json:"retention"`
	Messages  uint64        `json:"messages"`
	Bytes     uint64        `json:"bytes"`
	Consumers int           `json:"consumers"`
	Fill      float64       `json:"fill"` // share of the nearest limit; negative without a limit
	Idle      time.Duration `json:"idle"` // since the last message; 0 if there was none
	SourceLag uint64        `json:"source_lag"`
	Problem   string        `json:"problem,omitempty"` // of a mirror or source
	Rate      float64       `json:"rate"`              // messages stored per second

	Leads   bool             `json:"leads"`
	Cluster *api.ClusterInfo `json:"cluster,omitempty"`

	lastSeq uint64
}

type consumerRow struct {
	rowName
	Pending     uint64        `json:"pending"`
	Unacked     int           `json:"unacked"`
	Redelivered int           `json:"redelivered"`
	Age         time.Duration `json:"age"`      // of the oldest message in the backlog
	AtLimit     bool          `json:"at_limit"` // max_ack_pending holds back further messages
	HasClient   bool          `json:"has_client"`
	Rate        float64       `json:"rate"`   // messages processed per second
	Growth      float64       `json:"growth"` // of the backlog, per second
	State       string        `json:"state"`

	durable, paused         bool
	processed, redeliveries uint64
}

func (c *consumerRow) backlog() uint64 { return c.Pending + uint64(c.Unacked) }

// sampleStreams takes a sample. Its rates and states are not set.
func sampleStreams(js *jetstream.Service) (*streamSample, error) {
	s := &streamSample{at: time.Now(), streams: []*streamRow{}, consumers: []*consumerRow{}}
	accounts, err := js.Report(jetstream.ReportOptions{Progress: true})
	for _, a := range accounts {
		for _, st := range a.Streams {
			if !st.Leads && st.Cluster != nil && st.Cluster.Leader != "" {
				continue
			}
			s.addStream(a.Name, &st)
			for _, c := range st.Progress {
				s.addConsumer(rowName{a.Name, st.Config.Name, c.Name}, &c)
			}
		}
	}
	return s, err
}

func (s *streamSample) age(t time.Time) time.Duration {
	if t.IsZero() {
		return 0
	}
	return max(s.at.Sub(t), 1)
}

func (s *streamSample) addStream(account string, info *jetstream.StreamReport) {
	c, state := &info.Config, &info.State
	share := func(used uint64, limit int64) float64 {
		if limit <= 0 {
			return -1
		}
		return float64(used) / float64(limit)
	}
	row := &streamRow{
		rowName: rowName{Account: account, Stream: c.Name}, Storage: c.Storage, Retention: c.Retention,
		Messages: state.Msgs, Bytes: state.Bytes, Consumers: state.Consumers, Idle: s.age(state.LastTime), lastSeq: state.LastSeq,
		Fill: max(share(state.Msgs, c.MaxMsgs), share(state.Bytes, c.MaxBytes)), Leads: info.Leads, Cluster: info.Cluster,
	}
	for _, source := range append([]*api.SourceInfo{info.Mirror}, info.Sources...) {
		if source == nil {
			continue
		}
		if row.SourceLag += source.Lag; source.Error != nil {
			row.Problem = "cannot copy from " + source.Name + ": " + source.Error.Description
		}
	}
	s.streams = append(s.streams, row)
}

func (s *streamSample) addConsumer(name rowName, c *jetstream.ConsumerProgress) {
	row := &consumerRow{
		rowName: name, Pending: c.Pending, Unacked: c.AckPending, Redelivered: c.Redelivered, Age: s.age(c.OldestUnacked),
		AtLimit: c.Config.MaxAckPending > 0 && c.AckPending >= c.Config.MaxAckPending, HasClient: c.Bound || c.Waiting > 0,
		durable: c.Config.Durable != "", paused: c.Paused, processed: c.Acks, redeliveries: c.Redeliveries,
	}
	if c.Config.AckPolicy == api.AckNone {
		row.processed = c.Deliveries
	}
	s.consumers = append(s.consumers, row)
}

// firstOf returns up to n elements.
func firstOf[T any](list []T, n int) []T { return list[:min(n, len(list))] }
