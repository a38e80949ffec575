package simulation

import (
	"strings"
	"sync/atomic"
	"time"

	"shoal/streams/disk"
)

// slowDisk makes syncs take time, so that faults can strike in the middle of a write.
type slowDisk struct {
	disk.FS
	*speed
}

// speed describes the disk of a node.
type speed struct {
	journal, sealed time.Duration // for one sync
	hangsUntil      atomic.Int64  // Unix nanoseconds
}

type slowFile struct {
	disk.File
	speed *speed
	delay time.Duration
}

// OpenDirect delays only segments. The journal holds a mutex while it syncs its head, and simulated time stands still
// while a goroutine waits for a mutex.
func (d slowDisk) OpenDirect(name string) (disk.File, error) {
	f, err := d.FS.OpenDirect(name)
	if err == nil && strings.HasPrefix(name, "journal-0") {
		f = slowFile{f, d.speed, d.journal}
	}
	return f, err
}

func (d slowDisk) Create(name string) (disk.File, error) {
	f, err := d.FS.Create(name)
	if err == nil && strings.HasPrefix(name, "g") {
		f = slowFile{f, d.speed, d.sealed}
	}
	return f, err
}

func (f slowFile) Sync() error {
	time.Sleep(max(f.delay, time.Until(time.Unix(0, f.speed.hangsUntil.Load()))))
	return f.File.Sync()
}
