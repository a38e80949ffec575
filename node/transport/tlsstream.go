package transport

import (
	"crypto/tls"
	"net"
	"sync"
	"time"
)

// cipherStep is the number of bytes encrypted per write. It is a whole number of records and fits a CPU
// cache.
const cipherStep = 3 << 14

// recordOverhead is the maximum overhead of a TLS record, in bytes.
const recordOverhead = 64

// tlsStream is non-blocking TLS. crypto/tls can only block, and makes one system call per record. So it reads
// and writes memory here, and tlsStream moves the bytes between that memory and the socket in bulk, without
// waiting.
//
// One goroutine may read and one may write. tlsStream is also a blocking [net.Conn], whose deadlines and
// Close
// apply to the socket.
type tlsStream struct {
	net.Conn    // the socket
	tls         *tls.Conn
	pool        *bufferPool
	sock        socket
	in          inbound // received and not yet decrypted
	inHandshake bool    // crypto/tls uses the socket directly
	more        bool    // crypto/tls may hold unread decrypted bytes
	idle        func()  // the idle callback of the current read

	mu     sync.Mutex // guards the rest, because the reader also writes when it sends an alert
	buf    *block     // backs unsent; nil if unsent is not pooled
	unsent []byte     // encrypted and not yet written
}

// newTLSStream wraps nc in TLS. read holds bytes that were already read from nc. side is [tls.Server] or
// [tls.Client].
func newTLSStream(nc net.Conn, read []byte, pool *bufferPool, config *tls.Config, side func(net.Conn, *tls.Config) *tls.Conn) *tlsStream {
	s := &tlsStream{Conn: nc, pool: pool}
	s.sock.init(nc)
	s.in.init(&s.sock, pool, func() { s.idle() })
	s.idle = func() {}
	s.in.preload(read)
	s.tls = side(memoryConn{nc, s}, config)
	return s
}

// handshake runs the handshake within the socket's deadline.
func (s *tlsStream) handshake() error {
	s.inHandshake = true
	err := s.tls.Handshake()
	s.inHandshake, s.more = false, true
	return err
}

// memoryConn is the socket that crypto/tls sees.
type memoryConn struct {
	net.Conn
	s *tlsStream
}

func (m memoryConn) Read(b []byte) (int, error) {
	s := m.s
	if unread := s.in.unread(); len(unread) > 0 {
		n := copy(b, unread)
		s.in.advance(n)
		return n, nil
	}
	if s.inHandshake {
		return s.Conn.Read(b)
	}
	return 0, errWouldBlock
}

// SetWriteDeadline does nothing. crypto/tls sets a deadline for its close alert, but writes to memory never
// block.
func (m memoryConn) SetWriteDeadline(time.Time) error { return nil }

func (m memoryConn) Write(b []byte) (int, error) {
	s := m.s
	if s.inHandshake {
		return s.Conn.Write(b)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unsent = append(s.unsent, b...)
	return len(b), nil
}

// wouldBlockError is a temporary error, after which crypto/tls can resume reading.
type wouldBlockError struct{}

var errWouldBlock net.Error = wouldBlockError{}

func (wouldBlockError) Error() string   { return "nothing was received yet" }
func (wouldBlockError) Timeout() bool   { return true }
func (wouldBlockError) Temporary() bool { return true }

// read implements socket.read.
func (s *tlsStream) read(into func() []byte, idle func()) (int, error) {
	s.idle = idle
	for {
		if s.more || len(s.in.unread()) > 0 {
			if n, err := s.decrypt(into()); n > 0 || err != errWouldBlock {
				return n, err
			}
		}
		if err := s.in.fill(); err != nil {
			return 0, err
		}
	}
}

// decrypt decrypts as many received bytes as fit b.
func (s *tlsStream) decrypt(b []byte) (n int, err error) {
	s.more = false
	for n < len(b) {
		m, err := s.tls.Read(b[n:])
		n += m
		if err != nil {
			if n > 0 {
				s.more = err != errWouldBlock // crypto/tls returns a fatal error again at the next read
				return n, nil
			}
			return 0, err
		}
	}
	s.more = true
	return n, nil
}

// Read implements net.Conn.
func (s *tlsStream) Read(b []byte) (int, error) {
	return s.read(func() []byte { return b }, func() {})
}

// Write implements net.Conn.
func (s *tlsStream) Write(b []byte) (int, error) {
	if err := s.write(net.Buffers{b}); err != nil {
		return 0, err
	}
	return len(b), nil
}

// CloseWrite sends the close alert and closes the sending half. It does not block.
func (s *tlsStream) CloseWrite() error {
	if err := s.tls.CloseWrite(); err != nil {
		return err
	}
	if err := s.flush(); err != nil {
		return err
	}
	half, ok := s.Conn.(interface{ CloseWrite() error })
	if !ok {
		return net.ErrClosed
	}
	return half.CloseWrite()
}

// tryWrite implements socket.tryWrite. n includes bytes that were encrypted but did not fit the socket. They
// go first in the next write; see hasUnsent.
func (s *tlsStream) tryWrite(b []byte) (n int, err error) {
	for {
		if err := s.flush(); err != nil || s.hasUnsent() || n == len(b) {
			return n, err
		}
		step := b[n:min(len(b), n+cipherStep)]
		if err := s.encrypt(step); err != nil {
			return n, err
		}
		n += len(step)
	}
}

// encrypt encrypts b and appends it to unsent.
func (s *tlsStream) encrypt(b []byte) error {
	s.allocate(len(b) + (len(b)>>14+1)*recordOverhead)
	_, err := s.tls.Write(b)
	return err
}

// allocate takes a buffer of n bytes for unsent, unless it has one.
func (s *tlsStream) allocate(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.buf == nil && s.unsent == nil {
		s.buf = s.pool.get(n)
		s.unsent = s.buf.data[:0]
	}
}

// flush writes as many unsent bytes as the socket takes without blocking.
func (s *tlsStream) flush() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.unsent) == 0 {
		return nil
	}
	n, err := s.sock.tryWrite(s.unsent)
	s.advance(n)
	return err
}

// advance drops the first n unsent bytes. The caller holds the lock.
func (s *tlsStream) advance(n int) {
	if s.unsent = s.unsent[n:]; len(s.unsent) == 0 {
		s.pool.put(s.buf)
		s.buf, s.unsent = nil, nil
	}
}

// hasUnsent reports whether encrypted bytes wait to be written.
func (s *tlsStream) hasUnsent() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.unsent) > 0
}

// write implements socket.write.
func (s *tlsStream) write(pieces net.Buffers) error {
	plain := s.pool.get(cipherStep)
	defer s.pool.put(plain)
	size := 0
	for _, p := range pieces {
		for len(p) > 0 {
			n := copy(plain.data[size:cipherStep], p)
			p, size = p[n:], size+n
			if size == cipherStep {
				if err := s.writeAll(plain.data[:size]); err != nil {
					return err
				}
				size = 0
			}
		}
	}
	return s.writeAll(plain.data[:size])
}

// writeAll encrypts b and writes all unsent bytes. It may block.
func (s *tlsStream) writeAll(b []byte) error {
	if len(b) > 0 {
		if err := s.encrypt(b); err != nil {
			return err
		}
	}
	for s.hasUnsent() {
		if err := s.writeUnsent(); err != nil {
			return err
		}
	}
	return nil
}

// writeUnsent writes the unsent bytes. It blocks without the lock, which is safe because only the writer
// removes bytes.
func (s *tlsStream) writeUnsent() error {
	n, err := s.Conn.Write(s.unsentBytes())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.advance(n)
	return err
}

func (s *tlsStream) unsentBytes() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unsent
}

// ConnectionState is [tls.Conn.ConnectionState], for callers of [Engine.ClientTLS].
func (s *tlsStream) ConnectionState() tls.ConnectionState { return s.tls.ConnectionState() }
