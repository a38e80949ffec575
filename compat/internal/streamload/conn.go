package streamload

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"strconv"
	"time"
)

const (
	ioTimeout  = time.Minute
	bufferSize = 256 << 10 // also the limit for a received message
	flushSize  = 64 << 10
)

// NoReply is the token of a message that has no reply subject.
const NoReply = -1

// Conn is a connection that subscribes to one inbox. A reply subject is the inbox and a number, the token.
// Only one goroutine may use a Conn.
type Conn struct {
	socket net.Conn
	stop   func() bool
	inbox  string
	in     *bufio.Reader
	out    []byte
	line   []byte
	err    error // the first write error
}

// Msg is a received message. Its bytes are valid until the next call of [Conn.Next].
type Msg struct{ Subject, Reply, Header, Payload []byte }

// Dial connects to a server. The connection is closed when ctx ends.
func Dial(ctx context.Context, addr string) (*Conn, error) {
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	c := &Conn{socket: socket, inbox: "_INBOX." + rand.Text()[:12] + "."}
	c.stop = context.AfterFunc(ctx, func() { socket.Close() })
	c.in = bufio.NewReaderSize(flushingReader{c}, bufferSize)
	c.out = fmt.Appendf(nil, `CONNECT {"verbose":false,"pedantic":false,"headers":true,"no_responders":true}`+"\r\nSUB %s* 1\r\n", c.inbox)
	return c, nil
}

// Close closes the connection and discards buffered output.
func (c *Conn) Close() {
	c.stop()
	c.socket.Close()
}

// Inbox returns the subject for a token.
func (c *Conn) Inbox(token int) string { return c.inbox + strconv.Itoa(token) }

// flushingReader sends the buffered output before it waits for input.
type flushingReader struct{ *Conn }

func (r flushingReader) Read(p []byte) (int, error) {
	r.flush()
	return r.socket.Read(p) // a broken connection may still hold responses
}

func (c *Conn) flush() {
	if c.err == nil {
		c.err = c.socket.SetDeadline(time.Now().Add(ioTimeout))
	}
	if c.err == nil && len(c.out) > 0 {
		_, c.err = c.socket.Write(c.out)
	}
	c.out = c.out[:0]
}

// Send buffers a message. [Conn.Next] flushes the buffer and reports a broken connection.
func (c *Conn) Send(subject string, token int, payload []byte) { send(c, subject, token, payload) }

// Respond is Send to the reply subject of m.
func (c *Conn) Respond(m Msg, token int, payload []byte) { send(c, m.Reply, token, payload) }

func send[S string | []byte](c *Conn, subject S, token int, payload []byte) {
	b := append(append(append(c.out, "PUB "...), subject...), ' ')
	if token != NoReply {
		b = append(strconv.AppendInt(append(b, c.inbox...), int64(token), 10), ' ')
	}
	b = append(strconv.AppendInt(b, int64(len(payload)), 10), "\r\n"...)
	if c.out = append(append(b, payload...), "\r\n"...); len(c.out) >= flushSize {
		c.flush()
	}
}

// Next returns the next message.
func (c *Conn) Next() (Msg, error) {
	for {
		line, err := c.in.ReadSlice('\n')
		if err != nil {
			return Msg{}, err
		}
		switch {
		case line[0] == 'M' || line[0] == 'H':
			c.line = append(c.line[:0], line...)
			return c.readMsg(c.line)
		case line[0] == '-':
			return Msg{}, fmt.Errorf("the server sent %s", bytes.TrimSpace(line))
		case string(line) == "PING\r\n":
			c.out = append(c.out, "PONG\r\n"...)
		}
	}
}

// readMsg reads the message that follows a MSG or HMSG line.
func (c *Conn) readMsg(line []byte) (m Msg, err error) {
	var fields [6][]byte
	n := 0
	for rest := line; len(rest) > 0 && n < len(fields); {
		if fields[n], rest, _ = bytes.Cut(rest, []byte(" ")); len(fields[n]) > 0 {
			n++
		}
	}
	size, headerSize := number(fields[n-1]), 0
	if line[0] == 'H' && n > 1 {
		n--
		headerSize = number(fields[n-1])
	}
	if n < 4 || headerSize > size {
		return m, fmt.Errorf("malformed line %q", line)
	}
	if m.Subject = fields[1]; n > 4 {
		m.Reply = fields[3]
	}
	body, err := c.in.Peek(size + 2)
	if err != nil {
		return m, err
	}
	m.Header, m.Payload = body[:headerSize], body[headerSize:size]
	_, err = c.in.Discard(len(body))
	return m, err
}

// number returns the value of the digits at the start of b.
func number(b []byte) (n int) {
	for _, digit := range b {
		if digit < '0' || digit > '9' {
			break
		}
		n = n*10 + int(digit-'0')
	}
	return n
}

// NumberAfter returns the number that follows key in a header or JSON text, or 0 if there is none.
func NumberAfter(text []byte, key string) int {
	_, rest, _ := bytes.Cut(text, []byte(key))
	return number(rest)
}

// Token returns the token of the request that m responds to.
func (m Msg) Token() int { return number(m.Subject[bytes.LastIndexByte(m.Subject, '.')+1:]) }

// Status returns the status code in the header, or 0.
func (m Msg) Status() int { return NumberAfter(m.Header, "NATS/1.0 ") }

// StoredAt returns the sequence in the response to a publish, or 0 if the publish failed.
func (m Msg) StoredAt() int { return NumberAfter(m.Payload, `"seq":`) }

// String returns the start of the message, for errors.
func (m Msg) String() string { return fmt.Sprintf("%.200q", string(m.Header)+string(m.Payload)) }
