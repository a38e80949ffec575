package wiretest

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"shoal/wire"
)

// Conn is a connection that sends and expects raw protocol bytes. Its methods fail the test on an error.
type Conn struct {
	T      testing.TB
	Conn   net.Conn
	Reader *bufio.Reader
}

// Open reads the INFO of a server and sends the given bytes. The connection is closed when the test ends.
func Open(t testing.TB, nc net.Conn, send string) *Conn {
	t.Helper()
	t.Cleanup(func() { nc.Close() })
	c := &Conn{t, nc, bufio.NewReaderSize(nc, 64<<10)}
	if line := c.Line(); !strings.HasPrefix(line, "INFO {") {
		t.Fatalf("first line is %q, want INFO", line)
	}
	c.Send(send)
	return c
}

// Send writes s.
func (c *Conn) Send(s string) {
	c.T.Helper()
	c.Conn.SetWriteDeadline(time.Now().Add(Timeout))
	if _, err := io.WriteString(c.Conn, s); err != nil {
		c.T.Fatalf("send %.40q: %v", s, err)
	}
}

// Line returns the next line without the line ending.
func (c *Conn) Line() string {
	c.T.Helper()
	c.Conn.SetReadDeadline(time.Now().Add(Timeout))
	line, err := c.Reader.ReadString('\n')
	if err != nil {
		c.T.Fatalf("read after %q: %v", line, err)
	}
	return strings.TrimRight(line, "\r\n")
}

// Want reads len(s) bytes and checks that they equal s.
func (c *Conn) Want(s string) {
	c.T.Helper()
	c.Conn.SetReadDeadline(time.Now().Add(Timeout))
	got := make([]byte, len(s))
	if n, err := io.ReadFull(c.Reader, got); err != nil {
		c.T.Fatalf("got %q (%v), want %q", got[:n], err, s)
	}
	if string(got) != s {
		c.T.Fatalf("got %q, want %q", got, s)
	}
}

// Read reads exactly n bytes.
func (c *Conn) Read(n int) string {
	c.T.Helper()
	c.Conn.SetReadDeadline(time.Now().Add(Timeout))
	got := make([]byte, n)
	if n, err := io.ReadFull(c.Reader, got); err != nil {
		c.T.Fatalf("got %q (%v)", got[:n], err)
	}
	return string(got)
}

// Sync waits until the server has processed all commands so far, and checks that it has sent nothing else.
func (c *Conn) Sync() {
	c.T.Helper()
	c.Send("PING\r\n")
	c.Want("PONG\r\n")
}

// WantEnd checks that the server sends s and then closes the connection.
func (c *Conn) WantEnd(s string) {
	c.T.Helper()
	c.Conn.SetReadDeadline(time.Now().Add(Timeout))
	got, err := io.ReadAll(c.Reader)
	if err != nil && !strings.Contains(err.Error(), "reset") {
		c.T.Fatalf("got %q, then %v, want EOF", got, err)
	}
	if string(got) != s {
		c.T.Fatalf("got %q, want %q", got, s)
	}
}

// WantInfo reads INFO lines until wanted accepts one.
func (c *Conn) WantInfo(wanted func(urls []string, lameDuck bool) bool) {
	c.T.Helper()
	for {
		arg, ok := strings.CutPrefix(c.Line(), "INFO ")
		if !ok {
			c.T.Fatalf("got %q, want INFO", arg)
		}
		info, err := wire.ParseInfo([]byte(arg))
		if err != nil {
			c.T.Fatal(err)
		}
		if wanted(info.ConnectURLs, info.LameDuck) {
			return
		}
	}
}

// ConnectQuiet is a CONNECT that disables +OK and enables headers and no-responders replies.
const ConnectQuiet = `CONNECT {"verbose":false,"pedantic":false,"headers":true,"no_responders":true}` + "\r\n"

// Msg returns the MSG that delivers payload to a subscription.
func Msg(subject, sid, payload string) string {
	return fmt.Sprintf("MSG %s %s %d\r\n%s\r\n", subject, sid, len(payload), payload)
}

// HPub returns an HPUB with the right sizes. The subject may be followed by a space and a reply subject. Each
// header has the form "Name: value".
func HPub(subject, payload string, headers ...string) string {
	return withHeaders("HPUB "+subject, payload, headers)
}

// HMsg returns an HMSG with the right sizes. args are the arguments before the sizes, such as "subject sid".
func HMsg(args, payload string, headers ...string) string {
	return withHeaders("HMSG "+args, payload, headers)
}

func withHeaders(command, payload string, headers []string) string {
	block := strings.Join(append([]string{"NATS/1.0"}, headers...), "\r\n") + "\r\n\r\n"
	return fmt.Sprintf("%s %d %d\r\n%s%s\r\n", command, len(block), len(block)+len(payload), block, payload)
}
