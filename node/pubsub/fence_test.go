package pubsub

import (
	"context"
	"strings"
	"testing"
)

func TestFence(t *testing.T) {
	b := newBroker(t, Options{})
	peer, route := dialRoute(t, b)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	route.AwaitPong(ctx, route.SendPing())

	l, _ := b.NewLocal(LocalOptions{Account: GlobalAccount})
	defer l.Close()
	got := map[bool]chan string{false: make(chan string, 10), true: make(chan string, 10)}
	for fenced, payloads := range got {
		l.Subscribe(LocalSubscription{Subject: "x", Private: true, Fenced: fenced, Handle: func(m *Message) { payloads <- string(m.Payload) }})
	}
	peer.Send(strings.Repeat("RMSG $G x 3\r\nold\r\n", 5) + "PONG\r\nRMSG $G x 3\r\nnew\r\n") // the subject gets into the cache
	if plain, fenced := <-got[false], <-got[true]; plain != "old" || fenced != "new" {
		t.Errorf("the first message is %q, and %q behind a fence", plain, fenced)
	}
}
