package simulation

import (
	"strings"
	"sync"
	"time"

	"shoal/streams/disk"
)

// The hardware of each node in TestScale. Bandwidths are in bytes a second.
const (
	syncTime      = time.Millisecond
	diskBandwidth = 100e6
	linkLatency   = 250 * time.Microsecond
	linkBandwidth = 125e6
)

// modelDisk writes the bytes of all its files through one queue. Reads take no time.
type modelDisk struct {
	disk.FS

	mu     sync.Mutex // guards idleAt
	idleAt time.Time
}

// enqueue adds n bytes to the queue, and returns the time until they are written.
func (d *modelDisk) enqueue(n int) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	wait := max(time.Until(d.idleAt), 0) + time.Duration(n)*time.Second/diskBandwidth
	d.idleAt = time.Now().Add(wait)
	return wait
}

// OpenDirect leaves out the journal's head, as slowDisk does.
func (d *modelDisk) OpenDirect(name string) (disk.File, error) {
	f, err := d.FS.OpenDirect(name)
	if err == nil && strings.HasPrefix(name, "journal-0") {
		f = modelFile{f, d}
	}
	return f, err
}

func (d *modelDisk) Create(name string) (disk.File, error) {
	f, err := d.FS.Create(name)
	if err == nil && strings.HasPrefix(name, "g") {
		f = modelFile{f, d}
	}
	return f, err
}

type modelFile struct {
	disk.File
	disk *modelDisk
}

func (f modelFile) WriteAt(p []byte, offset int64) (int, error) {
	time.Sleep(f.disk.enqueue(len(p)))
	return f.File.WriteAt(p, offset)
}

func (f modelFile) Sync() error {
	time.Sleep(syncTime)
	return f.File.Sync()
}
