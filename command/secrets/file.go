package secrets

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"shoal/command/console"
)

// ReadFile returns the secret in a file, without trailing newlines. label names the secret in warnings,
// as in "the cluster password".
func ReadFile(path, label string, log *slog.Logger) (string, error) {
	content, err := ReadRawFile(path, label, log)
	if err != nil {
		return "", err
	}
	secret := strings.TrimRight(content, "\r\n")
	if secret == "" {
		return "", fmt.Errorf("%s is empty", path)
	}
	return secret, nil
}

// ReadRawFile returns the content of a secret file and warns if other users can read or change it. It rejects
// another user's file in a world-writable directory.
func ReadRawFile(path, label string, log *slog.Logger) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", fmt.Errorf("cannot read %s: %w", path, console.Cause(err))
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return "", fmt.Errorf("cannot read %s: %w", path, console.Cause(err))
	}
	if owner := int(info.Sys().(*syscall.Stat_t).Uid); owner != 0 && owner != os.Geteuid() {
		if dir, err := os.Stat(filepath.Dir(path)); err == nil && dir.Mode().Perm()&0o002 != 0 {
			return "", fmt.Errorf("%s belongs to user %d, and its directory is world-writable: remove it, or choose another directory", path, owner)
		}
		log.Warn("Another user can read and change "+label+", change the owner of the file", "file", path, "user", owner)
	}
	if info.Mode().Perm()&0o007 != 0 {
		log.Warn("Everybody on this machine may read "+label+", change the mode of the file", "file", path)
	}
	content, err := io.ReadAll(file)
	if err != nil {
		return "", fmt.Errorf("cannot read %s: %w", path, console.Cause(err))
	}
	return string(content), nil
}

// CreateFile atomically creates a file with a secret that only this user can read. If the file exists,
// it leaves it unchanged and reports false.
func CreateFile(path, secret string) (made bool, err error) {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return false, nil // reading the file reports any error
	}
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return false, fmt.Errorf("cannot create %s: %w", dir, console.Cause(err))
	}
	file, err := os.CreateTemp(dir, "."+filepath.Base(path)+".*") // with mode 0600
	if err != nil {
		return false, fmt.Errorf("cannot write to %s: %w", dir, console.Cause(err))
	}
	defer os.Remove(file.Name())
	_, err = fmt.Fprintln(file, secret)
	if err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err == nil {
		err = os.Link(file.Name(), path) // fails if another server was faster
	}
	switch {
	case errors.Is(err, fs.ErrExist):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("cannot write %s: %w", path, console.Cause(err))
	}
	return true, nil
}
