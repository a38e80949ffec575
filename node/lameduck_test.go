package node

import (
	"context"
	"net"
	"testing"
	"time"

	"shoal/wire/wiretest"
)

// TestLameDuck checks the notifications that clients and peers receive in lame duck mode.
func TestLameDuck(t *testing.T) {
	t.Parallel()
	n := startPeer(t, "n", ClusterOptions{Name: "C"}, nil, func(n *Node) {
		setLameDuck(n, 2*time.Second, 2*time.Second)
	})
	c := dial(t, n, `CONNECT {"verbose":false,"protocol":1}`+"\r\nSUB p q 1\r\nSUB p lone 3\r\nSUB p 2\r\nPING\r\n")
	c.Want("PONG\r\n")
	c.WantInfo(func([]string, bool) bool { return true })
	p := joinRoute(t, n, "X", "RS+ $G p q 1", "RS+ $G p lone 1", "RS+ $G p")
	p.Send("RS+ $G p q 1\r\n")
	p.Sync()
	c.WantInfo(func(urls []string, _ bool) bool { return len(urls) == 2 })
	ended := make(chan error)
	go func() { ended <- n.LameDuck(context.Background()) }()
	p.Want("RS- $G p q\r\n") // only this group has a member elsewhere
	p.WantInfo(func(_ []string, lame bool) bool { return lame })
	c.WantInfo(func(urls []string, lame bool) bool {
		return lame && len(urls) == 1 && urls[0] == "10.0.0.1:4222"
	})
	p.Send("RMSG $G p 2\r\nhi\r\n") // the route still works
	c.Want(wiretest.Msg("p", "2", "hi"))
	p.Send("RS- $G p q\r\n") // now the local member is the last one
	p.Want("RS+ $G p q 1\r\n")
	c.WantEnd("")
	p.Conn.Close() // so that the node does not wait for the peer
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if err := n.LameDuck(context.Background()); err == nil {
		t.Error("a second lame duck was accepted")
	}
}

// TestLameDuckWithoutClients checks that lame duck mode ends as soon as the last client leaves.
func TestLameDuckWithoutClients(t *testing.T) {
	t.Parallel()
	n := startPeer(t, "n", ClusterOptions{}, nil, func(n *Node) {
		setLameDuck(n, 2*time.Hour, time.Hour)
	})
	c := dial(t, n, wiretest.ConnectQuiet)
	c.Sync()
	ended := make(chan error)
	go func() { ended <- n.LameDuck(context.Background()) }()
	wiretest.Eventually(t, "the node is a lame duck", n.state.isLameDuck)
	c.Conn.Close()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// TestWebSocketLameDuck checks that the port closes and clients are notified.
func TestWebSocketLameDuck(t *testing.T) {
	n := startWeb(t, Options{}, nil)
	setLameDuck(n, time.Second, 500*time.Millisecond)
	hello := wiretest.ConnectQuiet[:len(wiretest.ConnectQuiet)-len("}\r\n")] + `,"protocol":1}` + "\r\nPING\r\n"
	p := webClient(t, n, nil, hello)
	p.Want("PONG\r\n")
	go n.LameDuck(t.Context())
	p.WantInfo(func(_ []string, lame bool) bool { return lame })
	if nc, err := net.Dial("tcp", n.WebSocketAddr().String()); err == nil {
		nc.Close()
		t.Error("the port is open")
	}
	<-n.Done()
}
