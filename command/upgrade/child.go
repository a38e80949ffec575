package upgrade

import (
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"shoal/node/handover"
)

// child is a new program that this process has started.
type child struct {
	*os.Process
	output *os.File // what it writes before it has proved to be a shoal
}

// startChild starts the program at path in the current directory, and returns a connection to it. The program
// is called by the same name as this one, because its defaults and its ports file depend on the name.
func startChild(path string, args, env []string, sys *syscall.SysProcAttr) (_ *child, _ *net.UnixConn, err error) {
	if err := checkProgram(path); err != nil {
		return nil, nil, err
	}
	ours, theirs, err := handover.Pair()
	if err != nil {
		return nil, nil, startError(path, err)
	}
	defer func() {
		theirs.Close()
		if err != nil {
			ours.Close()
			err = startError(path, err)
		}
	}()
	socket, err := theirs.File()
	if err != nil {
		return nil, nil, err
	}
	defer socket.Close()
	output, w, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	defer w.Close()
	process, err := os.StartProcess(path, append(os.Args[:1:1], args...), &os.ProcAttr{Env: env, Sys: sys,
		Files: []*os.File{os.Stdin, w, w, connFD: socket, stdoutFD: os.Stdout, stderrFD: os.Stderr}})
	if err != nil {
		output.Close()
		return nil, nil, err
	}
	return &child{process, output}, ours, nil
}

// kill ends the child and reaps it. It returns how the child ended, and the first line that it wrote.
func (c *child) kill() (end, line string) {
	defer c.release()
	_ = c.Kill()
	end = "exited"
	if state, err := c.Wait(); err == nil { // a sibling is reaped by its parent
		end = fmt.Sprintf("exited with status %d", state.ExitCode())
		if status := state.Sys().(syscall.WaitStatus); status.Signaled() {
			end = fmt.Sprintf("was ended by signal %d (%v)", status.Signal(), status.Signal())
		}
	}
	// A process that the child has started may keep the pipe open.
	_ = c.output.SetReadDeadline(time.Now().Add(time.Second))
	text := make([]byte, 160)
	n, _ := c.output.Read(text)
	line, _, _ = strings.Cut(string(text[:n]), "\n")
	return end, line
}

// release lets the child run on.
func (c *child) release() {
	c.output.Close()
	_ = c.Release()
}
