package systemd

import (
	"os"
	"slices"
	"strconv"
)

// IsMain reports whether this process is the main process of a service, and can name another one.
func (n *Notifier) IsMain() bool {
	// A container runtime or a supervisor may have passed its own socket on.
	if n.socket == "" || os.Getpid() == 1 || os.Getenv("container") != "" {
		return false
	}
	pid := os.Getenv("SYSTEMD_EXEC_PID")
	return pid == "" || pid == strconv.Itoa(os.Getpid())
}

// SuccessorEnv returns the environment for a process that will replace this one. It lacks the variables that limit
// notifications to this process.
func (n *Notifier) SuccessorEnv() []string {
	pid := strconv.Itoa(os.Getpid())
	return slices.DeleteFunc(os.Environ(), func(v string) bool { return v == "WATCHDOG_PID="+pid || v == "SYSTEMD_EXEC_PID="+pid })
}

// HandOver makes pid the main process. The service manager ignores this process from then on.
func (n *Notifier) HandOver(pid int) { n.send("MAINPID=" + strconv.Itoa(pid)) }
