package streamchaos

import (
	"sync"
	"time"

	"shoal/compat/internal/lab"
)

// progress records when publishes succeed.
type progress struct {
	mu       sync.Mutex // guards the fields below
	byNode   map[*lab.Node]time.Time
	last     time.Time
	lastID   int
	pause    time.Duration // the longest
	pauseEnd time.Time
}

func (p *progress) record(n *lab.Node, id int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.endPause()
	if p.byNode == nil {
		p.byNode = map[*lab.Node]time.Time{}
	}
	p.byNode[n], p.lastID = p.last, id
}

func (p *progress) endPause() {
	now := time.Now()
	if d := now.Sub(p.last); d > p.pause {
		p.pause, p.pauseEnd = d, now
	}
	p.last = now
}

// takePause returns the longest pause since the previous call, which may be one that still lasts.
func (p *progress) takePause() (pause time.Duration, end time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.endPause()
	pause, p.pause = p.pause, 0
	return pause, p.pauseEnd
}

func (p *progress) lastAt(n *lab.Node) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.byNode[n]
}

func (p *progress) latestID() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lastID
}
