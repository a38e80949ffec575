package membership

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestTunnelLosesNoPacketAfterItWasClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr, _ := newForeignPacket(t, 64)
		defer tr.Shutdown()
		accepted := make(chan net.Conn)
		tr.isSeed, tr.keys = func(string) bool { return false }, func() [][]byte { return nil }
		tr.dial = func(context.Context, string, bool) (net.Conn, error) {
			ours, theirs := net.Pipe()
			accepted <- theirs
			return ours, nil
		}
		for packet := range byte(2) {
			tr.tunnels.send("member", []byte{packet})
			member := &stream{Conn: <-accepted, t: tr}
			if err := member.acceptHandshake(nil); err != nil {
				t.Fatal(err)
			}
			var got [4]byte
			if _, err := io.ReadFull(member, got[:]); got != [4]byte{tunnelMark, 0, 1, packet} {
				t.Fatalf("got %q and %v", got, err)
			}
			time.Sleep(tunnelRetryDelay)
			member.Close()
			synctest.Wait()
		}
	})
}
