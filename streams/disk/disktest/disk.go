package disktest

import (
	"errors"
	"io/fs"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"

	"shoal/streams/disk"
)

// ErrCrashed is the result of every call by a process that has been killed or has lost power.
var ErrCrashed = errors.New("the simulated process has crashed")

const unlimited = 1 << 40

// Disk is a disk with one directory. It is safe for concurrent use.
type Disk struct {
	mu        sync.Mutex // guards all fields and all inodes
	random    *rand.Rand
	names     map[string]*inode // the directory as a reader sees it
	synced    map[string]*inode // the directory at the last SyncDir
	links     []link            // the changes between the two
	process   int               // counts crashes; an FS of an earlier process fails
	countdown int               // the change that takes it to 0 crashes
	capacity  int64
	syncs     int
	failSync  bool
	dropped   string        // see DropSyncs
	resumed   chan struct{} // not nil while the disk hangs
}

// New returns an empty disk. The seed decides which unsynced changes survive a crash.
func New(seed uint64) *Disk {
	return &Disk{
		random:   rand.New(rand.NewPCG(seed, 0)),
		names:    map[string]*inode{},
		synced:   map[string]*inode{},
		capacity: unlimited,
	}
}

func (d *Disk) locked(f func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f()
}

// do runs a call of a process under the lock. It waits while the disk hangs.
func (v view) do(op, name string, call func() error) error {
	d := v.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	for d.resumed != nil && v.process == d.process {
		resumed := d.resumed
		d.mu.Unlock()
		<-resumed
		d.mu.Lock()
	}
	err := ErrCrashed
	if v.process == d.process {
		err = call()
	}
	if err != nil {
		return &fs.PathError{Op: op, Path: v.Path(name), Err: err}
	}
	return nil
}

// FS returns the view of a process. It works until the next crash.
func (d *Disk) FS() (v disk.FS) {
	d.locked(func() { v = view{d, d.process} })
	return v
}

// Kill ends the process as kill -9 does: unsynced changes stay visible, and stay unsynced.
func (d *Disk) Kill() { d.locked(d.kill) }

func (d *Disk) kill() {
	d.process++
	d.countdown, d.failSync = 0, false
	d.resume()
}

// PowerCut ends the process, and loses none, some or all of the unsynced pages, file sizes and
// changes of the directory, regardless of their order.
func (d *Disk) PowerCut() {
	d.locked(func() {
		d.kill()
		lose := d.losses()
		for _, l := range d.links {
			if !lose() {
				l.apply(d.synced)
			}
		}
		d.names, d.links = maps.Clone(d.synced), nil
		for _, name := range slices.Sorted(maps.Keys(d.names)) {
			d.names[name].forget(lose)
		}
	})
}

// losses picks how severe a fault is, and returns a function that decides on each unsynced change.
func (d *Disk) losses() func() bool {
	rate := []float64{0, 0.1, 0.5, 0.5, 1, 1}[d.random.IntN(6)]
	return func() bool { return d.random.Float64() < rate }
}

// FailAfter lets n more changes succeed, and kills the process during the next one. Changes are writes,
// syncs, Create, Rename and Remove. An interrupted write leaves some of its first pages.
func (d *Disk) FailAfter(n int) { d.locked(func() { d.countdown = n + 1 }) }

// FailSync makes the next sync of a file return EIO and lose a random part of the unsynced pages.
func (d *Disk) FailSync() { d.locked(func() { d.failSync = true }) }

// DropSyncs makes one call in the code do nothing, as if somebody had removed it. The site is the name
// of the calling function and of the call, such as "Commit Sync" or "Commit SyncDir".
func (d *Disk) DropSyncs(site string) { d.locked(func() { d.dropped = site }) }

// Syncs returns the number of successful syncs of files.
func (d *Disk) Syncs() (n int) {
	d.locked(func() { n = d.syncs })
	return n
}

// Hang blocks all calls except Close, until resume is called or the process crashes.
func (d *Disk) Hang() (resume func()) {
	d.locked(func() {
		if d.resumed == nil {
			d.resumed = make(chan struct{})
		}
	})
	return func() { d.locked(d.resume) }
}

func (d *Disk) resume() {
	if d.resumed != nil {
		close(d.resumed)
		d.resumed = nil
	}
}

// SetCapacity limits the total size of the files. A negative n removes the limit.
// Overwriting always works.
func (d *Disk) SetCapacity(n int64) {
	if n < 0 {
		n = unlimited
	}
	d.locked(func() { d.capacity = n })
}

// Used returns the total size of the files.
func (d *Disk) Used() (n int64) {
	d.locked(func() { n = d.used() })
	return n
}

func (d *Disk) used() (sum int64) {
	for _, n := range d.names {
		sum += n.size
	}
	return sum
}

// Bytes returns a copy of a file, or nil if it does not exist.
func (d *Disk) Bytes(name string) (data []byte) {
	d.locked(func() {
		if n := d.names[name]; n != nil {
			data = make([]byte, n.size)
			n.read(data, 0)
		}
	})
	return data
}

// Put durably creates a file or replaces its content. Open files see the change.
func (d *Disk) Put(name string, data []byte) {
	d.locked(func() {
		n := d.names[name]
		if n == nil {
			n = new(inode)
			d.link(link{to: name, inode: n})
			d.syncDir()
		}
		*n = inode{}
		n.write(data, 0)
		n.sync()
	})
}

// FlipBit inverts a bit of an existing file. The position wraps around at the end of the file.
func (d *Disk) FlipBit(name string, bit int64) {
	d.locked(func() {
		n := d.names[name]
		if n.size == 0 {
			return
		}
		var b [1]byte
		n.read(b[:], bit/8%n.size)
		b[0] ^= 1 << (bit % 8)
		n.write(b[:], bit/8%n.size)
		n.undo = n.undo[:len(n.undo)-1]
	})
}
