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

// Conn is a client that speaks in bytes.
type Conn struct {
	T      testing.TB
	Conn   net.Conn
	Reader *bufio.Reader
}

// Open reads the INFO of a server and sends the given bytes. The connection is closed when the test ends.
func Open(t testing.TB, nc net.Conn, send string) *Conn {
	t.Helper()
	t.Cleanup(func() { nc.Close() })
	p := &Conn{t, nc, bufio.NewReaderSize(nc, 64<<10)}
	if line := p.Line(); !strings.HasPrefix(line, "INFO {") {
		t.Fatalf("first line is %q, want INFO", line)
	}
	p.Send(send)
	return p
}

func (p *Conn) Send(s string) {
	p.T.Helper()
	p.Conn.SetWriteDeadline(time.Now().Add(Timeout))
	if _, err := io.WriteString(p.Conn, s); err != nil {
		p.T.Fatalf("send %.40q: %v", s, err)
	}
}

// Line returns the next line without its end.
func (p *Conn) Line() string {
	p.T.Helper()
	p.Conn.SetReadDeadline(time.Now().Add(Timeout))
	line, err := p.Reader.ReadString('\n')
	if err != nil {
		p.T.Fatalf("read after %q: %v", line, err)
	}
	return strings.TrimRight(line, "\r\n")
}

// Want reads exactly what is given.
func (p *Conn) Want(s string) {
	p.T.Helper()
	p.Conn.SetReadDeadline(time.Now().Add(Timeout))
	got := make([]byte, len(s))
	if n, err := io.ReadFull(p.Reader, got); err != nil {
		p.T.Fatalf("got %q (%v), want %q", got[:n], err, s)
	}
	if string(got) != s {
		p.T.Fatalf("got %q, want %q", got, s)
	}
}

// Read reads as many bytes.
func (p *Conn) Read(n int) string {
	p.T.Helper()
	p.Conn.SetReadDeadline(time.Now().Add(Timeout))
	got := make([]byte, n)
	if n, err := io.ReadFull(p.Reader, got); err != nil {
		p.T.Fatalf("got %q (%v)", got[:n], err)
	}
	return string(got)
}

// Sync makes sure that the node has carried out everything sent so far, and has sent nothing else.
func (p *Conn) Sync() {
	p.T.Helper()
	p.Send("PING\r\n")
	p.Want("PONG\r\n")
}

// WantEnd reads what is given and then the end of the stream.
func (p *Conn) WantEnd(s string) {
	p.T.Helper()
	p.Conn.SetReadDeadline(time.Now().Add(Timeout))
	got, err := io.ReadAll(p.Reader)
	if err != nil && !strings.Contains(err.Error(), "reset") {
		p.T.Fatalf("got %q, then %v, want the end", got, err)
	}
	if string(got) != s {
		p.T.Fatalf("got %q, want %q", got, s)
	}
}

// WantInfo reads INFO lines until one has the addresses that are wanted.
func (p *Conn) WantInfo(wanted func(urls []string, lameDuck bool) bool) {
	p.T.Helper()
	for {
		arg, ok := strings.CutPrefix(p.Line(), "INFO ")
		if !ok {
			p.T.Fatalf("got %q, want INFO", arg)
		}
		info, err := wire.ParseInfo([]byte(arg))
		if err != nil {
			p.T.Fatal(err)
		}
		if wanted(info.ConnectURLs, info.LameDuck) {
			return
		}
	}
}

// ConnectQuiet is a CONNECT of a client that wants no +OK.
const ConnectQuiet = `CONNECT {"verbose":false,"pedantic":false,"headers":true,"no_responders":true}` + "\r\n"

// Msg is the line and payload of a delivery.
func Msg(subject, sid, payload string) string {
	return fmt.Sprintf("MSG %s %s %d\r\n%s\r\n", subject, sid, len(payload), payload)
}
