//go:build unix

package loadtest

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
)

// meteredConn is a TCP connection that measures how long reads and writes block. This shows which side is
// slower: a reader that never blocks is slower than the server, and a writer that blocks is faster.
//
// It supports one reading and one writing goroutine at a time.
type meteredConn struct {
	*net.TCPConn
	raw    syscall.RawConn
	clock  clock
	reads  waitTimer
	writes waitTimer

	// The callbacks for raw, with their arguments and results. They are created once to avoid allocations.
	readFD, writeFD   func(fd uintptr) bool
	readBuf, writeBuf []byte
	readN, writeN     int
	readErr, writeErr error
}

func newMeteredConn(conn *net.TCPConn, c clock) (*meteredConn, error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, err
	}
	m := &meteredConn{TCPConn: conn, raw: raw, clock: c}
	m.readFD = func(fd uintptr) bool {
		m.readN, m.readErr = ignoringEINTR(syscall.Read, int(fd), m.readBuf)
		return m.ready(m.readErr, &m.reads)
	}
	m.writeFD = func(fd uintptr) bool {
		m.writeN, m.writeErr = ignoringEINTR(syscall.Write, int(fd), m.writeBuf)
		return m.ready(m.writeErr, &m.writes)
	}
	return m, nil
}

// ignoringEINTR retries a system call that a signal has interrupted.
func ignoringEINTR(call func(int, []byte) (int, error), fd int, b []byte) (int, error) {
	for {
		if n, err := call(fd, b); !errors.Is(err, syscall.EINTR) {
			return n, err
		}
	}
}

// ready reports whether a system call is done. If not, the caller waits until the socket is ready.
func (m *meteredConn) ready(err error, w *waitTimer) bool {
	if errors.Is(err, syscall.EAGAIN) {
		w.begin(m.clock.now())
		return false
	}
	if w.since.Load() != 0 {
		w.end(m.clock.now())
	}
	return true
}

// Read implements [net.Conn].
func (m *meteredConn) Read(b []byte) (int, error) {
	m.readBuf = b
	err := m.raw.Read(m.readFD)
	m.readBuf = nil
	switch {
	case err != nil: // closed, or the deadline has passed
		return 0, err
	case m.readErr != nil:
		return 0, os.NewSyscallError("read", m.readErr)
	case m.readN == 0 && len(b) > 0:
		return 0, io.EOF
	}
	return m.readN, nil
}

// Write implements [net.Conn].
func (m *meteredConn) Write(b []byte) (int, error) {
	written := 0
	for written < len(b) {
		m.writeBuf = b[written:]
		err := m.raw.Write(m.writeFD)
		m.writeBuf = nil
		if err == nil && m.writeErr != nil {
			err = os.NewSyscallError("write", m.writeErr)
		}
		if err != nil {
			return written, err
		}
		written += m.writeN
	}
	return written, nil
}
