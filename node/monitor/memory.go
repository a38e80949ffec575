package monitor

import (
	"net/http"
	"time"
)

// Memory is what a monitor passes on to the monitor of the next process in an upgrade.
type Memory struct {
	Samples  []Sample         `state:"1"`
	Routes   map[uint64]rate  `state:"2"`
	Subjects []SubjectRate    `state:"3"`
	Watched  time.Time        `state:"4"` // last request for Subjects
	Requests map[string]int64 `state:"5"` // by path
}

// Memory returns the history, the latest rates and the request counts.
func (m *Monitor) Memory() Memory {
	requests := make(map[string]int64)
	for path, count := range m.requests {
		requests[path] = count.Load()
	}
	memory := m.history.save()
	memory.Requests = requests
	return memory
}

// Restore continues where the monitor of the previous process has stopped. Call it before [Monitor.StartSampling].
func (m *Monitor) Restore(memory Memory) {
	for path, count := range m.requests {
		count.Add(memory.Requests[path])
	}
	m.history.restore(memory)
	m.restored.Store(time.Now().UnixMilli())
}

// SetHandingOver says whether the node is moving, or has moved, to another process. Its streams then stop on purpose,
// which does not fail the health check.
func (m *Monitor) SetHandingOver(on bool) { m.handingOver.Store(on) }

// streamsGrace is how long after an upgrade a health check waits for the streams.
const streamsGrace = 3 * time.Second

// awaitStreams delays a health check while the streams start after an upgrade, so that a load balancer sees no failure.
func (m *Monitor) awaitStreams(o *HealthzOptions) {
	for !o.Alive && time.Since(time.UnixMilli(m.restored.Load())).Abs() < streamsGrace {
		if code, _ := m.checkStreams(o); code != http.StatusServiceUnavailable {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}
