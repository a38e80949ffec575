package loadtest

import "time"

// sample is a snapshot of the CPU and wait time counters.
type sample struct {
	at      int64
	cpu     time.Duration // CPU time of this process
	machine machineTime
	readers []int64 // time that each reader has waited for data
	pubs    []int64 // time that each publisher has waited for the socket, credit or pacing
}

// machineTime is the CPU time summed over all cores, or zero if it is unavailable.
type machineTime struct{ busy, total float64 }

func (r *run) sample() sample {
	now := r.clock.now()
	o := sample{at: now, cpu: cpuTime(), machine: readMachineTime()}
	for _, c := range r.readers {
		o.readers = append(o.readers, c.meter.reads.at(now))
	}
	for _, p := range r.pubs {
		o.pubs = append(o.pubs, p.conn.meter.writes.at(now)+p.credit.waits.at(now)+p.slept.at(now))
	}
	return o
}

// busiest returns the highest utilization among clients, given their wait times in two samples.
func busiest(begin, end []int64, elapsed int64) float64 {
	highest := 0.0
	for i := range min(len(begin), len(end)) {
		highest = max(highest, fraction(float64(elapsed-(end[i]-begin[i])), float64(elapsed)))
	}
	return highest
}

// fraction returns part/whole clamped to [0, 1], or 0 if whole is not positive.
func fraction(part, whole float64) float64 {
	if whole <= 0 {
		return 0
	}
	return min(max(part/whole, 0), 1)
}
