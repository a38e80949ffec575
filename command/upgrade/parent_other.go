//go:build !linux

package upgrade

import "syscall"

// asSibling returns no attributes. Only systemd needs a sibling.
func asSibling() *syscall.SysProcAttr { return nil }

// adoptOrphans does nothing. The waiter learns of an exit from the lifeline.
func adoptOrphans() {}
