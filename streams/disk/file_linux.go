package disk

import (
	"errors"

	"golang.org/x/sys/unix"
)

const directFlag = unix.O_DIRECT

// Sync leaves out the timestamps, so overwriting a block does not involve the file system's journal.
func (f file) Sync() error { return control(f.File, "sync", unix.Fdatasync) }

func (f file) Pace(offset, n int64) error {
	err := control(f.File, "write", func(fd int) error {
		err := unix.SyncFileRange(fd, offset, n, unix.SYNC_FILE_RANGE_WRITE)
		if err != nil || offset == 0 {
			return err
		}
		return unix.SyncFileRange(fd, 0, offset, unix.SYNC_FILE_RANGE_WAIT_BEFORE)
	})
	// Some sandboxes lack the call. Other errors count, because Sync would not report them again.
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, unix.EPERM) {
		return nil
	}
	return err
}

// mapHuge returns size bytes, in huge pages if possible. They are outside the heap, which would keep the advice
// for later objects.
func mapHuge(size int) (pages []byte, unmap func()) {
	all, err := unix.Mmap(-1, 0, size+hugePageSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		return Pages(size / PageSize), nil
	}
	pages = all[padding(all, hugePageSize):][:size]
	unix.Madvise(pages, unix.MADV_HUGEPAGE) // If this fails, the pages have the normal size.
	return pages, func() { unix.Munmap(all) }
}
