package transport

import (
	"syscall"
	"unsafe"
)

// sysRead and sysWrite are raw system calls on a non-blocking socket. Unlike [syscall.Read] and
// [syscall.Write], they do not notify the scheduler. That would keep the runtime's monitor awake, which costs
// more than a call of a few microseconds.

func sysRead(fd uintptr, b []byte) (int, error) {
	n, _, errno := syscall.RawSyscall(syscall.SYS_READ, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)))
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

func sysWrite(fd uintptr, b []byte) (int, error) {
	n, _, errno := syscall.RawSyscall(syscall.SYS_WRITE, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)))
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
