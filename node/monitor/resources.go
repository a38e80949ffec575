package monitor

import (
	"os"
	"runtime"
	"time"
)

// Resources describe what a server uses of its machine. A limit of 0 is unknown.
type Resources struct {
	CPU      float64 `json:"cpu"` // one busy core is 100
	Cores    int     `json:"cores"`
	Memory   int64   `json:"memory"`
	Files    int     `json:"files"` // open descriptors; 0 if the system does not tell
	MaxFiles int     `json:"max_files"`
	Disk     uint64  `json:"disk"` // bytes in file streams
	MaxDisk  int64   `json:"max_disk"`
}

func (m *Monitor) resources() *Resources {
	n := m.source.Node()
	r := &Resources{
		CPU: m.cpu.cpuPercent(time.Now()), Cores: runtime.GOMAXPROCS(0), Memory: residentMemory(),
		Files: openFiles(), MaxFiles: n.Options().OpenFiles,
	}
	if js := n.JetStream(); js != nil {
		r.Disk, r.MaxDisk = js.Summary().Storage, max(js.Options().MaxStorage, 0)
	}
	return r
}

// openFiles counts the descriptors of this process. It returns 0 on the BSDs, where /dev/fd has fixed entries.
func openFiles() int {
	if info, err := os.Stat("/proc/self/fd"); err == nil && info.Size() > 0 {
		return int(info.Size()) // since Linux 6.2
	}
	dir, err := os.Open(map[string]string{"linux": "/proc/self/fd", "darwin": "/dev/fd"}[runtime.GOOS])
	if err != nil {
		return 0
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(0)
	return len(names)
}
