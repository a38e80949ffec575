package disktest

import (
	"io"
	"io/fs"
	"maps"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"unsafe"

	"shoal/streams/disk"
)

// view is the disk.FS of one process.
type view struct {
	disk    *Disk
	process int
}

// countChange counts a change for FailAfter, and returns ErrCrashed if the process dies in it.
func (d *Disk) countChange() error {
	if d.countdown--; d.countdown != 0 {
		return nil
	}
	d.kill()
	return ErrCrashed
}

func (d *Disk) link(l link) {
	l.apply(d.names)
	d.links = append(d.links, l)
}

func (d *Disk) syncDir() { d.synced, d.links = maps.Clone(d.names), nil }

// isDropped reports whether DropSyncs names the first caller outside this package.
func (d *Disk) isDropped(call string) bool {
	caller, ok := strings.CutSuffix(d.dropped, " "+call)
	if !ok {
		return false
	}
	var stack [8]uintptr
	frames := runtime.CallersFrames(stack[:runtime.Callers(2, stack[:])])
	for {
		if f, _ := frames.Next(); !strings.Contains(f.Function, "/disktest.") {
			return strings.HasSuffix(f.Function, "."+caller)
		}
	}
}

func (v view) Path(name string) string { return "/disktest/" + name }

func (v view) Create(name string) (disk.File, error) {
	f := &file{view: v, name: name, inode: new(inode)}
	err := v.do("create", name, func() error {
		if err := v.disk.countChange(); err != nil {
			return err
		}
		v.disk.link(link{to: name, inode: f.inode})
		return nil
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (v view) Open(name string) (disk.File, error) {
	return v.open(&file{view: v, name: name, readOnly: true})
}

func (v view) OpenDirect(name string) (disk.File, error) {
	return v.open(&file{view: v, name: name, direct: true})
}

func (v view) open(f *file) (disk.File, error) {
	err := v.do("open", f.name, func() error {
		if f.inode = v.disk.names[f.name]; f.inode == nil {
			return syscall.ENOENT
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (v view) Rename(from, to string) error { return v.move("rename", from, to) }
func (v view) Remove(name string) error     { return v.move("remove", name, "") }

func (v view) move(op, from, to string) error {
	return v.do(op, from, func() error {
		n := v.disk.names[from]
		if n == nil {
			return syscall.ENOENT
		}
		if err := v.disk.countChange(); err != nil {
			return err
		}
		v.disk.link(link{from, to, n})
		return nil
	})
}

func (v view) List() (names []string, err error) {
	err = v.do("list", "", func() error {
		names = slices.Sorted(maps.Keys(v.disk.names))
		return nil
	})
	return names, err
}

func (v view) SyncDir() error {
	return v.do("sync", "", func() error {
		if err := v.disk.countChange(); err != nil || v.disk.isDropped("SyncDir") {
			return err
		}
		v.disk.syncDir()
		return nil
	})
}

func (v view) Free() (n int64, err error) {
	err = v.do("statfs", "", func() error {
		n = max(0, v.disk.capacity-v.disk.used())
		return nil
	})
	return n, err
}

type file struct {
	view                     view
	name                     string
	inode                    *inode
	readOnly, direct, closed bool
}

// do checks the arguments as a kernel does, and runs the call.
func (f *file) do(op string, p []byte, offset int64, call func(d *Disk) error) error {
	return f.view.do(op, f.name, func() error {
		if f.closed {
			return fs.ErrClosed
		}
		bits := uintptr(unsafe.Pointer(unsafe.SliceData(p))) | uintptr(len(p)) | uintptr(offset)
		if offset < 0 || f.direct && bits%disk.PageSize != 0 {
			return syscall.EINVAL
		}
		return call(f.view.disk)
	})
}

func (f *file) ReadAt(p []byte, offset int64) (n int, err error) {
	err = f.do("read", p, offset, func(*Disk) error {
		n = f.inode.read(p, offset)
		return nil
	})
	if err == nil && n < len(p) {
		err = io.EOF
	}
	return n, err
}

func (f *file) WriteAt(p []byte, offset int64) (n int, err error) {
	err = f.do("write", p, offset, func(d *Disk) (err error) {
		if f.readOnly {
			return syscall.EBADF
		}
		end := offset + int64(len(p))
		if end > f.inode.size {
			if limit := f.inode.size + max(0, d.capacity-d.used()); end > limit {
				end, err = max(offset, limit), syscall.ENOSPC
			}
		}
		if crash := d.countChange(); crash != nil {
			end, err = (offset+d.random.Int64N(end-offset+1))/disk.PageSize*disk.PageSize, crash
		}
		n = int(max(0, end-offset))
		f.inode.write(p[:n], offset)
		return err
	})
	return n, err
}

func (f *file) Size() (n int64, err error) {
	err = f.do("stat", nil, 0, func(*Disk) error {
		n = f.inode.size
		return nil
	})
	return n, err
}

func (f *file) Sync() error {
	return f.do("sync", nil, 0, func(d *Disk) error {
		if err := d.countChange(); err != nil || d.isDropped("Sync") {
			return err
		}
		if d.failSync {
			d.failSync = false
			f.inode.forget(d.losses())
			return syscall.EIO
		}
		d.syncs++
		f.inode.sync()
		return nil
	})
}

func (f *file) Pace(offset, n int64) error {
	return f.do("write", nil, offset, func(*Disk) error { return nil })
}

func (f *file) Close() (err error) {
	f.view.disk.locked(func() {
		if f.closed {
			err = fs.ErrClosed
		}
		f.closed = true
	})
	return err
}
