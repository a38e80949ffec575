package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Dir is a directory on a real disk that only this process uses.
type Dir struct {
	path string
	dir  *os.File // holds the lock
}

// Open creates the directory if it is missing, and locks it until Close or the end of the process.
// The lock is on the directory itself, so it needs no space and nobody can delete it by mistake.
func Open(path string) (*Dir, error) {
	path, err := filepath.Abs(path)
	if err == nil {
		err = makeDir(path)
	}
	if err != nil {
		return nil, fmt.Errorf("creating the store directory: %w", err)
	}
	dir, err := os.OpenFile(path, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return nil, fmt.Errorf("opening the store directory: %w", err)
	}
	err = control(dir, "lock", func(fd int) error { return syscall.Flock(fd, syscall.LOCK_EX|syscall.LOCK_NB) })
	if errors.Is(err, syscall.EWOULDBLOCK) {
		err = fmt.Errorf("%s is %w: stop that server, or choose another store directory", path, ErrLocked)
	}
	if err != nil {
		dir.Close()
		return nil, err
	}
	return &Dir{path: path, dir: dir}, nil
}

// CheckAccess returns an error unless this process may read and write a directory and its files. It needs no lock.
func CheckAccess(path string) error {
	const readWrite = 6
	entries, err := os.ReadDir(path)
	paths := []string{path}
	for _, e := range entries {
		if e.Type().IsRegular() {
			paths = append(paths, filepath.Join(path, e.Name()))
		}
	}
	for _, path := range paths {
		if err := syscall.Access(path, readWrite); err != nil && err != syscall.ENOENT {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	return err
}

// makeDir is like os.MkdirAll, but the new directories survive a power cut.
func makeDir(path string) error {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := makeDir(filepath.Dir(path)); err != nil {
		return err
	}
	if err := os.Mkdir(path, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	parent, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer parent.Close()
	return parent.Sync()
}

// Close releases the lock. Open files stay open.
func (d *Dir) Close() error {
	// Closing is not enough: a child process shares the lock between its fork and its exec.
	err := control(d.dir, "unlock", func(fd int) error { return syscall.Flock(fd, syscall.LOCK_UN) })
	return errors.Join(err, d.dir.Close())
}

// Create implements FS.
func (d *Dir) Create(name string) (File, error) {
	return d.open(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
}

// Open implements FS.
func (d *Dir) Open(name string) (File, error) { return d.open(name, os.O_RDONLY) }

// OpenDirect implements FS.
func (d *Dir) OpenDirect(name string) (File, error) {
	f, err := d.open(name, os.O_RDWR|directFlag)
	if errors.Is(err, syscall.EINVAL) { // The file system has no direct I/O.
		return d.open(name, os.O_RDWR)
	}
	return f, err
}

func (d *Dir) open(name string, flags int) (File, error) {
	f, err := os.OpenFile(d.Path(name), flags, 0o600)
	if err != nil {
		return nil, err
	}
	return file{f}, nil
}

// Rename implements FS.
func (d *Dir) Rename(from, to string) error { return os.Rename(d.Path(from), d.Path(to)) }

// Remove implements FS.
func (d *Dir) Remove(name string) error { return os.Remove(d.Path(name)) }

// List implements FS.
func (d *Dir) List() ([]string, error) {
	entries, err := os.ReadDir(d.path)
	var names []string
	for _, e := range entries {
		if !e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// SyncDir implements FS.
func (d *Dir) SyncDir() error { return d.dir.Sync() }

// Free implements FS. It leaves out the blocks that are reserved for root.
func (d *Dir) Free() (int64, error) {
	var total, free int64
	err := control(d.dir, "statfs", func(fd int) (err error) {
		total, free, err = space(fd)
		return err
	})
	if err == nil && total == 0 { // The file system has no fixed size, like ramfs.
		return 1 << 50, nil
	}
	return free, err
}

// Path implements FS.
func (d *Dir) Path(name string) string { return filepath.Join(d.path, name) }

type file struct{ *os.File }

func (f file) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// control makes a system call on f, and repeats it if a signal interrupts it.
func control(f *os.File, op string, call func(fd int) error) error {
	raw, err := f.SyscallConn()
	if err != nil {
		return err
	}
	closed := raw.Control(func(fd uintptr) {
		for err = syscall.EINTR; err == syscall.EINTR; {
			err = call(int(fd))
		}
	})
	if closed != nil {
		err = closed
	}
	if err != nil {
		return &fs.PathError{Op: op, Path: f.Name(), Err: err}
	}
	return nil
}
