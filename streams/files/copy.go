package files

import (
	"fmt"
	"io"

	"shoal/streams/disk"
)

// Raw returns the bytes of the file as they are on the disk, unchecked, for Receive. Files with the same hash
// may differ in these bytes, so all parts of a copy must come from the same file.
func (f *File) Raw() *io.SectionReader { return io.NewSectionReader(f.file, 0, f.rawSize) }

// Receive reads the raw bytes of a file until r ends, and checks that they hold content of the given size and
// hash. Only then does it make the file durable under its name, and replace a file of that name. It stops
// reading when r is too long for that size.
//
// If the bytes are wrong, the error wraps disk.ErrDamaged, disk.ErrVersion or disk.ErrForeign. After an error no
// temporary file is left. A Writer for the same name may run at the same time, but no other Receive.
func Receive(fs disk.FS, name string, size int64, hash Hash, r io.Reader) error {
	temporary := name + ".copy" + unfinishedSuffix
	file, err := fs.Create(temporary)
	if err == nil {
		f := &File{file: file, path: "the copy", remedy: "copy it from another node", hash: hash}
		err = f.receive(r, size)
		file.Close()
	}
	if err == nil {
		err = fs.Rename(temporary, name)
	}
	if err == nil {
		err = fs.SyncDir()
	}
	if err != nil {
		fs.Remove(temporary) // If this fails, RemoveUnfinished finds the file.
		return fmt.Errorf("receive %s: %w", fs.Path(name), err)
	}
	return nil
}

// receive fills the empty file from r, checks it and syncs it.
func (f *File) receive(r io.Reader, size int64) error {
	limit := trailerOffset(size) + tableSize(size) + trailerSize
	buf := getBuffer(limit)
	defer putBuffer(buf)
	n, err := io.CopyBuffer(&pacedWriter{file: f.file}, io.LimitReader(r, limit+1), buf)
	if err != nil {
		return err
	}
	if n > limit {
		return f.damaged("it is too long for %d bytes of content", size)
	}
	if err := f.readLayout(); err != nil {
		return err
	}
	if f.size != size {
		return f.damaged("it has %d bytes of content, not %d", f.size, size)
	}
	if err := f.verifyBlocks(); err != nil {
		return err
	}
	return f.file.Sync()
}

// pacedWriter appends to a file and passes each MiB to the disk, so that the journal's syncs do not wait behind
// the whole file.
type pacedWriter struct {
	file        disk.File
	size, paced int64
}

func (w *pacedWriter) Write(p []byte) (int, error) {
	n, err := w.file.WriteAt(p, w.size)
	for w.size += int64(n); err == nil && w.size-w.paced >= bufferSize; w.paced += bufferSize {
		err = w.file.Pace(w.paced, bufferSize)
	}
	return n, err
}
