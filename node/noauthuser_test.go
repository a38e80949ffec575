package node

import (
	"context"
	"fmt"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"shoal/node/auth"
	"shoal/wire/wiretest"
)

// withNoAuthUser returns who may connect if those who present nothing are a user of the list.
func withNoAuthUser(t testing.TB, name string, list ...auth.User) *auth.Users {
	return mustUsers(t, auth.Config{Users: list, NoAuthUser: name})
}

// Clients that present nothing become the user that is configured for them while they work, and nobody is
// disconnected for that.
func TestReloadAddsNoAuthUser(t *testing.T) {
	n := startNode(t, Options{})
	clients := make([]*wiretest.Conn, 100)
	for i := range clients {
		clients[i] = dial(t, n, wiretest.ConnectQuiet+"SUB end 1\r\nSUB secret 2\r\n")
		clients[i].Sync()
	}
	busy := clients[0]
	busy.Send("SUB tick 3\r\n")
	guest := auth.User{Name: "guest", Password: "p", Permissions: &auth.Permissions{Subscribe: auth.SubjectRules{Deny: []string{"secret"}}}}
	opts := *n.options()
	opts.Authenticator = withNoAuthUser(t, "guest", guest)
	done := make(chan struct{})
	defer func() { <-done }()
	go func() {
		defer close(done)
		if err := n.Reload(context.Background(), opts); err != nil {
			t.Error(err)
		}
	}()
	refused := `-ERR 'Permissions Violation for Subscription to "secret" (sid "2")'`
	told := 0
	for i, more := 0, 200; more > 0; i++ {
		select {
		case <-done:
			more--
		default:
		}
		text := fmt.Sprint(i)
		busy.Send(fmt.Sprintf("PUB tick %d\r\n%s\r\n", len(text), text))
		line := busy.Line()
		if line == refused {
			told++
			line = busy.Line()
		}
		if got := line + "\r\n" + busy.Line() + "\r\n"; got != wiretest.Msg("tick", "3", text) {
			t.Fatalf("got %q, want message %d", got, i)
		}
	}
	if told != 1 {
		t.Errorf("the client was told %d times that it has lost a subscription", told)
	}
	busy.Send("PUB secret 0\r\n\r\nPUB end 0\r\n\r\n")
	for i, c := range clients {
		if i > 0 {
			c.Want(refused + "\r\n")
		}
		c.Want(wiretest.Msg("end", "1", ""))
		c.Sync()
	}
	for _, c := range connections(n, ConnectionOpen) {
		if got := c.User; got != "guest" {
			t.Errorf("client %d is %q, want the guest", c.ID, got)
		}
	}
}

// A hash takes long, and everybody would wait for it.
func TestReloadComputesNoHash(t *testing.T) {
	hash, err := bcrypt.GenerateFromPassword([]byte("p"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	n := startNode(t, Options{})
	c := dial(t, n, as("a"))
	c.Sync()
	reload(t, n, func(o *Options) {
		o.Authenticator = mustUsers(t, auth.Config{Users: []auth.User{{Name: "a", Password: string(hash)}}})
	})
	c.WantEnd("")
	dial(t, n, as("a")).Sync()
}
