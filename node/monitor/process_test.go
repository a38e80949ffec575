package monitor

import (
	"testing"
	"time"
)

func TestCPULoad(t *testing.T) {
	p := newCPUSampler()
	first := p.cpuPercent(p.wall.Add(sampleInterval / 2))
	if first != 0 {
		t.Errorf("half an interval gave a sample of %v", first)
	}
	for end := cpuTime() + 50*time.Millisecond; cpuTime() < end; {
		// Burn enough CPU time for the sample to show it.
	}
	if load := p.cpuPercent(p.wall.Add(sampleInterval)); load < 4 {
		t.Errorf("50 ms within a second are a load of %v", load)
	}
}
