package logtext

import (
	"bytes"
	"os"
	"sync"
)

// File is a log file that can be reopened. This supports Unix log rotation, in which a tool renames the file
// and the server then creates a new file under the old name.
type File struct {
	path string

	mu       sync.Mutex // guards the fields below, and keeps lines whole
	file     *os.File
	partial  bool // the last write stopped in the middle of a line
	size     int  // size in bytes; -1 if it is not a regular file
	rotation Rotation
	shared   bool // see Share

	lost      int   // lost lines that are not yet reported in the file
	totalLost int   // lost lines since OpenFile
	err       error // the last write error; nil after recovery
	removed   bool  // the file was deleted and is not yet recreated
}

// OpenFile opens the file at path for appending, and creates it if necessary.
func OpenFile(path string) (*File, error) {
	file, err := open(path)
	if err != nil {
		return nil, err
	}
	return &File{path: path, file: file, size: sizeOf(file)}, nil
}

func open(path string) (*os.File, error) {
	// The log can contain client data, so it is not world-readable.
	return os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o640)
}

// sizeOf returns the size of a file, or -1 if it is not a regular file.
func sizeOf(file *os.File) int {
	if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
		return int(info.Size())
	}
	return -1
}

// Write appends line, which is one or more whole lines.
func (f *File) Write(line []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.shared {
		file, err := open(f.path)
		if err != nil {
			return 0, err
		}
		defer file.Close()
		return file.Write(line)
	}
	n := 0
	err := f.resume()
	if err == nil {
		n, err = f.write(line)
	}
	if err != nil {
		lines := bytes.Count(line, []byte{'\n'})
		f.lost, f.totalLost, f.err = f.lost+lines, f.totalLost+lines, err
	}
	if f.rotation.MaxSize > 0 && f.size > f.rotation.MaxSize {
		f.rotate()
	}
	return n, err
}

// write appends line to the file. The caller holds mu.
func (f *File) write(line []byte) (int, error) {
	if f.partial {
		// End the partial line that a failed write left, for example on a full disk.
		if _, err := f.file.Write([]byte{'\n'}); err != nil {
			return 0, err
		}
		f.partial = false
	}
	n, err := f.file.Write(line)
	f.partial = n > 0 && n < len(line)
	if f.size >= 0 {
		f.size += n
	}
	return n, err
}

// Reopen opens the path again. If that fails, the old file remains in use.
func (f *File) Reopen() error {
	file, err := open(f.path)
	if err != nil {
		return err
	}
	f.mu.Lock()
	old, closed := f.file, f.shared
	f.file, f.partial, f.size, f.removed, f.shared = file, false, sizeOf(file), false, false
	f.mu.Unlock()
	if closed {
		return nil
	}
	return old.Close()
}

// Share leaves the rotation of a regular file to another process, until [File.Reopen]. Each write opens the path, so
// that no line goes to a renamed file and no deleted file stays on the disk.
func (f *File) Share() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.size >= 0 {
		f.shared = true
		f.file.Close()
	}
}

// Close closes the file.
func (f *File) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.shared {
		return nil
	}
	return f.file.Close()
}
