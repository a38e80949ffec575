package memnet

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"strconv"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	"golang.org/x/net/nettest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func errOf[T any](_ T, err error) error { return err }

func wantErr(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("got error %v, want %v", got, want)
	}
}

func TestConn(t *testing.T) {
	nettest.TestConn(t, func() (a, b net.Conn, stop func(), err error) {
		a, b = Pipe()
		return a, b, func() { a.Close(); b.Close() }, nil
	})
}

func TestFullBufferAndHalfClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := Pipe()
		a.SetWriteDeadline(time.Now().Add(time.Hour))
		n, err := a.Write(make([]byte, maxBuffered+1))
		wantErr(t, err, os.ErrDeadlineExceeded)
		wantErr(t, a.(*conn).CloseWrite(), nil)
		if got := must(io.ReadAll(b)); n != maxBuffered || len(got) != n {
			t.Errorf("wrote %d bytes and read %d", n, len(got))
		}
		must(b.Write([]byte("x")))
		must(a.Read(make([]byte, 1)))
		a.Close()
		wantErr(t, errOf(a.Write([]byte("x"))), net.ErrClosed)
		wantErr(t, errOf(b.Write([]byte("x"))), nil)
		wantErr(t, errOf(b.Write([]byte("x"))), syscall.EPIPE)
	})
}

func TestListenAndDial(t *testing.T) {
	n, ctx := New(), t.Context()
	l := must(n.Listen(ctx, "tcp", ":0"))
	addr := "10.0.0.1:" + strconv.Itoa(l.Addr().(*net.TCPAddr).Port)
	wantErr(t, errOf(n.Listen(ctx, "tcp", addr)), syscall.EADDRINUSE)
	wantErr(t, errOf(n.Listen(ctx, "unix", addr)), net.UnknownNetworkError("unix"))
	for _, bad := range []string{"", "example.com:1", "localhost:70000"} {
		if _, err := n.Listen(ctx, "tcp", bad); err == nil {
			t.Errorf("listening on %q", bad)
		}
	}
	a, b := must(n.DialContext(ctx, "tcp", addr)), must(l.Accept())
	if a.RemoteAddr().String() != addr || b.RemoteAddr().String() != a.LocalAddr().String() {
		t.Errorf("connected from %v to %v", b.RemoteAddr(), a.RemoteAddr())
	}
	queued := must(n.DialContext(ctx, "tcp", addr))
	l.Close()
	wantErr(t, errOf(queued.Read(make([]byte, 1))), syscall.ECONNRESET)
	wantErr(t, errOf(l.Accept()), net.ErrClosed)
	wantErr(t, errOf(n.DialContext(ctx, "tcp", addr)), syscall.ECONNREFUSED)
	wantErr(t, errOf(n.Listen(ctx, "tcp", addr)), nil)
}

func TestBreakAndHeal(t *testing.T) {
	const from, to = "10.0.0.1", "10.0.0.2:7"
	for _, broken := range []string{to, "10.0.0.2", from} {
		synctest.Test(t, func(t *testing.T) {
			n, ctx := New(), t.Context()
			must(n.Listen(ctx, "tcp", to))
			p, q := must(n.ListenPacket(ctx, "udp", from+":0")), must(n.ListenPacket(ctx, "udp", to))
			dial := func() (net.Conn, error) { return n.DialFrom(ctx, netip.MustParseAddr(from), "tcp", to) }
			c, buf := must(dial()), make([]byte, 10)

			time.AfterFunc(time.Second, func() { n.Break(broken) })
			wantErr(t, errOf(c.Read(buf)), syscall.ECONNRESET)
			wantErr(t, errOf(dial()), syscall.EHOSTUNREACH)
			must(p.WriteTo([]byte("lost"), q.LocalAddr()))

			n.Heal(broken)
			must(dial())
			must(p.WriteTo([]byte("healed"), q.LocalAddr()))
			size, sender, err := q.ReadFrom(buf)
			if err != nil || string(buf[:size]) != "healed" || sender.(*net.UDPAddr).String() != p.LocalAddr().String() {
				t.Errorf("read %q from %v: %v", buf[:size], sender, err)
			}
			time.AfterFunc(time.Second, func() { q.Close() })
			_, _, err = q.ReadFrom(buf)
			wantErr(t, err, net.ErrClosed)
			must(n.ListenPacket(ctx, "udp", to))
		})
	}
}
