package files

import (
	"fmt"
	"slices"
	"strings"

	"shoal/streams/disk"
)

const (
	unfinishedSuffix = ".tmp"
	asideSuffix      = ".aside"
)

// List returns the sorted names that begin with prefix, except files that are unfinished or moved aside.
func List(fs disk.FS, prefix string) ([]string, error) {
	names, err := fs.List()
	return slices.DeleteFunc(names, func(name string) bool {
		return !strings.HasPrefix(name, prefix) || strings.HasSuffix(name, unfinishedSuffix) || strings.HasSuffix(name, asideSuffix)
	}), err
}

// Remove deletes files durably. An open File stays readable.
func Remove(fs disk.FS, names ...string) error {
	if len(names) == 0 {
		return nil
	}
	for _, name := range names {
		if err := fs.Remove(name); err != nil {
			return err
		}
	}
	return fs.SyncDir()
}

// RemoveUnfinished deletes the temporary files that a crash has left of names that begin with prefix.
// No Writer or Receive for such a name may be running.
func RemoveUnfinished(fs disk.FS, prefix string) error {
	names, err := fs.List()
	if err != nil {
		return err
	}
	return Remove(fs, slices.DeleteFunc(names, func(name string) bool {
		return !strings.HasPrefix(name, prefix) || !strings.HasSuffix(name, unfinishedSuffix)
	})...)
}

// MoveAside hides a file from List and returns its new name. It never replaces another file.
func MoveAside(fs disk.FS, name string) (string, error) {
	names, err := fs.List()
	if err != nil {
		return "", err
	}
	aside := name + asideSuffix
	for i := 2; slices.Contains(names, aside); i++ {
		aside = fmt.Sprintf("%s.%d%s", name, i, asideSuffix)
	}
	if err := fs.Rename(name, aside); err != nil {
		return "", err
	}
	return aside, fs.SyncDir()
}
