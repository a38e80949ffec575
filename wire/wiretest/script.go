package wiretest

import (
	"io"
	"net"
	"sync"
	"time"
)

// Script is the server's side of a connection whose reads the test supplies one by one. It records all writes
// and ignores deadlines.
type Script struct {
	Log // what the server has written

	input  chan []byte
	rest   []byte        // the unread part of the last input
	idle   chan struct{} // signaled when the server waits for input
	closed chan struct{}
	once   sync.Once
}

// NewScript passes a new connection to serve, which must not block. It returns when the server waits for input
// or has closed the connection.
func NewScript(serve func(net.Conn)) *Script {
	s := &Script{input: make(chan []byte), idle: make(chan struct{}, 1), closed: make(chan struct{})}
	serve(scriptConn{s})
	s.awaitIdle()
	return s
}

// Feed returns when the server has executed b. It reports whether the connection is still open.
func (s *Script) Feed(b []byte) bool {
	select {
	case s.input <- b:
		return s.awaitIdle()
	case <-s.closed:
		return false
	}
}

func (s *Script) awaitIdle() bool {
	select {
	case <-s.idle:
		return true
	case <-s.closed:
		return false
	}
}

// Close ends the server's reads.
func (s *Script) Close() error {
	s.once.Do(func() { close(s.closed) })
	return nil
}

type scriptConn struct{ *Script }

func (c scriptConn) Read(b []byte) (int, error) {
	for len(c.rest) == 0 {
		select {
		case c.idle <- struct{}{}:
		default:
		}
		select {
		case c.rest = <-c.input:
		case <-c.closed:
			return 0, io.EOF
		}
	}
	n := copy(b, c.rest)
	c.rest = c.rest[n:]
	return n, nil
}

func (scriptConn) LocalAddr() net.Addr              { return &net.UnixAddr{Name: "script"} }
func (c scriptConn) RemoteAddr() net.Addr           { return c.LocalAddr() }
func (scriptConn) SetDeadline(time.Time) error      { return nil }
func (scriptConn) SetReadDeadline(time.Time) error  { return nil }
func (scriptConn) SetWriteDeadline(time.Time) error { return nil }
