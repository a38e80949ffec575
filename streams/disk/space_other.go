//go:build !netbsd && !openbsd

package disk

import "golang.org/x/sys/unix"

// space returns the size of the file system of fd, and the bytes that an ordinary user can still write.
func space(fd int) (total, free int64, err error) {
	var s unix.Statfs_t
	err = unix.Fstatfs(fd, &s)
	return int64(s.Blocks) * int64(s.Bsize), int64(s.Bavail) * int64(s.Bsize), err
}
