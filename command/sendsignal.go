package command

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"shoal/command/console"
	"shoal/command/upgrade"
)

// signalCommands maps the commands of --signal to signals.
func signalCommands() map[string]syscall.Signal {
	return map[string]syscall.Signal{
		"stop":   syscall.SIGKILL,
		"quit":   syscall.SIGINT,
		"term":   syscall.SIGTERM,
		"reopen": syscall.SIGUSR1,
		"reload": syscall.SIGHUP,
		"ldm":    syscall.SIGUSR2,
	}
}

// sendSignal executes --signal. request is COMMAND, COMMAND=PID, COMMAND=PREFIX* or COMMAND=PIDFILE.
func sendSignal(request string) error {
	command, target, targeted := strings.Cut(request, "=")
	commands := signalCommands()
	sig, ok := commands[command]
	if !ok {
		known := slices.Sorted(maps.Keys(commands))
		return fmt.Errorf("--signal: %q is not a command, use %s", command, strings.Join(known, ", "))
	}
	pids, err := signalTargets(target, targeted)
	if err != nil {
		return fmt.Errorf("--signal: %w", err)
	}
	for _, pid := range pids {
		err = errors.Join(err, signalProcess(pid, sig))
	}
	return err
}

// signalTargets returns the processes that target names, or the only server if there is no target.
func signalTargets(target string, targeted bool) ([]int, error) {
	prefix, all := strings.CutSuffix(target, "*")
	if targeted && !all {
		pid, err := resolvePID(target)
		return []int{pid}, err
	}
	pids, err := findServers(prefix)
	switch {
	case err != nil:
		return nil, err
	case len(pids) == 0 && prefix != "":
		return nil, fmt.Errorf("no server has a process ID that begins with %s", console.Quote(prefix))
	case len(pids) == 0:
		return nil, fmt.Errorf("no %s server is running", ownName())
	case len(pids) > 1 && !all:
		list := strings.ReplaceAll(strings.Trim(fmt.Sprint(pids), "[]"), " ", ", ")
		return nil, fmt.Errorf("%d servers are running, add =PID with one of %s", len(pids), list)
	}
	return pids, nil
}

func signalProcess(pid int, sig syscall.Signal) error {
	switch err := syscall.Kill(pid, sig); {
	case errors.Is(err, syscall.ESRCH):
		return fmt.Errorf("--signal: there is no process %d", pid)
	case errors.Is(err, syscall.EPERM):
		return fmt.Errorf("--signal: process %d belongs to another user", pid)
	case err != nil:
		return fmt.Errorf("--signal: process %d: %w", pid, err)
	}
	return nil
}

// resolvePID returns the process ID for target, which is a number or a pid file.
func resolvePID(target string) (int, error) {
	if pid, err := strconv.Atoi(target); err == nil {
		// Zero and negative numbers would address process groups.
		if pid < 1 {
			return 0, fmt.Errorf("%d is not a process ID", pid)
		}
		return pid, nil
	}
	content, err := os.ReadFile(target)
	if err != nil {
		return 0, fmt.Errorf("%s is neither a process ID nor a pid file that can be read: %w", console.Quote(target), console.Cause(err))
	}
	pid, err := strconv.Atoi(string(bytes.TrimSpace(content)))
	if err != nil || pid < 1 {
		return 0, fmt.Errorf("%s does not contain a process ID", target)
	}
	// A killed server leaves its pid file behind, and another program may have reused the ID.
	if name, err := executable(pid); err == nil && !isOwnProgram(pid, name) {
		return 0, fmt.Errorf("%s names process %d, which is %s; remove the file if it is stale", target, pid, name)
	}
	return pid, nil
}

// findServers returns the servers that run the same executable as this process, and whose IDs begin with prefix.
func findServers(prefix string) ([]int, error) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, errors.New("this system does not list its processes, add =PID or =PIDFILE")
	}
	var found []int
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil || pid == os.Getpid() || !strings.HasPrefix(entry.Name(), prefix) {
			continue
		}
		if name, err := executable(pid); err == nil && isOwnProgram(pid, name) && isServer(pid) {
			found = append(found, pid)
		}
	}
	slices.Sort(found) // the directory has 1023 before 996
	return found, nil
}

// executable returns the file name of the program that a process runs.
func executable(pid int) (string, error) {
	path, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
	if err != nil {
		return "", err
	}
	// An upgrade replaces the file of a running server.
	return filepath.Base(strings.TrimSuffix(path, " (deleted)")), nil
}

func ownName() string {
	if name, err := executable(os.Getpid()); err == nil {
		return name
	}
	return filepath.Base(os.Args[0])
}

// isOwnProgram reports whether a process, whose program is called name, runs this program or was upgraded from it.
func isOwnProgram(pid int, name string) bool {
	return name == ownName() || upgrade.FirstProgram(argsOf(pid)) == ownName()
}

// argsOf returns the command line of a process, or nil.
func argsOf(pid int) []string {
	cmdline, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	if err != nil {
		return nil
	}
	return strings.Split(strings.TrimSuffix(string(cmdline), "\x00"), "\x00")
}

// isServer reports whether a shoal process is a server rather than another command. A server has no arguments
// or starts with a flag.
func isServer(pid int) bool {
	args := argsOf(pid)
	if args == nil || upgrade.IsHelper(pid) {
		return false
	}
	if len(args) == 1 {
		return true
	}
	if !strings.HasPrefix(args[1], "-") {
		return false
	}
	return !slices.ContainsFunc(args[1:], func(arg string) bool {
		name, _, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		return strings.HasPrefix(arg, "-") && (name == "signal" || name == "sl")
	})
}
