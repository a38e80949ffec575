package handover

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"time"
)

// Format is the version of the messages. A reader refuses any other.
const Format = 1

const (
	// magic begins each message. The length of the header follows in two bytes, then the header, the body and the files.
	magic = "shoal\x00"
	// kindRefusal is the kind of a message whose body is an error text.
	kindRefusal = "refusal"
	// refusalTimeout limits the time to send a refusal, and to read the one of a process that has gone.
	refusalTimeout = time.Second
	// maxPreallocation limits the memory for a body that has not arrived yet.
	maxPreallocation = 4 << 20
)

// ErrNotShoal reports bytes that are not a message.
var ErrNotShoal = errors.New("the other process does not speak the handover protocol of shoal")

// Conn is a connection between two processes. One goroutine may send while another receives.
type Conn struct {
	socket *net.UnixConn
	unread *Message // left by ReceiveEach
}

// Message is a message whose body is not decoded.
type Message struct {
	Kind string
	// Requires names features without which the receiver would misread the body. This release knows none.
	Requires []string
	Body     []byte
	Files    []*os.File
}

type header struct {
	Format   int      `state:"1"`
	Kind     string   `state:"2"`
	Requires []string `state:"3"`
	Size     int64    `state:"4"`
	Files    int      `state:"5"`
}

// Refusal is the reason that the other process gave to [Conn.Refuse].
type Refusal struct{ Text string }

func (r *Refusal) Error() string { return r.Text }

// NewConn returns a connection over a stream socket.
func NewConn(socket *net.UnixConn) *Conn { return &Conn{socket: socket} }

// SetDeadline limits all sending and receiving. After a timeout the connection is unusable.
func (c *Conn) SetDeadline(t time.Time) error { return c.socket.SetDeadline(t) }

// Close closes the connection.
func (c *Conn) Close() error { return c.socket.Close() }

// Send sends v, which may be nil, and copies of the sockets. If the other process has refused and gone, it returns
// the [*Refusal].
func (c *Conn) Send(kind string, v any, sockets ...syscall.Conn) error {
	err := c.write(Message{Kind: kind, Body: Marshal(v)}, sockets)
	if errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET) {
		c.socket.SetReadDeadline(time.Now().Add(refusalTimeout))
		if m, _ := c.Next(); m.Kind == kindRefusal {
			return &Refusal{string(m.Body)}
		}
	}
	return err
}

// Refuse tells the other process why this one gives up. Nothing can be received afterwards.
func (c *Conn) Refuse(reason error) {
	c.socket.SetWriteDeadline(time.Now().Add(refusalTimeout))
	_ = c.write(Message{Kind: kindRefusal, Body: []byte(reason.Error())}, nil) // the other process may be gone
	_ = c.socket.CloseRead()                                                   // it may be in the middle of a long message
}

// Forward sends a message as it is, and closes its files.
func (c *Conn) Forward(m Message) error {
	defer CloseFiles(m.Files)
	sockets := make([]syscall.Conn, len(m.Files))
	for i, f := range m.Files {
		sockets[i] = f
	}
	return c.write(m, sockets)
}

func (c *Conn) write(m Message, sockets []syscall.Conn) error {
	h := Marshal(header{Format, m.Kind, m.Requires, int64(len(m.Body)), len(sockets)})
	parts := net.Buffers{binary.BigEndian.AppendUint16([]byte(magic), uint16(len(h))), h, m.Body}
	_, err := parts.WriteTo(c.socket)
	if err == nil {
		err = c.writeFiles(sockets)
	}
	if err != nil {
		return fmt.Errorf("send %q: %w", m.Kind, err)
	}
	return nil
}

// Receive decodes the next message into v, unless that is nil. It must be of the given kind. The caller closes the
// files.
func (c *Conn) Receive(kind string, v any) ([]*os.File, error) {
	m, err := c.Next()
	switch raw, isRaw := v.(*[]byte); {
	case err != nil:
		err = fmt.Errorf("wait for %q: %w", kind, err)
	case m.Kind == kindRefusal:
		err = &Refusal{string(m.Body)}
	case len(m.Requires) > 0:
		err = fmt.Errorf("the server uses %.100q, which the other release lacks; drain and restart it instead", m.Requires[0])
	case m.Kind != kind:
		err = fmt.Errorf("the other process sent %.40q in place of %q", m.Kind, kind)
	case isRaw:
		*raw = m.Body // the state of streams is too large for another copy
	case v != nil:
		err = Unmarshal(m.Body, v)
	}
	if err != nil {
		CloseFiles(m.Files)
		return nil, err
	}
	return m.Files, nil
}

// ReceiveEach passes the bodies of the next messages to take, as long as they are of the given kind.
func (c *Conn) ReceiveEach(kind string, take func(body []byte) error) error {
	for {
		m, err := c.Next()
		if err != nil {
			return fmt.Errorf("wait for %q: %w", kind, err)
		}
		if m.Kind != kind || len(m.Requires)+len(m.Files) > 0 {
			c.unread = &m
			return nil
		}
		if err := take(m.Body); err != nil {
			return err
		}
	}
}

// Next returns the next message of any kind.
func (c *Conn) Next() (Message, error) {
	if m := c.unread; m != nil {
		c.unread = nil
		return *m, nil
	}
	h, err := c.readHeader()
	if err != nil {
		return Message{}, err
	}
	body := bytes.NewBuffer(make([]byte, 0, min(h.Size, maxPreallocation)+bytes.MinRead))
	if _, err := io.CopyN(body, c.socket, h.Size); err != nil {
		return Message{}, err
	}
	files, err := c.readFiles(h.Files)
	return Message{h.Kind, h.Requires, body.Bytes(), files}, err
}

// readHeader reads no byte too many, because an ordinary read would drop the files that come with it.
func (c *Conn) readHeader() (h header, err error) {
	b := make([]byte, len(magic)+2)
	if _, err := io.ReadFull(c.socket, b); err != nil {
		return h, err
	}
	if string(b[:len(magic)]) != magic {
		return h, ErrNotShoal
	}
	b = make([]byte, binary.BigEndian.Uint16(b[len(magic):]))
	if _, err := io.ReadFull(c.socket, b); err != nil {
		return h, err
	}
	switch {
	case Unmarshal(b, &h) != nil || h.Size < 0:
		return h, ErrNotShoal
	case h.Format != Format:
		return h, fmt.Errorf("the releases use the state formats %d and %d; drain and restart the server instead", Format, h.Format)
	}
	return h, nil
}
