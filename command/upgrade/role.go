package upgrade

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// The names that processes which do not serve have in the process list of Linux.
const (
	roleNext   = "(shoal-next)"
	roleRelay  = "(shoal-relay)"
	roleWaiter = "(shoal-waiter)"
)

// setName renames this process, where the system allows it.
func setName(name string) {
	if file, err := os.OpenFile("/proc/self/comm", os.O_WRONLY, 0); err == nil {
		defer file.Close()
		_, _ = file.WriteString(name)
	}
}

// nameOf returns the name of a process, given as a PID or as "self".
func nameOf(process any) string {
	name, _ := os.ReadFile(fmt.Sprintf("/proc/%v/comm", process))
	return strings.TrimSuffix(string(name), "\n")
}

// IsHelper reports whether a process has handed its server over, or has not taken over yet.
func IsHelper(pid int) bool {
	return slices.Contains([]string{roleNext, roleRelay, roleWaiter}, nameOf(pid))
}

// FirstProgram returns the name of a server's first program if args belong to a process that an upgrade has started,
// and "" otherwise.
func FirstProgram(args []string) string {
	if len(args) < 2 || !strings.HasPrefix(args[1], successorFlag) {
		return ""
	}
	return strings.TrimPrefix(args[1], successorFlag)
}
