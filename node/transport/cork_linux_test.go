package transport

import (
	"io"
	"testing"

	"golang.org/x/sys/unix"
)

func TestCorkEndsWithTheConnection(t *testing.T) {
	nc, peer := tcpPair(t)
	c := open(t, nc)
	wantCork := func(want int) {
		t.Helper()
		check(t, c.sock.raw.Control(func(fd uintptr) {
			if got, err := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK); got != want || err != nil {
				t.Errorf("TCP_CORK is %d (%v), want %d", got, err, want)
			}
		}))
	}
	c.Cork(true)
	wantCork(1)
	send(c, []byte("reply"))
	c.End(&Ending{Reason: ReasonServerShutdown})
	c.Close(nil, func() { wantCork(0) })
	if got, err := io.ReadAll(peer); string(got) != "reply" || err != nil {
		t.Errorf("the peer read %q and %v", got, err)
	}
}
