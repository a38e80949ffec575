package files

import (
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"os"

	"shoal/streams/disk"
)

// Writer writes a new file under a temporary name. After an error, all later calls return that error,
// so it is enough to check Commit.
type Writer struct {
	fs     disk.FS
	name   string
	file   disk.File // nil after Commit or Abort
	buf    []byte    // complete blocks, then the content of the open block
	offset int64     // the position of buf in a plain file
	size   int64
	hash   hash.Hash
	packer packer
	err    error
}

// Create starts a file. The caller must call Commit or Abort.
func Create(fs disk.FS, name string) (*Writer, error) {
	f, err := fs.Create(name + unfinishedSuffix)
	if err != nil {
		return nil, err
	}
	return &Writer{fs: fs, name: name, file: f, buf: getBuffer(bufferSize)[:0], hash: sha256.New()}, nil
}

// Compress compresses the parts of the content for which wanted returns true. It changes neither the hash nor
// the size or any offset of the content. Call it before the first Write.
func (w *Writer) Compress(wanted func(offset, n int64) bool) { w.packer.wanted = wanted }

// Saved returns the number of bytes that compression has saved. It is final after Commit.
func (w *Writer) Saved() int64 { return w.packer.saved }

// Size returns the number of bytes written, which is the offset of the next one for File.ReadAt.
func (w *Writer) Size() int64 { return w.size }

// Write appends p to the content. It is buffered, so small writes are cheap.
func (w *Writer) Write(p []byte) (n int, err error) {
	for n < len(p) && w.err == nil {
		room := blockContent - len(w.buf)%blockSize
		c := min(room, len(p)-n)
		w.buf = append(w.buf, p[n:n+c]...)
		if n += c; c == room {
			w.endBlock()
		}
	}
	w.size += int64(n)
	return n, w.err
}

func (w *Writer) endBlock() {
	start := len(w.buf) / blockSize * blockSize
	sum := checksum(w.buf[start:], (w.offset+int64(start))/blockSize)
	w.buf = binary.LittleEndian.AppendUint32(w.buf, sum)
	w.hash.Write(w.buf[len(w.buf)-checksumSize:])
	if len(w.buf) < bufferSize {
		return
	}
	b, position := w.packer.pack(w.buf, w.offset)
	// If the disk got the whole file at once, the syncs of the journal would wait behind it.
	if _, w.err = w.file.WriteAt(b, position); w.err == nil {
		w.err = w.file.Pace(position, int64(len(b)))
	}
	w.buf, w.offset = w.buf[:0], w.offset+bufferSize
}

// Commit makes the file durable under its name, and replaces a file of that name.
// After an error no temporary file is left.
func (w *Writer) Commit() (Hash, error) {
	defer w.Abort()
	if w.err == nil && len(w.buf)%blockSize != 0 {
		w.endBlock()
	}
	if w.err != nil {
		return Hash{}, w.err
	}
	h := finishHash(w.hash, w.size)
	b, position := w.packer.pack(w.buf, w.offset)
	if _, err := w.file.WriteAt(w.packer.appendEnd(b, w.size, h), position); err != nil {
		return Hash{}, err
	}
	if err := w.file.Sync(); err != nil {
		return Hash{}, err
	}
	if err := w.fs.Rename(w.name+unfinishedSuffix, w.name); err != nil {
		return Hash{}, err
	}
	w.close()
	return h, w.fs.SyncDir()
}

// Abort discards the file. It does nothing after Commit.
func (w *Writer) Abort() {
	if w.file != nil {
		w.close()
		w.fs.Remove(w.name + unfinishedSuffix) // If this fails, RemoveUnfinished finds the file.
	}
}

func (w *Writer) close() {
	w.file.Close()
	putBuffer(w.buf)
	w.file, w.buf, w.err = nil, nil, os.ErrClosed
}
