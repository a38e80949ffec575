package monitor

import (
	"sync/atomic"
	"time"

	"shoal/node"
	"shoal/node/balance"
)

// Source provides the monitored node and the state of its process. It must be safe for concurrent use.
type Source interface {
	// Node returns the node.
	Node() *node.Node
	// Started reports whether the node has started to serve clients. There are no statistics before that.
	Started() bool
	// Healthy returns nil while the node accepts clients, and the reason otherwise.
	Healthy() error
	// Complete fills in the fields that the node does not know: the monitoring address and details of the
	// configuration.
	Complete(*Varz)
	// Clusterz describes the cluster as the node sees it. Now may stay empty.
	Clusterz() Clusterz
	// LostLogLines returns the number of log lines that could not be written.
	LostLogLines() int
}

// Monitor builds the reports about one node. It is safe for concurrent use.
type Monitor struct {
	source   Source
	cpu      *cpuSampler
	balancer *balance.Balancer        // may be nil
	requests map[string]*atomic.Int64 // request counters by path, shared by all Handlers

	handingOver atomic.Bool  // see SetHandingOver
	restored    atomic.Int64 // time of Restore, in Unix milliseconds

	history     history
	streamRates streamRates
	dashboard   dashboard
}

// New returns a monitor of source. From now on, the node sends its statistics to peers that show the whole
// cluster. Rates are included only after [Monitor.StartSampling].
func New(source Source) *Monitor {
	m := &Monitor{source: source, cpu: newCPUSampler(), requests: map[string]*atomic.Int64{}}
	m.dashboard.monitor = m
	for path := range endpoints {
		m.requests[path] = new(atomic.Int64)
	}
	source.Node().Answer(statsRequest, m.answerStats)
	source.Node().Answer(connectionsRequest, m.answerConnections)
	source.Node().Answer(streamsRequest, m.answerStreams)
	source.Node().Answer(detailsRequest, m.answerDetails)
	source.Node().Answer(earlierRequest, m.answerEarlier)
	return m
}

// header holds the fields that most responses begin with.
type header struct {
	ServerID string    `json:"server_id"`
	Now      time.Time `json:"now"`
}

func (m *Monitor) header() header {
	return header{ServerID: m.source.Node().ID(), Now: time.Now().UTC()}
}
