package files

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"shoal/streams/disk"
)

// File is an open sealed file. It is safe for concurrent use.
type File struct {
	file   disk.File
	path   string
	remedy string // replaces the advice in errors, if set
	hash   Hash

	size    int64 // of the content
	rawSize int64
	frames  []int64 // the position of each frame, and the end of the last; nil for a plain file
}

// Open opens a file and checks its trailer and table, but none of its blocks. If the file is missing or
// unusable, the error wraps disk.ErrDamaged, disk.ErrVersion or disk.ErrForeign.
func Open(fs disk.FS, name string, hash Hash) (*File, error) {
	file, err := fs.Open(name)
	f := &File{file: file, path: fs.Path(name), hash: hash}
	if errors.Is(err, os.ErrNotExist) {
		return nil, f.damaged("%w", os.ErrNotExist)
	}
	if err != nil {
		return nil, err
	}
	if err := f.readLayout(); err != nil {
		file.Close()
		return nil, err
	}
	return f, nil
}

// readLayout checks the trailer and the table, and sets the sizes and the frames.
func (f *File) readLayout() (err error) {
	if f.rawSize, err = f.file.Size(); err != nil {
		return err
	}
	t := make([]byte, trailerSize)
	if err := f.read(t, max(0, f.rawSize-trailerSize)); err != nil {
		return err
	}
	f.size = int64(binary.LittleEndian.Uint64(t))
	switch v := binary.LittleEndian.Uint32(t[48:]); {
	case !isIntact(t, 0) || string(t[40:48]) != magic:
		return f.damaged("it has no valid trailer")
	case v != plainVersion && v != compressedVersion:
		return fmt.Errorf("%s was %w (format %d, not %d or %d): run that version", f.path, disk.ErrVersion, v, plainVersion, compressedVersion)
	case f.size < 0 || f.size > maxSize || v == plainVersion && trailerOffset(f.size)+trailerSize != f.rawSize:
		return f.damaged("it has the wrong size")
	case Hash(t[8:40]) != f.hash:
		return fmt.Errorf("%s is %w, or has the wrong name: %s", f.path, disk.ErrForeign, cmp.Or(f.remedy, "put the right file back"))
	case v == compressedVersion:
		return f.readTable()
	}
	return nil
}

func (f *File) damaged(format string, args ...any) error {
	return fmt.Errorf("%s is %w (%w): %s", f.path, disk.ErrDamaged, fmt.Errorf(format, args...), cmp.Or(f.remedy, "restore it from a backup"))
}

func (f *File) read(p []byte, offset int64) error {
	_, err := f.file.ReadAt(p, offset)
	if err == io.EOF {
		return f.damaged("it is cut off")
	}
	return err
}

// Size returns the size of the content.
func (f *File) Size() int64 { return f.size }

// ReadAt implements io.ReaderAt for the content. It checks each block that it touches, and makes one
// system call for each MiB or compressed frame.
func (f *File) ReadAt(p []byte, offset int64) (n int, err error) {
	if offset < 0 {
		return 0, fmt.Errorf("reading %s: negative offset", f.path)
	}
	if length := min(int64(len(p)), f.size-offset); length > 0 {
		skip := offset % blockContent
		err = f.eachBlock(offset/blockContent, blockCount(offset+length), func(b []byte) {
			n += copy(p[n:], b[skip:len(b)-checksumSize])
			skip = 0
		})
	}
	if err == nil && n < len(p) {
		err = io.EOF
	}
	return n, err
}

// Verify reads the whole file and checks the trailer, the table, all blocks and the hash.
func (f *File) Verify() error {
	fresh := *f // readers use f at the same time
	if err := fresh.readLayout(); err != nil {
		return err
	}
	return fresh.verifyBlocks()
}

func (f *File) verifyBlocks() error {
	h := sha256.New()
	err := f.eachBlock(0, blockCount(f.size), func(b []byte) { h.Write(b[len(b)-checksumSize:]) })
	if err == nil && finishHash(h, f.size) != f.hash {
		return f.damaged("its blocks do not match its hash")
	}
	return err
}

// eachBlock reads and checks the blocks in [block, end), and passes each with its checksum to visit.
func (f *File) eachBlock(block, end int64, visit func([]byte)) error {
	limit := min(end*blockSize, trailerOffset(f.size))
	buf := getBuffer(limit - block*blockSize)
	defer putBuffer(buf)
	for block < end {
		b := buf[:min(bufferSize, limit-block*blockSize)]
		if err := f.readBlocks(b, block*blockSize); err != nil {
			return err
		}
		for ; len(b) > 0; block++ {
			n := min(len(b), blockSize)
			if !isIntact(b[:n], block) {
				return f.damaged("wrong checksum in the block at offset %d", f.position(block*blockSize))
			}
			visit(b[:n])
			b = b[n:]
		}
	}
	return nil
}

// Close closes the file.
func (f *File) Close() error { return f.file.Close() }
