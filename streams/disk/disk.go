package disk

import (
	"errors"
	"io"
	"syscall"
	"unsafe"
)

// PageSize is the unit that a disk is expected to write completely or not at all.
const PageSize = 4096

// The reasons to refuse a store or one of its files. An error that wraps one of them names the file.
var (
	ErrLocked  = errors.New("locked by a running server")
	ErrDamaged = errors.New("damaged")
	ErrVersion = errors.New("written by another version of shoal")
	ErrForeign = errors.New("from another store")
)

// FS is a flat directory. It and its files are safe for concurrent use.
// Create, Rename and Remove are durable only after SyncDir.
type FS interface {
	// Create makes an empty file for reading and writing. It replaces a file of that name.
	Create(name string) (File, error)
	// Open opens a file for reading.
	Open(name string) (File, error)
	// OpenDirect opens a file for reading and writing, and bypasses the page cache where it can.
	// Offsets and lengths must be multiples of PageSize, and buffers must come from Pages or a Buffer.
	OpenDirect(name string) (File, error)
	// Rename renames a file atomically. It replaces a file of the new name.
	Rename(from, to string) error
	Remove(name string) error
	// List returns the names of the files, sorted.
	List() ([]string, error)
	SyncDir() error
	// Free returns the number of bytes that the disk has left.
	Free() (int64, error)
	// Path returns the full name of a file, for messages.
	Path(name string) string
}

// File is an open file. Writes are durable only after Sync.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	Size() (int64, error)
	// Sync makes the content and the size durable. After an error the content is unknown, and a
	// later success proves nothing.
	Sync() error
	// Pace starts to write n bytes at offset to the disk, and waits for the bytes before offset.
	// This keeps the disk's queue short for other files. It makes nothing durable.
	Pace(offset, n int64) error
}

// IsFull reports whether err means that the disk, a quota or the file size limit leaves no space.
func IsFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EFBIG)
}

// Pages returns a buffer of n pages whose address is a multiple of PageSize.
func Pages(n int) []byte {
	size := n * PageSize
	b := make([]byte, size)
	if padding(b, PageSize) != 0 {
		b = make([]byte, size+PageSize)
		b = b[padding(b, PageSize):]
	}
	return b[:size:size]
}

// padding returns the distance from the start of b to the next multiple of unit.
func padding(b []byte, unit uintptr) uintptr {
	return -uintptr(unsafe.Pointer(unsafe.SliceData(b))) % unit
}
