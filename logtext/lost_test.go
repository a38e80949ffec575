package logtext

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// note formats the File's own log messages.
func note(_ slog.Level, text string) []byte { return []byte(text + "\n") }

// TestFullDisk simulates a temporarily full disk.
func TestFullDisk(t *testing.T) {
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Skip("there is no full disk here: ", err)
	}
	defer full.Close()
	path := filepath.Join(t.TempDir(), "log")
	f, err := OpenFile(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	f.SetRotation(Rotation{Format: note})
	write(t, f, "one\n")
	real := f.file
	f.file = full
	for range 3 {
		if _, err := f.Write([]byte("lost\n")); err == nil {
			t.Fatal("a write to a full disk succeeded")
		}
	}
	if lost, err := f.Check(); lost != 3 || err == nil {
		t.Errorf("%d lines are lost because of %v", lost, err)
	}
	f.file = real
	if lost, err := f.Check(); lost != 3 || err != nil {
		t.Errorf("when there is room, %d lines are lost because of %v", lost, err)
	}
	write(t, f, "two\n")
	want := "one\n3 lines are missing here, because of: write /dev/full: no space left on device\ntwo\n"
	if got := read(t, path); got != want {
		t.Errorf("the file has %q, want %q", got, want)
	}
}

// TestRemovedFile removes the file, and then its directory as well.
func TestRemovedFile(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "logs")
	path := filepath.Join(dir, "log")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	f, err := OpenFile(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	f.SetRotation(Rotation{Format: note})
	remove := func(path string) {
		if err := os.RemoveAll(path); err != nil {
			t.Fatal(err)
		}
	}

	remove(path)
	if _, err := f.Check(); err != nil {
		t.Fatal(err)
	}
	write(t, f, "one\n")
	if got := read(t, path); !strings.HasPrefix(got, "Began a new log file") || !strings.HasSuffix(got, "\none\n") {
		t.Errorf("the new file has %q", got)
	}

	remove(dir)
	if _, err := f.Check(); err == nil {
		t.Error("no error although the directory is missing")
	}
	if _, err := f.Write([]byte("lost\n")); err == nil {
		t.Error("a write without a directory succeeded")
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if lost, err := f.Check(); lost != 1 || err != nil {
		t.Errorf("%d lines are lost because of %v", lost, err)
	}
	if got := read(t, path); !strings.HasPrefix(got, "1 line is missing here") {
		t.Errorf("the newest file has %q", got)
	}

	// A renamed file stays in use until Reopen.
	if err := os.Rename(path, path+".1"); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Check(); err != nil {
		t.Fatal(err)
	}
	write(t, f, "two\n")
	if got := read(t, path+".1"); !strings.HasSuffix(got, "\ntwo\n") {
		t.Errorf("the moved file has %q", got)
	}
}
