package mesh

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"shoal/wire"
	"shoal/wire/wiretest"
)

// tap is a relay that records all bytes.
type tap struct {
	addr string

	mu       sync.Mutex // guards said
	recorded bytes.Buffer
}

func (tp *tap) Write(b []byte) (int, error) {
	tp.mu.Lock()
	defer tp.mu.Unlock()
	return tp.recorded.Write(b)
}

func (tp *tap) String() string {
	tp.mu.Lock()
	defer tp.mu.Unlock()
	return tp.recorded.String()
}

func newTap(t *testing.T, to string) *tap {
	t.Helper()
	l, err := testNet.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	tp := &tap{addr: l.Addr().String()}
	var wg sync.WaitGroup
	t.Cleanup(func() { l.Close(); wg.Wait() })
	wg.Go(func() {
		for {
			a, err := l.Accept()
			if err != nil {
				return
			}
			b, err := testNet.DialContext(context.Background(), "tcp", to)
			if err != nil {
				a.Close()
				continue
			}
			pass := func(to, from net.Conn) {
				defer to.Close()
				io.Copy(io.MultiWriter(to, tp), from)
			}
			wg.Go(func() { pass(a, b) })
			wg.Go(func() { pass(b, a) })
		}
	})
	return tp
}

// fake is a listener that poses as a peer.
type fake struct {
	t *testing.T
	l net.Listener
}

func (f *fake) addr() string { return f.l.Addr().String() }

// serve accepts one connection and sends info. After CONNECT it sends the result of more. It returns all
// received bytes when the dialer closes.
func (f *fake) serve(info string, more func(connect *wire.ConnectOptions) string) string {
	f.t.Helper()
	defer time.AfterFunc(wiretest.Timeout, func() { f.l.Close() }).Stop()
	nc, err := f.l.Accept()
	if err != nil {
		f.t.Fatal(err)
	}
	defer nc.Close()
	nc.SetDeadline(time.Now().Add(wiretest.Timeout))
	if _, err := io.WriteString(nc, info); err != nil {
		f.t.Fatal(err)
	}
	r := bufio.NewReader(nc)
	var received strings.Builder
	for {
		line, err := r.ReadString('\n')
		received.WriteString(line)
		if err != nil {
			return received.String()
		}
		if arg, ok := strings.CutPrefix(line, "CONNECT "); ok && more != nil {
			var o wire.ConnectOptions
			if err := o.Merge([]byte(arg)); err != nil {
				f.t.Fatal(err)
			}
			io.WriteString(nc, more(&o))
		}
	}
}

func newFake(t *testing.T) *fake {
	t.Helper()
	l, err := testNet.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return &fake{t, l}
}
