package disk

import "golang.org/x/sys/unix"

// space returns the size of the file system of fd, and the bytes that an ordinary user can still write.
func space(fd int) (total, free int64, err error) {
	var s unix.Statfs_t
	err = unix.Fstatfs(fd, &s)
	return int64(s.F_blocks) * int64(s.F_bsize), int64(s.F_bavail) * int64(s.F_bsize), err
}
