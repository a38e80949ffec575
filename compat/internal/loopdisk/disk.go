package loopdisk

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	ioctlShutdown = 0x8004587d // EXT4_IOC_SHUTDOWN
	noLogFlush    = 2          // EXT4_GOING_FLAGS_NOLOGFLUSH
	ioctlFreeze   = 0xc0045877 // FIFREEZE
)

// volume is an ext4 file system in an image file. Its loop device is released when it is unmounted.
type volume struct {
	image, dir string
	mounted    bool
}

func command(name string, args ...string) error {
	if text, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		line, _, _ := bytes.Cut(text, []byte("\n"))
		return fmt.Errorf("%s: %w: %s", name, err, line)
	}
	return nil
}

func (v *volume) create(size int64) error {
	if err := errors.Join(os.Mkdir(v.dir, 0o700), os.WriteFile(v.image, nil, 0o600), os.Truncate(v.image, size)); err != nil {
		return err
	}
	if err := command("mkfs.ext4", "-qF", "-b", "4096", "-m", "0", "-E", "lazy_journal_init=1", v.image); err != nil {
		return err
	}
	return v.mount()
}

func (v *volume) mount() error {
	err := command("mount", "-t", "ext4", "-o", "loop,noinit_itable", v.image, v.dir)
	v.mounted = err == nil
	return err
}

// unmount retries while the volume is busy, because the kernel releases a loop device's file in the background.
func (v *volume) unmount() error {
	for deadline := time.Now().Add(time.Minute); v.mounted; time.Sleep(5 * time.Millisecond) {
		err := unix.Unmount(v.dir, 0)
		if v.mounted = err != nil; v.mounted && (err != unix.EBUSY || time.Now().After(deadline)) {
			return fmt.Errorf("unmount %s: %w", v.dir, err)
		}
	}
	return nil
}

// open opens the root directory for an ioctl. It verifies that the directory is on the volume's own loop device,
// because the ioctl would otherwise stop a file system of the machine.
func (v *volume) open() (*os.File, error) {
	root, err := os.Open(v.dir)
	if err != nil {
		return nil, err
	}
	var stat unix.Stat_t
	if unix.Fstat(int(root.Fd()), &stat) == nil {
		image, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/loop/backing_file", unix.Major(stat.Dev), unix.Minor(stat.Dev)))
		if err == nil && strings.TrimSpace(string(image)) == v.image {
			return root, nil
		}
	}
	root.Close()
	return nil, fmt.Errorf("%s is not on the loop device of %s", v.dir, v.image)
}

// Disk is a file system whose device can lose power or hang. The image of the inner volume is a file on the outer
// volume, whose page cache plays the part of the device's write cache.
type Disk struct{ outer, inner volume }

// New creates and mounts a disk in dir, which is an absolute path without symbolic links.
func New(dir string, size int64) (*Disk, error) {
	d := &Disk{
		outer: volume{image: filepath.Join(dir, "outer.img"), dir: filepath.Join(dir, "outer")},
		inner: volume{image: filepath.Join(dir, "outer", "inner.img"), dir: filepath.Join(dir, "inner")},
	}
	if err := d.outer.create(2 * size); err != nil {
		return nil, err
	}
	if err := d.inner.create(size); err != nil {
		return nil, errors.Join(err, d.Unmount())
	}
	return d, nil
}

// Dir returns the mount point.
func (d *Disk) Dir() string { return d.inner.dir }

// Unmount releases the disk. Its image stays in the directory.
func (d *Disk) Unmount() error { return errors.Join(d.inner.unmount(), d.outer.unmount()) }

// Sync makes everything durable that has been written so far.
func (d *Disk) Sync() error { return command("sync", "-f", d.inner.dir, d.outer.dir) }

// CutPower calls halt, and immediately discards all writes that are not synced, including direct ones.
func (d *Disk) CutPower(halt func() error) error {
	root, err := d.outer.open()
	if err != nil {
		return err
	}
	defer root.Close()
	return errors.Join(halt(), os.NewSyscallError("shut down the file system", unix.IoctlSetPointerInt(int(root.Fd()), ioctlShutdown, noLogFlush)))
}

// RestorePower mounts the disk again. No process may have files open on it.
func (d *Disk) RestorePower() error {
	if err := d.Unmount(); err != nil {
		return err
	}
	if err := d.outer.mount(); err != nil {
		return err
	}
	return d.inner.mount()
}

// Hang blocks all writes to the device while during runs. A separate process ends the hang when its input is closed,
// so the device recovers even if this program is killed.
func (d *Disk) Hang(during func() error) error {
	root, err := d.outer.open()
	if err != nil {
		return err
	}
	defer root.Close()
	fsfreeze, err := exec.LookPath("fsfreeze")
	if err != nil {
		return err
	}
	thaw := exec.Command("sh", "-c", `read -r line; exec "$0" --unfreeze "$1"`, fsfreeze, d.outer.dir)
	thaw.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	input, err := thaw.StdinPipe()
	if err != nil {
		return err
	}
	if err := thaw.Start(); err != nil {
		return err
	}
	if err = os.NewSyscallError("freeze the file system", unix.IoctlSetInt(int(root.Fd()), ioctlFreeze, 0)); err == nil {
		err = during()
	}
	return errors.Join(err, input.Close(), thaw.Wait())
}

// Fill extends a file until the disk has no free block.
func (d *Disk) Fill() error {
	root, err := d.inner.open()
	if err != nil {
		return err
	}
	defer root.Close()
	f, err := os.OpenFile(d.filler(), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	_ = unix.Fallocate(int(f.Fd()), 0, 0, 1<<40) // fails, but quickly takes nearly all blocks
	for _, size := range []int{1 << 20, 4096} {
		block := make([]byte, size)
		for err = nil; err == nil; {
			_, err = f.Write(block)
		}
		if !errors.Is(err, unix.ENOSPC) {
			return err
		}
	}
	return nil
}

// Free removes the file that Fill wrote, if there is one.
func (d *Disk) Free() error { return os.RemoveAll(d.filler()) }

func (d *Disk) filler() string { return filepath.Join(d.inner.dir, "filler") }
