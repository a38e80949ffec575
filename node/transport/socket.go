package transport

import (
	"io"
	"net"
	"os"
	"syscall"
	"time"
)

// socket is the byte stream under a connection. A kernel socket is read and written without blocking through
// [syscall.RawConn], which ensures that a closed and reused descriptor never gets another connection's bytes.
// Other streams block, unless they are pollable.
type socket struct {
	nc    net.Conn
	raw   syscall.RawConn // nil without a kernel socket
	tls   *tlsStream      // nil without TLS
	codec *codec          // nil without compression

	ws *wsStream // nil without WebSocket

	// The RawConn callbacks, with their arguments and results. They are created once, to avoid allocations.
	// The reader owns the read fields, and the goroutine that set outbound.writing owns the write fields.
	readFrom    func(fd uintptr) bool
	gated       *Conn // set while a read must stop at the gate
	readInto    func() []byte
	wouldWait   func()
	nread       int
	readErr     error
	streak      uint32 // reads since the last wait
	nonblocking bool   // reads do not wait
	canPoll     bool   // nc is a kernel socket or pollable; never changes
	writeTo     func(fd uintptr) bool
	unwritten   []byte
	writeErr    error
}

func (s *socket) init(nc net.Conn) {
	s.nc = nc
	s.ws, _ = nc.(*wsStream)
	_, s.canPoll = nc.(pollable)
	if sc, ok := nc.(syscall.Conn); ok {
		if raw, err := sc.SyscallConn(); err == nil {
			s.raw, s.canPoll = raw, true
			s.readFrom = s.rawRead
			s.writeTo = s.rawWrite
		}
	}
}

// read reads at least one byte. It calls into for a buffer only when there may be input, and calls idle
// before it waits. A blocking stream takes the buffer at once.
func (s *socket) read(into func() []byte, idle func()) (int, error) {
	switch {
	case s.codec != nil:
		return s.codec.r.Read(into())
	case s.tls != nil:
		return s.tls.read(into, idle)
	case s.ws != nil:
		return s.ws.read(into, idle)
	case s.raw == nil && s.canPoll:
		return s.readPollable(s.nc.(pollable), into, idle)
	case s.raw == nil:
		return s.nc.Read(into())
	}
	s.readInto, s.wouldWait = into, idle
	s.nread, s.readErr = 0, nil
	if err := s.raw.Read(s.readFrom); err != nil {
		return 0, err
	}
	return s.nread, s.readErr
}

func (s *socket) rawRead(fd uintptr) bool {
	if s.gated != nil && !s.gated.tryWork() {
		s.readErr = errFrozen
		return true
	}
	b := s.readInto()
	read := sysRead
	if s.streak >= busyStreak {
		read = scheduledRead
	}
	for {
		n, err := read(fd, b)
		switch {
		case n > 0:
			s.nread = n
			s.streak++
		case err == syscall.EINTR:
			continue
		case err == syscall.EAGAIN && s.nonblocking:
			s.readErr = os.ErrDeadlineExceeded
		case err == syscall.EAGAIN:
			s.streak = 0
			s.wouldWait()
			if s.gated != nil {
				s.gated.resting.Store(true)
			}
			return false
		case err != nil:
			s.readErr = err
		default:
			s.readErr = io.EOF
		}
		return true
	}
}

// setBlocking sets whether a read without input waits or returns [os.ErrDeadlineExceeded]. It reports false
// for a stream that can only block.
func (s *socket) setBlocking(blocking bool) bool {
	switch {
	case s.codec != nil || !s.canPoll:
		return false
	case s.tls != nil:
		return s.tls.sock.setBlocking(blocking)
	}
	s.nonblocking = !blocking
	return true
}

// Unacknowledged returns the number of TCP retransmissions of unacknowledged data, and the time since the
// peer's last acknowledgement. Both are 0 if they are unknown or no data is outstanding.
func (c *Conn) Unacknowledged() (repeats int, silence time.Duration) {
	if raw := c.sock.raw; raw != nil {
		_ = raw.Control(func(fd uintptr) { repeats, silence = unacknowledged(fd) }) // fails only on a closed socket
	}
	return repeats, silence
}

// busyStreak is the number of consecutive reads without a wait after which a reader notifies the scheduler of
// its system calls. If all goroutines are busy and make only raw calls, the runtime's monitor stays asleep
// and other connections starve.
const busyStreak = 4

// scheduledRead is sysRead, except that it notifies the scheduler.
func scheduledRead(fd uintptr, b []byte) (int, error) { return syscall.Read(int(fd), b) }

// tryWrite writes as much of b as the socket takes without blocking. A short write is not an error. It writes
// nothing to a stream that can only block.
func (s *socket) tryWrite(b []byte) (int, error) {
	switch {
	case !s.canPoll || s.codec != nil:
		return 0, nil
	case s.tls != nil:
		return s.tls.tryWrite(b)
	case s.raw == nil:
		return s.nc.(pollable).TryWrite(b)
	}
	s.unwritten, s.writeErr = b, nil
	if err := s.raw.Write(s.writeTo); err != nil {
		return 0, err
	}
	n := len(b) - len(s.unwritten)
	s.unwritten = nil
	return n, s.writeErr
}

// write writes all pieces and may block. It returns the number of bytes written, or 0 if the stream encodes
// them.
func (s *socket) write(pieces net.Buffers) (int, error) {
	switch {
	case s.codec != nil:
		return 0, s.codec.write(pieces)
	case s.tls != nil:
		return 0, s.tls.write(pieces)
	case s.ws != nil:
		return 0, s.ws.write(pieces)
	}
	n, err := pieces.WriteTo(s.nc)
	return int(n), err
}

// isPlain reports whether bytes reach the socket unchanged, so that an interrupted write can be resumed.
func (s *socket) isPlain() bool { return s.canPoll && s.tls == nil && s.codec == nil }

// hasUnsent reports whether tryWrite has buffered bytes that write still has to flush.
func (s *socket) hasUnsent() bool { return s.tls != nil && s.codec == nil && s.tls.hasUnsent() }

// stream returns the connection as a blocking stream, decrypted if it has TLS.
func (s *socket) stream() net.Conn {
	if s.tls != nil {
		return s.tls
	}
	return s.nc
}

func (s *socket) rawWrite(fd uintptr) bool {
	for len(s.unwritten) > 0 {
		n, err := sysWrite(fd, s.unwritten)
		switch {
		case n > 0:
			full := n < len(s.unwritten)
			s.unwritten = s.unwritten[n:]
			if full {
				return true
			}
		case err == syscall.EINTR:
		case err == syscall.EAGAIN:
			return true
		default:
			s.writeErr = err
			return true
		}
	}
	return true
}
