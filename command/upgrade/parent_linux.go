package upgrade

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// asSibling returns the attributes that make a new process a child of this process's parent.
func asSibling() *syscall.SysProcAttr { return &syscall.SysProcAttr{Cloneflags: unix.CLONE_PARENT} }

// adoptOrphans makes this process the parent of descendants whose parent exits, so that it learns their exit status.
func adoptOrphans() { _ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }
