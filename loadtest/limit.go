package loadtest

import (
	"fmt"
	"net"
	"runtime"
	"time"
)

// Load describes the utilization of the client and its machine during the measurement.
type Load struct {
	// Cores is the number of cores available to this process, and CoresUsed the average number in use.
	Cores     int     `json:"cores"`
	CoresUsed float64 `json:"cores_used"`
	// Readers and Publishers are the fractions of time, from 0 to 1, in which the busiest reader and the
	// busiest publisher were not waiting.
	Readers    float64 `json:"readers_busy"`
	Publishers float64 `json:"publishers_busy"`
	// Machine is the CPU utilization of the whole machine, from 0 to 1. It is 0 if unknown.
	Machine float64 `json:"machine_busy"`
	// SharesMachine means that a server is on this machine, too.
	SharesMachine bool `json:"shares_machine"`
	// LateP99 is the 99th percentile of the send delay of paced publishers, in nanoseconds.
	LateP99 int64 `json:"late_p99_ns"`
	// Seconds is the length of the observed period.
	Seconds float64 `json:"seconds"`
}

// Limit describes the bottleneck of a run.
type Limit struct {
	// Bottleneck identifies the bottleneck.
	Bottleneck Bottleneck `json:"who"`
	// Client means that the results measure this client rather than the server.
	Client bool `json:"client"`
	// Reason is a sentence that explains the bottleneck.
	Reason string `json:"reason"`
}

// Bottleneck identifies the component that limited a run.
type Bottleneck string

const (
	// LimitClient means that this program was saturated.
	LimitClient Bottleneck = "client"
	// LimitMachine means that client and server competed for the same cores.
	LimitMachine Bottleneck = "machine"
	// LimitServer means that this program had spare capacity, so the server or the network was the limit.
	LimitServer Bottleneck = "server"
	// LimitRate means that the run reached the configured rate.
	LimitRate Bottleneck = "rate"
	// LimitUnknown means that the run was too short to tell.
	LimitUnknown Bottleneck = "unknown"
)

// The utilization thresholds for a bottleneck.
const (
	busyCores   = 0.85
	busyClient  = 0.90 // for a single goroutine
	busyMachine = 0.95
	// minSampleTime is the shortest run in which a bottleneck can be identified.
	minSampleTime = 200 * time.Millisecond
)

// load computes the utilization between two samples.
func (r *run) load(begin, end sample) Load {
	elapsed := end.at - begin.at
	l := Load{
		Cores:      runtime.GOMAXPROCS(0),
		Readers:    busiest(begin.readers, end.readers, elapsed),
		Publishers: busiest(begin.pubs, end.pubs, elapsed),
		Machine:    fraction(end.machine.busy-begin.machine.busy, end.machine.total-begin.machine.total),
		Seconds:    time.Duration(elapsed).Seconds(),
		LateP99:    r.lateness.merged().ValueAtQuantile(99),
	}
	if elapsed > 0 {
		l.CoresUsed = float64(end.cpu-begin.cpu) / float64(elapsed)
	}
	for _, target := range r.config.Targets {
		l.SharesMachine = l.SharesMachine || isLocal(target.Address)
	}
	return l
}

// isLocal reports whether address is on this machine.
func isLocal(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	ip := net.ParseIP(host)
	if ip.IsLoopback() {
		return true
	}
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return false
	}
	for _, addr := range addrs {
		if network, ok := addr.(*net.IPNet); ok && network.IP.Equal(ip) {
			return true
		}
	}
	return false
}

// findLimit derives the bottleneck from the load.
func (res *Result) findLimit() Limit {
	l := &res.Load
	used := fmt.Sprintf("it used %.1f of %d cores", l.CoresUsed, l.Cores)
	if l.Cores == 1 {
		used = fmt.Sprintf("it used %.0f %% of its only core", 100*l.CoresUsed)
	}
	client := func(reason string) Limit {
		return Limit{LimitClient, true, "The client is the limit, not the server: " + reason + "."}
	}
	late := res.Rate > 0 && l.LateP99 > int64(time.Millisecond) && l.LateP99 > res.Latency.P99/2
	switch {
	case l.Seconds < minSampleTime.Seconds():
		return Limit{LimitUnknown, false, "The run was too short to tell whether the client was the limit."}
	case l.CoresUsed > busyCores*float64(l.Cores):
		return client(used)
	case res.Mode != Request && l.Readers > busyClient:
		return client(fmt.Sprintf("a subscriber was busy reading for %.0f %% of the time", 100*l.Readers))
	case l.Readers > busyClient:
		return client(fmt.Sprintf("a client was busy reading for %.0f %% of the time", 100*l.Readers))
	case l.SharesMachine && l.Machine > busyMachine:
		return Limit{LimitMachine, false, fmt.Sprintf("The cores of this machine are the limit: all are busy, %.1f of %d with the "+
			"client, the others with the server and whatever else runs here.", l.CoresUsed, l.Cores)}
	case res.Rate == 0 && l.Publishers > busyClient:
		return client(fmt.Sprintf("a publisher was busy for %.0f %% of the time, more of them would publish more", 100*l.Publishers))
	case late:
		return client(fmt.Sprintf("it was up to %s late with messages (p99)", time.Duration(l.LateP99).Round(10*time.Microsecond)))
	case res.Rate > 0 && res.Published.PerSecond > 0.98*float64(res.Rate):
		return Limit{LimitRate, false, "The rate was kept, and the client is not the limit: " + used + "."}
	}
	return Limit{LimitServer, false, "The client is not the limit: " + used + "."}
}
