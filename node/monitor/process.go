package monitor

import (
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// sampleInterval is the shortest period over which the CPU load is averaged. Without it, a tool that polls
// every few milliseconds would measure its own requests.
const sampleInterval = time.Second

// cpuSampler measures the CPU load of this process between requests.
type cpuSampler struct {
	mu      sync.Mutex // guards the fields below
	wall    time.Time
	used    time.Duration
	percent float64
}

func newCPUSampler() *cpuSampler {
	return &cpuSampler{wall: time.Now(), used: cpuTime()}
}

// cpuPercent returns the load since the previous sample; one busy core is 100.
func (p *cpuSampler) cpuPercent(now time.Time) float64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if elapsed := now.Sub(p.wall); elapsed >= sampleInterval {
		used := cpuTime()
		p.percent = math.Round(1000*float64(used-p.used)/float64(elapsed)) / 10
		p.wall, p.used = now, used
	}
	return p.percent
}

// cpuTime returns the user and system CPU time of this process.
func cpuTime() time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		return 0
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// gitCommit returns the commit that the program was built from, or "" if it is unknown.
var gitCommit = sync.OnceValue(func() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			return s.Value[:min(len(s.Value), 7)]
		}
	}
	return ""
})

// memoryLimit returns the memory limit of the Go runtime, or 0 if there is none.
func memoryLimit() int64 {
	if limit := debug.SetMemoryLimit(-1); limit < math.MaxInt64 {
		return limit
	}
	return 0
}

// residentMemory returns the resident set size in bytes. If the kernel does not report it, it returns the
// memory that the Go runtime has obtained.
func residentMemory() int64 {
	if statm, err := os.ReadFile("/proc/self/statm"); err == nil {
		if fields := strings.Fields(string(statm)); len(fields) > 1 {
			if pages, err := strconv.ParseInt(fields[1], 10, 64); err == nil {
				return pages * int64(os.Getpagesize())
			}
		}
	}
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.Sys)
}
