package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"shoal/node/handover"
)

// The server can be told to upgrade to this program. It then acts as a stand-in: it gives its connection to the
// checker, and turns into the real program, which talks to the checker instead. So the checker sees every message.
const (
	standInVariable = "UPGRADES_STAND_IN" // the server's directory
	standInSocket   = "tap"
	successorFD     = 3
)

// introduction is what the stand-in and the checker tell each other.
type introduction struct {
	PID     int    `state:"1"`
	Program string `state:"2"`
}

// actAsStandIn does not return if a server has started this process.
func actAsStandIn() {
	if dir := os.Getenv(standInVariable); dir != "" {
		fmt.Fprintln(os.Stderr, "stand-in:", standIn(dir))
		os.Exit(1)
	}
}

func standIn(dir string) error {
	socket, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: filepath.Join(dir, standInSocket)})
	if err != nil {
		return err
	}
	checker, old, about := handover.NewConn(socket), os.NewFile(successorFD, "old"), introduction{PID: os.Getpid()}
	defer old.Close()
	sendErr := checker.Send(standInSocket, &about, old)
	_, receiveErr := checker.Receive(standInSocket, &about)
	file, err := socket.File()
	if err := errors.Join(sendErr, receiveErr, err); err != nil {
		return err
	}
	defer file.Close()
	if err := unix.Dup2(int(file.Fd()), successorFD); err != nil {
		return err
	}
	return syscall.Exec(about.Program, os.Args, os.Environ())
}

// tap is the checker's place between the two processes.
type tap struct {
	old, new *handover.Conn
	pid      int // of the new process

	mu  sync.Mutex // guards cut, and serializes the calls of inspect
	cut bool
}

// inspector sees a message before it is forwarded. If it reports false, no message is forwarded any more.
type inspector func(*tap, handover.Message) bool

// upgradeTapped runs `shoal upgrade` with a tap, and returns what the command has printed.
func (s *server) upgradeTapped(ctx context.Context, inspect inspector) (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: s.path(standInSocket)})
	if err != nil {
		return "", err
	}
	var text string
	ended := make(chan error, 1)
	go func() {
		var err error
		text, err = s.command(ctx, self)
		listener.Close()
		ended <- err
	}()
	t, err := acceptTap(listener, s.nextProgram())
	if err != nil {
		return "", errors.Join(err, <-ended)
	}
	var pumps sync.WaitGroup
	pumps.Go(func() { t.pump(t.old, t.new, inspect) })
	pumps.Go(func() { t.pump(t.new, t.old, inspect) })
	err = <-ended
	t.old.Close()
	t.new.Close()
	pumps.Wait()
	return text, err
}

func acceptTap(listener *net.UnixListener, program string) (*tap, error) {
	socket, err := listener.AcceptUnix()
	if err != nil {
		return nil, err
	}
	standIn := handover.NewConn(socket)
	var about introduction
	files, err := standIn.Receive(standInSocket, &about)
	if err != nil {
		return nil, errors.Join(err, socket.Close())
	}
	defer handover.CloseFiles(files)
	old, err := net.FileConn(files[0])
	if err != nil {
		return nil, errors.Join(err, socket.Close())
	}
	t := &tap{old: handover.NewConn(old.(*net.UnixConn)), new: standIn, pid: about.PID}
	return t, standIn.Send(standInSocket, &introduction{Program: program})
}

// pump forwards messages in one direction, and then the end of the connection.
func (t *tap) pump(from, to *handover.Conn, inspect inspector) {
	for {
		m, err := from.Next()
		if err != nil {
			to.Close()
			return
		}
		t.mu.Lock()
		t.cut = t.cut || !inspect(t, m)
		cut := t.cut
		t.mu.Unlock()
		if cut {
			handover.CloseFiles(m.Files)
			return
		}
		_ = to.Forward(m) // the other pump notices a process that has gone
	}
}
