//go:build !linux

package disk

const directFlag = 0

// Sync uses os.File.Sync, because on macOS fdatasync does not reach the disk.
func (f file) Sync() error { return f.File.Sync() }

// Pace leaves the timing to the system, which has no call for it.
func (f file) Pace(offset, n int64) error { return nil }

// mapHuge uses the heap, because writes go through the page cache here.
func mapHuge(size int) (pages []byte, unmap func()) { return Pages(size / PageSize), nil }
