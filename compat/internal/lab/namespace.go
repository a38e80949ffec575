package lab

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Namespace is an unnamed network namespace. One thread of this process holds it and runs all operations in
// it. The namespace therefore disappears with the process, even after a crash.
type Namespace struct {
	thread int
	calls  chan func()
	ended  chan struct{}
}

// NewNamespace creates a namespace with only a loopback interface, which is up.
func NewNamespace() (*Namespace, error) {
	n := &Namespace{calls: make(chan func()), ended: make(chan struct{})}
	made := make(chan error)
	go n.run(made)
	if err := <-made; err != nil {
		return nil, err
	}
	// Disable IPv6, so that servers do not advertise autoconfigured addresses.
	n.Do(func() { _ = os.WriteFile("/proc/sys/net/ipv6/conf/default/disable_ipv6", []byte("1"), 0) })
	if err := n.IP("link set lo up"); err != nil {
		n.Close()
		return nil, err
	}
	return n, nil
}

// run executes calls on the namespace's thread until Close, and then returns the thread to its original
// namespace. The thread must not exit: that would kill every child with a parent-death signal that any
// goroutine started on it earlier.
func (n *Namespace) run(made chan<- error) {
	runtime.LockOSThread()
	if syscall.Gettid() == os.Getpid() {
		// Use another thread. The main thread represents the whole process, for example in /proc/self.
		other := make(chan struct{})
		go func() {
			defer close(other)
			n.run(made)
		}()
		<-other
		runtime.UnlockOSThread()
		return
	}
	defer close(n.ended)
	home, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		made <- fmt.Errorf("cannot make a network namespace: %w", err)
		return
	}
	defer home.Close()
	if err := syscall.Unshare(syscall.CLONE_NEWNET); err != nil {
		made <- fmt.Errorf("cannot make a network namespace: %w", err)
		return
	}
	n.thread = syscall.Gettid()
	made <- nil
	for call := range n.calls {
		call()
	}
	// If the thread cannot switch back, it stays locked and exits with the goroutine.
	if unix.Setns(int(home.Fd()), unix.CLONE_NEWNET) == nil {
		runtime.UnlockOSThread()
	}
}

// Do runs call on the namespace's thread. Sockets and processes that call creates belong to the namespace.
func (n *Namespace) Do(call func()) {
	done := make(chan struct{})
	n.calls <- func() {
		defer close(done)
		call()
	}
	<-done
}

// Close ends the namespace.
func (n *Namespace) Close() {
	close(n.calls)
	<-n.ended
}

// Dial connects from inside the namespace. It implements nats.CustomDialer.
func (n *Namespace) Dial(network, address string) (conn net.Conn, err error) {
	n.Do(func() { conn, err = net.DialTimeout(network, address, 5*time.Second) })
	return conn, err
}

// DialContext is Dial with the signature that http.Transport needs.
func (n *Namespace) DialContext(_ context.Context, network, address string) (net.Conn, error) {
	return n.Dial(network, address)
}

// IP runs each line as an ip(8) command in the namespace.
func (n *Namespace) IP(lines ...string) (err error) {
	command := exec.Command("ip", "-batch", "-")
	command.Stdin = strings.NewReader(strings.Join(lines, "\n") + "\n")
	var output bytes.Buffer
	command.Stdout, command.Stderr = &output, &output
	n.Do(func() { err = command.Run() })
	if err != nil {
		return fmt.Errorf("ip %s: %w\n%s", strings.Join(lines, "; "), err, output.String())
	}
	return nil
}
