package wiretest

import (
	"context"
	"io"
	"net"
	"sync"
	"testing"
	"time"
)

// Guess sends login(0), login(1) and so on, each on a new connection, until the test ends. It does not wait for
// responses. The server must close these connections.
func Guess(t testing.TB, dial func(ctx context.Context, network, address string) (net.Conn, error), port net.Addr, login func(i int) string) {
	stop := make(chan struct{})
	var guessing sync.WaitGroup
	guessing.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			case <-time.After(5 * time.Millisecond):
			}
			nc, err := dial(context.Background(), "tcp", port.String())
			if err != nil {
				t.Error(err)
				return
			}
			io.WriteString(nc, login(i))
			guessing.Go(func() {
				io.Copy(io.Discard, nc) // ends with the connection
				nc.Close()
			})
		}
	})
	t.Cleanup(func() {
		close(stop)
		guessing.Wait()
	})
}
