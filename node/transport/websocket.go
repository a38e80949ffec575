package transport

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"
)

// wsStream presents a WebSocket connection as a byte stream. Writes become binary messages. Reads return the
// contents of the client's messages, of any type and size. Message boundaries have no meaning.
//
// One goroutine may read and one may write. Deadlines apply to the underlying socket.
type wsStream struct {
	*wsSocket
	ws      *websocket.Conn
	tls     *tls.ConnectionState // nil without TLS
	pool    *bufferPool
	message io.Reader // the current message; nil between messages
}

// wsSocket is the socket that the WebSocket library uses.
type wsSocket struct {
	net.Conn
	r *bufio.Reader // the library's read buffer

	inMessage bool        // the library is in the middle of a message
	retry     func() bool // decides whether to continue after a timeout within a message
	err       error       // error of the last read
	muted     atomic.Bool // writes are dropped
	// lastInput points to the field of the Conn, and is nil before Open. It is updated here because the
	// library returns a message only in large parts.
	lastInput *atomic.Int64
}

// Read implements io.Reader. After a timeout within a message it continues for as long as retry allows,
// because the library cannot resume an interrupted read.
func (s *wsSocket) Read(b []byte) (int, error) {
	for {
		n, err := s.Conn.Read(b)
		if n > 0 && s.lastInput != nil {
			s.lastInput.Store(time.Now().UnixNano())
		}
		if n > 0 || !s.inMessage || !isTimeout(err) || !s.retry() {
			s.err = err
			return n, err
		}
	}
}

// Write implements io.Writer.
func (s *wsSocket) Write(b []byte) (int, error) {
	if s.muted.Load() {
		return len(b), nil
	}
	return s.Conn.Write(b)
}

// wsResponse is a response writer whose Hijack gives the library a wsSocket.
type wsResponse struct {
	http.ResponseWriter
	socket *wsSocket // nil before Hijack
}

// Hijack implements [http.Hijacker].
func (resp *wsResponse) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	nc, rw, err := http.NewResponseController(resp.ResponseWriter).Hijack()
	if err != nil {
		return nil, nil, err
	}
	resp.socket = &wsSocket{Conn: nc, r: rw.Reader}
	return resp.socket, bufio.NewReadWriter(rw.Reader, bufio.NewWriter(resp.socket)), nil
}

// init attaches the stream to c.
func (s *wsStream) init(c *Conn) {
	s.pool, s.lastInput = &c.engine.buffers, &c.lastInput
	c.encryption.Store(s.tls)
	granted := false
	s.retry = func() bool {
		if c.rearm() {
			return true
		}
		// The connection is ending. Wait once more, so that a partly received message can complete.
		first := !granted
		granted = true
		if first {
			s.SetReadDeadline(time.Now().Add(lingerTime))
		}
		return first
	}
}

// read implements socket.read.
func (s *wsStream) read(into func() []byte, idle func()) (n int, err error) {
	for {
		if s.message == nil {
			if s.r.Buffered() == 0 {
				idle()
			}
			if _, err := s.r.Peek(1); err != nil {
				return 0, err // no bytes are lost, so the next call can continue
			}
		}
		s.inMessage, s.err = true, nil
		if s.message == nil {
			_, s.message, err = s.ws.Reader(context.Background())
		} else {
			n, err = s.message.Read(into())
		}
		s.inMessage = false
		if err == io.EOF {
			s.message, err = nil, nil
		}
		if n > 0 || err != nil {
			return n, s.cause(err)
		}
	}
}

// cause translates a library error into a socket error, io.EOF for a close frame, or a protocol violation.
func (s *wsStream) cause(err error) error {
	var failed net.Error
	switch {
	case err == nil:
		return nil
	case websocket.CloseStatus(err) != -1:
		return io.EOF
	case s.err != nil:
		return s.err
	case errors.Is(err, net.ErrClosed), errors.As(err, &failed):
		return err
	}
	return &Ending{Reason: ReasonProtocol, Err: err}
}

// Read implements net.Conn.
func (s *wsStream) Read(b []byte) (int, error) {
	return s.read(func() []byte { return b }, func() {})
}

// Write implements net.Conn.
func (s *wsStream) Write(b []byte) (int, error) {
	if err := s.ws.Write(context.Background(), websocket.MessageBinary, b); err != nil {
		return 0, err
	}
	return len(b), nil
}

// write implements socket.write. All pieces become one message.
func (s *wsStream) write(pieces net.Buffers) error {
	if len(pieces) == 1 {
		_, err := s.Write(pieces[0])
		return err
	}
	size := 0
	for _, p := range pieces {
		size += len(p)
	}
	buf := s.pool.get(size)
	defer s.pool.put(buf)
	all := buf.data[:0]
	for _, p := range pieces {
		all = append(all, p...)
	}
	_, err := s.Write(all)
	return err
}

// sendClose sends a close frame with the reason, unless the library has already sent one for an invalid
// frame. Later writes are dropped. No other goroutine may be writing.
func (s *wsStream) sendClose(e *Ending) {
	if s.probeClosed() {
		s.muted.Store(true)
		return
	}
	frame := []byte{0x88, byte(2 + len(e.Reason))} // a final frame of type close
	frame = binary.BigEndian.AppendUint16(frame, uint16(closeStatus(e.Reason)))
	frame = append(frame, e.Reason...)
	s.SetWriteDeadline(time.Now().Add(lingerTime))
	if !s.muted.Swap(true) {
		_, _ = s.Conn.Write(frame) // the client may be gone
	}
}

// probeClosed reports whether the library has sent a close frame, after which it refuses writes. The probe
// begins an empty message, which stays in the library's buffer.
func (s *wsStream) probeClosed() bool {
	w, err := s.ws.Writer(context.Background(), websocket.MessageBinary)
	if err == nil {
		_, err = w.Write(nil)
	}
	return err != nil
}

// closeStatus returns the status code of the close frame for r.
func closeStatus(r Reason) websocket.StatusCode {
	switch r {
	case ReasonClientClosed:
		return websocket.StatusNormalClosure
	case ReasonServerShutdown, ReasonBalanced, ReasonRedirected, ReasonDraining, ReasonStale, ReasonReadError, ReasonWriteError:
		return websocket.StatusGoingAway
	case ReasonProtocol, ReasonBadClientProto:
		return websocket.StatusProtocolError
	case ReasonMaxPayload:
		return websocket.StatusMessageTooBig
	case ReasonMissingHeaders:
		return websocket.StatusInternalError
	}
	return websocket.StatusPolicyViolation
}

// CloseWrite succeeds after sendClose, which has already ended all writing.
func (s *wsStream) CloseWrite() error {
	if !s.muted.Load() {
		return errors.New("no close frame was sent")
	}
	return nil
}

// release frees the library's resources. The socket must be closed.
func (s *wsStream) release() { _ = s.ws.CloseNow() }

// AcceptWebSocket answers a WebSocket request and returns the byte stream in it, for [Conn.Open]. The caller
// checks the origin. hijacked reports, also on an error, whether the HTTP server has given up the connection.
func AcceptWebSocket(w http.ResponseWriter, r *http.Request, compress bool) (nc net.Conn, hijacked bool, err error) {
	mode := websocket.CompressionDisabled
	if compress {
		mode = websocket.CompressionNoContextTakeover
	}
	resp := &wsResponse{ResponseWriter: w}
	ws, err := websocket.Accept(resp, r, &websocket.AcceptOptions{InsecureSkipVerify: true, CompressionMode: mode})
	if err != nil {
		return nil, resp.socket != nil, err
	}
	ws.SetReadLimit(-1) // messages are parsed as they come, and the protocol has its own limits
	return &wsStream{wsSocket: resp.socket, ws: ws, tls: r.TLS}, true, nil
}
