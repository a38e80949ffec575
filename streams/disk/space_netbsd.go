package disk

import "golang.org/x/sys/unix"

// space returns the size of the file system of fd, and the bytes that an ordinary user can still write.
func space(fd int) (total, free int64, err error) {
	var s unix.Statvfs_t
	err = unix.Fstatvfs(fd, &s)
	return int64(s.Blocks) * int64(s.Frsize), int64(s.Bavail) * int64(s.Frsize), err
}
