package logtext

import (
	"fmt"
	"log/slog"
	"syscall"
)

// Check tries to recover from write errors, and on success logs the number of missing lines. It returns the
// number of lines lost since OpenFile, and the current error, if any. It recreates a deleted file. A renamed
// file stays in use until [File.Reopen].
func (f *File) Check() (lost int, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.removed = f.removed || f.isRemoved()
	if err := f.resume(); err != nil {
		f.err = err
	}
	return f.totalLost, f.err
}

// isRemoved reports whether the open file has been deleted.
func (f *File) isRemoved() bool {
	info, err := f.file.Stat()
	if err != nil {
		return false
	}
	s, ok := info.Sys().(*syscall.Stat_t)
	return ok && s.Nlink == 0
}

// resume recreates a deleted file and logs the number of lost lines, if any. The caller holds mu.
func (f *File) resume() error {
	if f.removed {
		file, err := open(f.path)
		if err != nil {
			return err
		}
		f.file.Close()
		f.file, f.partial, f.size, f.removed = file, false, sizeOf(file), false
		if f.lost == 0 {
			f.err = nil
			f.log(slog.LevelWarn, "Began a new log file, the old one was deleted")
		}
	}
	if f.lost == 0 {
		return nil
	}
	if f.rotation.Format != nil {
		lines := "lines are"
		if f.lost == 1 {
			lines = "line is"
		}
		text := fmt.Sprintf("%d %s missing here, because of: %v", f.lost, lines, f.err)
		if _, err := f.write(f.rotation.Format(slog.LevelWarn, text)); err != nil {
			return err
		}
	}
	f.lost, f.err = 0, nil
	return nil
}
