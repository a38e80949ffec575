package logtext

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Rotation configures when a [File] is rotated and how many files are kept.
type Rotation struct {
	// MaxSize is the size in bytes above which the file is rotated. 0 disables rotation.
	MaxSize int
	// MaxFiles is the maximum number of files, including the current one. 0 means no limit.
	MaxFiles int
	// Format formats one of the File's own messages as a log line, including the newline.
	Format func(level slog.Level, text string) []byte
}

// backupLayout is the time layout of a backup file's suffix.
const backupLayout = "2006.01.02.15.04.05.000000000"

// SetRotation sets the rotation policy. Only regular files are rotated.
func (f *File) SetRotation(r Rotation) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.rotation = r
}

// rotate renames the file and starts a new one. If that fails, the old file remains in use, and the next
// attempt follows after another MaxSize bytes. The caller holds mu.
func (f *File) rotate() {
	f.size = 0
	old := f.path + "." + time.Now().Format(backupLayout)
	err := os.Rename(f.path, old)
	gone := errors.Is(err, fs.ErrNotExist)
	var file *os.File
	if err == nil || gone {
		file, err = open(f.path)
		if err != nil && !gone {
			if err := os.Rename(old, f.path); err != nil {
				f.log(slog.LevelError, fmt.Sprintf("The log file is now called %s: %v", old, err))
			}
		}
	}
	if err != nil {
		f.log(slog.LevelError, fmt.Sprintf("Cannot rotate the log file, it remains in use: %v", err))
		return
	}
	f.file.Close()
	f.file, f.partial = file, false
	if gone {
		f.log(slog.LevelWarn, "Began a new log file, the old one was deleted or renamed")
	} else {
		f.log(slog.LevelInfo, fmt.Sprintf("Rotated log, backup saved as %q", old))
	}
	if f.rotation.MaxFiles > 0 {
		f.purge()
	}
}

// purge removes the oldest backups above the limit. The caller holds mu.
func (f *File) purge() {
	dir, prefix := filepath.Dir(f.path), filepath.Base(f.path)+"."
	entries, err := os.ReadDir(dir)
	if err != nil {
		f.log(slog.LevelError, fmt.Sprintf("Cannot list old log files: %v", err))
		return
	}
	var old []string
	for _, e := range entries {
		stamp, ok := strings.CutPrefix(e.Name(), prefix)
		if _, err := time.Parse(backupLayout, stamp); ok && err == nil && !e.IsDir() {
			old = append(old, filepath.Join(dir, e.Name()))
		}
	}
	slices.Sort(old)
	for _, path := range old[:max(0, len(old)-(f.rotation.MaxFiles-1))] {
		if err := os.Remove(path); err != nil {
			f.log(slog.LevelError, fmt.Sprintf("Cannot remove an old log file: %v", err))
			return
		}
		f.log(slog.LevelInfo, fmt.Sprintf("Purged log file %q", path))
	}
}

// log writes one of the File's own messages. The caller holds mu.
func (f *File) log(level slog.Level, text string) {
	if f.rotation.Format != nil {
		_, _ = f.write(f.rotation.Format(level, text))
	}
}
