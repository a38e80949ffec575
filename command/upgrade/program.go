package upgrade

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"

	"shoal/command/console"
)

// programPath returns the path by which a program was started. It keeps symbolic links, so that an upgrade follows a
// link that has been changed since. executable is the fallback, because the parent can put anything in arg0.
func programPath(arg0, executable string) string {
	path, err := exec.LookPath(arg0)
	if err == nil {
		path, err = filepath.Abs(path)
	}
	if err != nil {
		return executable
	}
	named, _ := os.Stat(path)
	if running, err := os.Stat(executable); err == nil && !os.SameFile(named, running) {
		return executable
	}
	return path
}

// digest returns the SHA-256 of a file, or "" if it cannot be read.
func digest(file *os.File) string {
	h := sha256.New()
	if _, err := io.Copy(h, io.NewSectionReader(file, 0, math.MaxInt64)); err != nil {
		return ""
	}
	return hex.EncodeToString(h.Sum(nil))
}

// checkProgram returns an error unless path is a file that this user may run.
func checkProgram(path string) error {
	if !filepath.IsAbs(path) {
		return fmt.Errorf("%s is not an absolute path", path)
	}
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("the server finds no file %s", path)
	case err == nil && !info.Mode().IsRegular():
		return fmt.Errorf("%s is not a file", path)
	case err == nil:
		err = unix.Access(path, unix.X_OK)
	}
	if err != nil {
		return startError(path, err)
	}
	return nil
}

// startError explains why the system does not run an existing file.
func startError(path string, err error) error {
	switch {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("the server's user (%d) may not run %s, check the permissions of the file and its directories", os.Getuid(), path)
	case errors.Is(err, syscall.ETXTBSY):
		return fmt.Errorf("%s is still being written, try again", path)
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s needs an interpreter or loader that this machine does not have", path)
	case errors.Is(err, syscall.ENOEXEC) && isBinary(path):
		return fmt.Errorf("%s is damaged or built for another kind of machine, this one needs %s/%s", path, runtime.GOOS, runtime.GOARCH)
	case errors.Is(err, syscall.ENOEXEC):
		return fmt.Errorf("%s is not a program", path)
	}
	return fmt.Errorf("cannot run %s: %w", path, console.Cause(err))
}

// isBinary reports whether a file begins like an ELF, Mach-O or Windows program.
func isBinary(path string) bool {
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	magic, _ := io.ReadAll(io.LimitReader(file, 4))
	return string(magic) == "\x7fELF" || string(magic) == "\xcf\xfa\xed\xfe" || bytes.HasPrefix(magic, []byte("MZ"))
}

// digestCache remembers the digest of one file, because peers poll for it.
type digestCache struct{ last atomic.Pointer[fileDigest] }

type fileDigest struct {
	stat   unix.Stat_t
	digest string
}

// of returns the digest of the file at path, or "" if it cannot be read.
func (c *digestCache) of(path string) string {
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close()
	var now fileDigest
	err = unix.Fstat(int(file.Fd()), &now.stat)
	if last := c.last.Load(); err == nil && last != nil && last.stat == now.stat {
		return last.digest
	}
	now.digest = digest(file)
	c.last.Store(&now)
	return now.digest
}
