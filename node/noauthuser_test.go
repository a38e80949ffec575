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
	for _, c := range n.clients.all() {
		if got := c.user(); got != "guest" {
			t.Errorf("client %d is %q, want the guest", c.ID, got)
		}
	}
}

// A client that is there when options change is afterwards who it would be if it came now. Only one that has logged in,
// and would work in another account, has to go.
func TestReloadEqualsLogin(t *testing.T) {
	known := []auth.User{{Name: "a", Password: "p"}, {Name: "b", Password: "p"}, {Name: "elsewhere", Password: "p", Account: "A"}}
	few := mustUsers(t, auth.Config{Users: []auth.User{{Name: "sys", Password: "s", Account: SystemAccount}}})
	settings := []struct {
		name string
		Authenticator
	}{
		{"everybody", nil},
		{"users", mustUsers(t, auth.Config{Users: known})},
		{"a by default", withNoAuthUser(t, "a", known...)},
		{"b by default", withNoAuthUser(t, "b", known...)},
		{"elsewhere by default", withNoAuthUser(t, "elsewhere", known...)},
		{"another password", withNoAuthUser(t, "a", known[0], auth.User{Name: "b", Password: "q"})},
		{"a token", mustUsers(t, auth.Config{Token: "t"})},
		{"everybody, and sys", auth.NewOverlay(few, nil)},
		{"users, and sys", auth.NewOverlay(few, mustUsers(t, auth.Config{Users: known}))},
		{"a by default, and sys", auth.NewOverlay(few, withNoAuthUser(t, "a", known...))},
	}
	var logins []string
	for _, credentials := range []string{"", `,"user":"a","pass":"p"`, `,"user":"b","pass":"p"`, `,"user":"b","pass":"q"`, `,"user":"elsewhere","pass":"p"`,
		`,"user":"sys","pass":"s"`, `,"user":"stranger","pass":"p"`, `,"auth_token":"t"`} {
		logins = append(logins, `CONNECT {"verbose":false`+credentials+"}\r\n")
	}
	logins = append(logins, "") // without CONNECT
	// who returns who a new client is, and in which account, or false if it is refused.
	who := func(n *Node, login string) (c *client, is [2]string, ok bool) {
		p := dial(t, n, login+"PING\r\n")
		if p.Line() != "PONG" {
			return nil, is, false
		}
		all := n.clients.all()
		c = all[len(all)-1]
		return c, [2]string{c.user(), c.Account()}, true
	}
	for _, before := range settings {
		for _, after := range settings {
			n := startNode(t, Options{Authenticator: before.Authenticator, Accounts: []AccountOptions{{Name: "A"}}})
			clients, proven := make([]*client, len(logins)), make([]bool, len(logins))
			for i, login := range logins {
				if clients[i], _, _ = who(n, login); clients[i] != nil {
					proven[i] = clients[i].Identity().Proven()
				}
			}
			reload(t, n, func(o *Options) { o.Authenticator = after.Authenticator })
			for i, c := range clients {
				if c == nil {
					continue
				}
				_, want, stays := who(n, logins[i])
				stays = stays && (!proven[i] || want[1] == c.Account())
				if gone := c.Ending() != nil; gone == stays {
					t.Errorf("from %q to %q: %q has gone: %v", before.name, after.name, logins[i], gone)
				} else if got := [2]string{c.user(), c.Account()}; stays && got != want {
					t.Errorf("from %q to %q: %q is %q, want %q", before.name, after.name, logins[i], got, want)
				}
			}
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
