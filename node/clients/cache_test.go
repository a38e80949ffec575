package clients

import (
	"runtime"
	"testing"
	"weak"

	"shoal/wire/wiretest"
)

// TestCacheReleasesConnections checks that the memory of closed subscribers is freed while their publisher
// stays.
func TestCacheReleasesConnections(t *testing.T) {
	const subscribers = 300
	s := start(t, Options{})
	p := dial(t, s, wiretest.ConnectQuiet)
	p.Sync()
	var peers []*wiretest.Conn
	for range subscribers {
		q := dial(t, s, wiretest.ConnectQuiet+"SUB s 1\r\n")
		q.Sync()
		peers = append(peers, q)
	}
	publish := func() { p.Send("PUB s 1\r\n!\r\n"); p.Sync() }
	publish()
	publish()
	var gone []weak.Pointer[client]
	for _, c := range s.clients.all()[1:] {
		gone = append(gone, weak.Make(c))
	}
	for _, q := range peers {
		q.Conn.Close()
	}
	wiretest.Eventually(t, "the subscribers have left", func() bool { return s.Stats().Connections == 1 })
	p.Send("SUB own 1\r\n")
	wiretest.Eventually(t, "the subscribers are freed", func() bool {
		publish()
		p.Send("PUB own 0\r\n\r\n") // the last message must not hold them either
		p.Want(wiretest.Msg("own", "1", ""))
		runtime.GC()
		for _, c := range gone {
			if c.Value() != nil {
				return false
			}
		}
		return true
	})
}
