package command

import (
	"cmp"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"shoal/node"
)

// memoryLimit is the memory available to the process and the source of that limit.
type memoryLimit struct {
	bytes  int
	source string
}

// Shares of the available memory for pending messages and for the whole Go runtime. The rest is left for
// uncollected garbage and for socket buffers, which count against a cgroup's limit.
const (
	pendingShare = 0.25
	runtimeShare = 0.75
	// memoryStreamShare is the part of runtimeShare that pending messages leave.
	memoryStreamShare = runtimeShare - pendingShare
	// minPendingBudget holds a few messages of the default maximum size.
	minPendingBudget = 8 << 20
)

// applyMachineLimits sets the limits that depend on the machine.
func (s *settings) applyMachineLimits() {
	s.Node.OpenFiles, s.memory = openFileLimit(), availableMemory(os.DirFS("/"))
	if s.Node.PendingBudget == 0 {
		s.Node.PendingBudget, s.autoBudget = pendingBudget(s.memory), true
	}
	if j := &s.Node.JetStream; j.Enabled && j.MaxMemory == 0 {
		j.MaxMemory = int64(memoryStreamShare * float64(s.memory.bytes))
	}
}

// memoryCheckInterval is the time between checks of the memory limit.
const memoryCheckInterval = 2 * time.Second

// checkMemory adapts the server to the current memory limit. A cgroup's limit can change at any time.
func (d *daemon) checkMemory() {
	old, m := d.settings(), availableMemory(os.DirFS("/"))
	change := m.bytes - old.memory.bytes
	if m.bytes == 0 || max(change, -change) <= old.memory.bytes/16 {
		return // the memory of a virtual machine fluctuates slightly
	}
	next, inner := *old, *old.Settings // copy, because other goroutines read the old settings
	next.Settings, next.memory = &inner, m
	if next.autoBudget {
		next.Node.PendingBudget = pendingBudget(m)
		d.node.SetPendingBudget(next.Node.PendingBudget)
	}
	d.current.Store(&next)
	next.limitRuntime(d.log.Logger)
}

// pendingBudget returns the default limit for the pending bytes of all clients together.
func pendingBudget(m memoryLimit) int {
	if m.bytes == 0 {
		return node.DefaultPendingBudget
	}
	mebibytes := int(pendingShare*float64(m.bytes)) >> 20
	return min(max(mebibytes<<20, minPendingBudget), node.DefaultPendingBudget)
}

// limitRuntime sets the Go runtime's soft memory limit, unless the environment sets it, and logs the limits.
func (s *settings) limitRuntime(log *slog.Logger) {
	m := s.memory
	if m.bytes == 0 {
		return
	}
	limit := debug.SetMemoryLimit(-1)
	if os.Getenv(memoryLimitVariable) == "" {
		limit = int64(runtimeShare * float64(m.bytes))
		debug.SetMemoryLimit(limit)
	}
	log.Info(fmt.Sprintf("Memory: %d MiB (%s). The server uses up to %d MiB, %d MiB of it to buffer messages for slow clients",
		m.bytes>>20, m.source, limit>>20, s.Node.PendingBudget>>20))
	if usual := pendingBudget(m); s.Node.PendingBudget > int(limit) {
		log.Warn(fmt.Sprintf("pending_budget exceeds the memory limit, so slow clients may get the server killed; remove it to use the default of %d MiB",
			usual>>20))
	}
}

// memoryLimitVariable is the environment variable for the Go runtime's memory limit.
const memoryLimitVariable = "GOMEMLIMIT"

// availableMemory returns the smallest of physical memory, the cgroup limits and GOMEMLIMIT, or zero if none
// is known. root is the root file system.
func availableMemory(root fs.FS) memoryLimit {
	all := []memoryLimit{{physicalMemory(root), "physical memory"}, {cgroupMemory(root), "cgroup limit"}}
	if os.Getenv(memoryLimitVariable) != "" {
		all = append(all, memoryLimit{int(debug.SetMemoryLimit(-1)), memoryLimitVariable})
	}
	all = slices.DeleteFunc(all, func(m memoryLimit) bool { return m.bytes == 0 })
	if len(all) == 0 {
		return memoryLimit{}
	}
	return slices.MinFunc(all, func(a, b memoryLimit) int { return cmp.Compare(a.bytes, b.bytes) })
}

// physicalMemory returns the machine's memory in bytes, or 0 if it is unknown.
func physicalMemory(root fs.FS) int {
	text, err := fs.ReadFile(root, "proc/meminfo")
	if err != nil {
		return 0
	}
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) == 3 && fields[0] == "MemTotal:" {
			kib, _ := strconv.Atoi(fields[1])
			return kib << 10
		}
	}
	return 0
}

// cgroupMemory returns the smallest memory limit of the process's cgroups, or 0 if there is none.
func cgroupMemory(root fs.FS) int {
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	mounts, _ := fs.ReadFile(root, "proc/self/mountinfo")
	least := math.MaxInt
	for line := range strings.Lines(string(mounts)) {
		m, ok := parseCgroupMount(line)
		if !ok {
			continue
		}
		// The limits of all visible parent groups apply too.
		for dir := m.directory(string(groups)); ; dir = path.Dir(dir) {
			for _, file := range m.limits {
				text, _ := fs.ReadFile(root, strings.TrimPrefix(path.Join(dir, file), "/"))
				if limit, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil && limit > 0 { // the file may contain "max"
					least = min(least, limit)
				}
			}
			if len(dir) <= len(m.point) {
				break
			}
		}
	}
	if least == math.MaxInt {
		return 0
	}
	return least
}

// cgroupMount is a mounted cgroup hierarchy that can limit memory.
type cgroupMount struct {
	root, point string   // the mounted cgroup and its mount point
	controller  string   // name in /proc/self/cgroup; empty for version 2
	limits      []string // names of the limit files
}

// parseCgroupMount reads a line of /proc/self/mountinfo.
func parseCgroupMount(line string) (m cgroupMount, ok bool) {
	mount, kind, ok := strings.Cut(line, " - ")
	where, what := strings.Fields(mount), strings.Fields(kind)
	if !ok || len(where) < 5 || len(what) < 3 {
		return m, false
	}
	m.root, m.point = where[3], where[4]
	switch {
	case what[0] == "cgroup2":
		m.limits = []string{"memory.max", "memory.high"}
	case what[0] == "cgroup" && slices.Contains(strings.Split(what[2], ","), "memory"):
		m.controller, m.limits = "memory", []string{"memory.limit_in_bytes"}
	default:
		return m, false
	}
	return m, true
}

// directory returns the directory of the process's cgroup, given the content of /proc/self/cgroup. In a
// container, that file may show a host path. The mount point is then the container's group.
func (m *cgroupMount) directory(groups string) string {
	for line := range strings.Lines(groups) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(fields) < 3 || !slices.Contains(strings.Split(fields[1], ","), m.controller) {
			continue
		}
		below, ok := strings.CutPrefix(fields[2], strings.TrimSuffix(m.root, "/"))
		if ok && (below == "" || strings.HasPrefix(below, "/")) && !strings.HasPrefix(below, "/..") {
			return path.Join(m.point, below)
		}
	}
	return m.point
}

// openFileLimit returns the open file limit, or 0 if it is practically unlimited. The Go runtime has already
// raised the soft limit to the hard limit.
func openFileLimit() int {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil || uint64(limit.Cur) > math.MaxInt32 {
		return 0
	}
	return int(limit.Cur)
}
