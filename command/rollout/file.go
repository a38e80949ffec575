package rollout

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"shoal/command/console"
	"shoal/command/upgrade"
)

// filePrefix begins the name of every program that a call may name.
const filePrefix = "shoal"

// status describes the process and the program in file. Calls come over the network, so they must not make the server
// run or read any file that they like: only its own, or one that an administrator has installed beside it.
func (s *Service) status(file string) (upgrade.Status, error) {
	own := s.upgrader.Status("")
	if file == "" || file == own.Path {
		return own, nil
	}
	dir, name := filepath.Dir(own.Path), filepath.Base(file)
	if !filepath.IsAbs(file) || file != filepath.Join(dir, name) || !strings.HasPrefix(name, filePrefix) {
		return own, fmt.Errorf("with --all, FILE must be in %s beside the server's program, and its name must begin with %q", dir, filePrefix)
	}
	if err := checkOwner(file); err != nil {
		own.Path, own.FileDigest, own.Obstacle = file, "", fmt.Sprintf("%s: %v", file, console.Cause(err))
		return own, nil
	}
	return s.upgrader.Status(file), nil
}

// checkOwner returns an error if any user could have written file, as in a shared directory like /tmp.
func checkOwner(file string) error {
	info, err := os.Lstat(file)
	if err != nil {
		return err
	}
	dir, err := os.Stat(filepath.Dir(file))
	if err != nil {
		return err
	}
	owner := func(info os.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }
	switch {
	case !info.Mode().IsRegular():
		return errors.New("is not a regular file")
	case info.Mode()&0o002 != 0 || dir.Mode()&(0o002|os.ModeSticky) == 0o002:
		return errors.New("every user may change it")
	case !slices.Contains([]int{0, os.Geteuid(), owner(dir)}, owner(info)):
		return errors.New("must belong to root, to the server's user or to the owner of its directory")
	}
	return nil
}
