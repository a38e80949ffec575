package transport

import (
	"errors"
	"io"
	"net"
	"time"
)

// Sink receives the bytes of a connection within the process, without a copy and without a goroutine.
type Sink interface {
	// Take receives all operations of one sender's batch, each of them complete. It runs in the sender's
	// goroutine, one call at a time. It must not retain b, block or send.
	Take(b []byte)
	// Pending returns the number of bytes taken and not yet processed. It slows down publishers like the
	// backlog of a socket. Any goroutine may call it.
	Pending() int
}

// ToSink returns a stream for [Conn.Open] that ends in s. It cannot be read.
func ToSink(s Sink) net.Conn { return &localConn{Writer: io.Discard, sink: s} }

// ToWriter returns a stream for [Conn.Open] that ends in w. Bytes are queued and a separate goroutine writes
// them, so w may block. It cannot be read.
func ToWriter(w io.Writer) net.Conn { return &localConn{Writer: w} }

// localConn is a [net.Conn] within the process that only receives.
type localConn struct {
	io.Writer
	sink Sink
}

func (*localConn) Read([]byte) (int, error) { return 0, errors.ErrUnsupported }

func (*localConn) Close() error { return nil }

func (*localConn) LocalAddr() net.Addr { return localAddr{} }

func (*localConn) RemoteAddr() net.Addr { return localAddr{} }

func (*localConn) SetDeadline(time.Time) error { return nil }

func (*localConn) SetReadDeadline(time.Time) error { return nil }

func (*localConn) SetWriteDeadline(time.Time) error { return nil }

type localAddr struct{}

func (localAddr) Network() string { return "system" }

func (localAddr) String() string { return "system" }
