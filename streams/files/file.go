package files

import (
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
	file disk.File
	path string
	size int64
	hash Hash
}

// Open opens a file and checks its trailer, but none of its blocks. If the file is missing or unusable,
// the error wraps disk.ErrDamaged, disk.ErrVersion or disk.ErrForeign.
func Open(fs disk.FS, name string, hash Hash) (*File, error) {
	file, err := fs.Open(name)
	f := &File{file: file, path: fs.Path(name), hash: hash}
	if errors.Is(err, os.ErrNotExist) {
		return nil, f.damaged("%w", os.ErrNotExist)
	}
	if err != nil {
		return nil, err
	}
	if f.size, err = f.readTrailer(); err != nil {
		file.Close()
		return nil, err
	}
	return f, nil
}

// readTrailer checks the trailer and returns the size of the content.
func (f *File) readTrailer() (int64, error) {
	total, err := f.file.Size()
	if err != nil {
		return 0, err
	}
	t := make([]byte, trailerSize)
	if err := f.read(t, max(0, total-trailerSize)); err != nil {
		return 0, err
	}
	size, v := int64(binary.LittleEndian.Uint64(t)), binary.LittleEndian.Uint32(t[48:])
	switch {
	case !isIntact(t, 0) || string(t[40:48]) != magic:
		return 0, f.damaged("it has no valid trailer")
	case v != version:
		return 0, fmt.Errorf("%s was %w (format %d, not %d): run that version", f.path, disk.ErrVersion, v, version)
	case size < 0 || size > total || trailerOffset(size)+trailerSize != total:
		return 0, f.damaged("it has the wrong size")
	case Hash(t[8:40]) != f.hash:
		return 0, fmt.Errorf("%s is %w, or has the wrong name: put the right file back", f.path, disk.ErrForeign)
	}
	return size, nil
}

func (f *File) damaged(format string, args ...any) error {
	return fmt.Errorf("%s is %w (%w): restore it from a backup", f.path, disk.ErrDamaged, fmt.Errorf(format, args...))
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
// system call for each MiB.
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

// Verify reads the whole file and checks the trailer, all blocks and the hash.
func (f *File) Verify() error {
	if _, err := f.readTrailer(); err != nil {
		return err
	}
	h := sha256.New()
	err := f.eachBlock(0, blockCount(f.size), func(b []byte) { h.Write(b[len(b)-checksumSize:]) })
	if err == nil && finishHash(h, f.size) != f.hash {
		return f.damaged("its blocks do not match its hash")
	}
	return err
}

// eachBlock reads and checks the blocks in [block, end), and passes each with its checksum to visit.
func (f *File) eachBlock(block, end int64, visit func([]byte)) error {
	buf := buffers.Get().(*buffer)
	defer buffers.Put(buf)
	limit := min(end*blockSize, trailerOffset(f.size))
	for block < end {
		b := buf[:min(bufferSize, limit-block*blockSize)]
		if err := f.read(b, block*blockSize); err != nil {
			return err
		}
		for ; len(b) > 0; block++ {
			n := min(len(b), blockSize)
			if !isIntact(b[:n], block) {
				return f.damaged("wrong checksum in the block at offset %d", block*blockSize)
			}
			visit(b[:n])
			b = b[n:]
		}
	}
	return nil
}

// Close closes the file.
func (f *File) Close() error { return f.file.Close() }
