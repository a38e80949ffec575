package main

import "syscall"

// endWithParent makes the kernel kill a child when this program exits for any reason.
func endWithParent() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}
