package command

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"

	"shoal/command/console"
)

// pidFile is the file that holds the process ID.
type pidFile struct {
	path    string
	file    *os.File
	created bool
}

// openPIDFile checks that path is writable but keeps its content. If this server fails to start, the file may
// belong to another running server.
func openPIDFile(path string) (*pidFile, error) {
	_, err := os.Stat(path)
	created := errors.Is(err, fs.ErrNotExist)
	file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, fmt.Errorf("--pid: cannot write %s: %w", path, console.Cause(err))
	}
	return &pidFile{path: path, file: file, created: created}, nil
}

// write stores the process ID.
func (p *pidFile) write() error {
	pid := strconv.Itoa(os.Getpid())
	info, err := p.file.Stat()
	// The file is emptied only if necessary, because scripts may read it during an upgrade.
	if err == nil && info.Size() > int64(len(pid)) {
		err = p.file.Truncate(0)
	}
	if err == nil {
		_, err = p.file.WriteString(pid)
	}
	if err = errors.Join(err, p.file.Close()); err != nil {
		return fmt.Errorf("--pid: cannot write %s: %w", p.path, console.Cause(err))
	}
	p.created = false
	return nil
}

// remove deletes the file if it belongs to this process.
func (p *pidFile) remove() {
	p.file.Close()
	content, err := os.ReadFile(p.path)
	if err == nil && (p.created && len(content) == 0 || string(content) == strconv.Itoa(os.Getpid())) {
		os.Remove(p.path)
	}
}
