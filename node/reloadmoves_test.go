package node

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"shoal/node/auth"
	"shoal/wire/wiretest"
)

// guestsIn returns a change that puts anonymous clients into an account. The account imports to.* from the
// global account.
func guestsIn(t testing.TB, account string) func(*Options) {
	guests := withNoAuthUser(t, "guest", auth.User{Name: "guest", Password: "p", Account: account})
	return func(o *Options) {
		o.Authenticator = guests
		o.Accounts = []AccountOptions{
			{Name: GlobalAccount, Exports: []Export{{Subject: ">"}}},
			{Name: account, Imports: []Import{{Account: GlobalAccount, Subject: "to.*"}}},
		}
	}
}

// noLogin removes authentication and accounts.
func noLogin(o *Options) { o.Authenticator, o.Accounts = nil, nil }

// TestReloadMovesClients moves clients between accounts while they exchange messages. All stay connected, and
// each message arrives once.
func TestReloadMovesClients(t *testing.T) {
	n := startNode(t, Options{})
	clients := make([]*wiretest.Conn, 100)
	for i := range clients {
		clients[i] = dial(t, n, fmt.Sprintf("%sSUB to.%d 1\r\nSUB to.all 2\r\nSUB group g%d 3\r\n", wiretest.ConnectQuiet, i, i))
		clients[i].Sync()
	}
	reloads := []func(*Options){guestsIn(t, "A"), guestsIn(t, "B"), noLogin, guestsIn(t, "A")}
	opts := *n.options()
	done := make(chan struct{})
	defer func() { <-done }()
	go func() {
		defer close(done)
		for range 5 {
			for _, change := range reloads {
				changed := opts
				change(&changed)
				if err := n.Reload(context.Background(), changed); err != nil {
					t.Error(err)
				}
			}
		}
	}()
	const burst = 20
	for round, more := 0, 5; more > 0; round++ {
		select {
		case <-done:
			more--
		default:
		}
		text := fmt.Sprint(round)
		size := len(text)
		for i, c := range clients {
			line := fmt.Sprintf("PUB to.%d %d\r\n%s\r\n", (i+1)%len(clients), size, text)
			c.Send(strings.Repeat(line, burst))
		}
		for i, c := range clients {
			c.Want(strings.Repeat(wiretest.Msg(fmt.Sprintf("to.%d", i), "1", text), burst))
		}
		from := clients[round%len(clients)]
		from.Send(fmt.Sprintf("PUB to.all %d\r\n%s\r\nPUB group %d\r\n%s\r\n", size, text, size, text))
		for _, c := range clients {
			c.Want(wiretest.Msg("to.all", "2", text) + wiretest.Msg("group", "3", text))
		}
	}
	for _, c := range connections(n, ConnectionOpen) {
		if got := c.User + " of " + c.Account; got != "guest of A" {
			t.Errorf("client %d is %s", c.ID, got)
		}
	}
	for _, a := range n.broker.AllAccounts() {
		name := a.Name
		wantClients, want := 0, 0
		switch name {
		case "A":
			wantClients, want = len(clients), 3*len(clients)
		case GlobalAccount:
			want = 2 * len(clients) // A's imports
		}
		if got := a.Connections; got != wantClients {
			t.Errorf("account %s counts %d clients, want %d", name, got, wantClients)
		}
		if got := n.Index(name).Subscriptions; got != want && name != SystemAccount {
			t.Errorf("account %s has %d subscriptions, want %d", name, got, want)
		}
	}
	clients[0].Send("UNSUB 1\r\nUNSUB 2\r\nUNSUB 3\r\n")
	clients[0].Sync()
	if got, want := n.Index(GlobalAccount).Subscriptions, 2*(len(clients)-1); got != want {
		t.Errorf("%d subscriptions are left in the global account, want %d", got, want)
	}
}

// TestReloadMovesDuringChurn moves clients while they connect, subscribe, unsubscribe and disconnect. No
// state may remain.
func TestReloadMovesDuringChurn(t *testing.T) {
	n := startNode(t, Options{})
	done := make(chan struct{})
	defer func() { <-done }()
	opts := *n.options()
	go func() {
		defer close(done)
		for i := range 200 {
			changed := opts
			if i%2 == 0 {
				guestsIn(t, "A")(&changed)
			}
			if err := n.Reload(context.Background(), changed); err != nil {
				t.Error(err)
			}
		}
	}()
	for more := 5; more > 0; {
		select {
		case <-done:
			more--
		default:
		}
		c := dial(t, n, wiretest.ConnectQuiet)
		for i := range 20 {
			// One connection sends a request and its responses. The inbox unsubscribes automatically.
			inbox := fmt.Sprintf("to.inbox%d", i)
			c.Send(fmt.Sprintf("SUB to.service 1\r\nSUB %s 2\r\nUNSUB 2 2\r\nPUB to.service %s 0\r\n\r\n", inbox, inbox))
			c.Want("MSG to.service 1 " + inbox + " 0\r\n\r\n")
			c.Send(fmt.Sprintf("PUB %s 1\r\nx\r\nPUB %s 1\r\ny\r\nUNSUB 1\r\n", inbox, inbox))
			c.Want(wiretest.Msg(inbox, "2", "x") + wiretest.Msg(inbox, "2", "y"))
			c.Sync()
		}
		c.Conn.Close()
	}
	wiretest.Eventually(t, "no client is left", func() bool { return len(connections(n, ConnectionOpen)) == 0 })
	wiretest.Eventually(t, "no subscription is left", func() bool { return n.Index("").Subscriptions == 0 })
	waitForEmptyAccounts(t, n)
}

// TestReloadMovesInCluster checks that peers learn a moved client's subscriptions before its first request,
// so that the response arrives.
func TestReloadMovesInCluster(t *testing.T) {
	t.Parallel()
	a := startPeer(t, "a", ClusterOptions{Name: "C"}, nil)
	b := startPeer(t, "b", ClusterOptions{Name: "C"}, []*Node{a})
	waitForMesh(t, []*Node{a, b})
	reload(t, b, guestsIn(t, "A"))
	service := dial(t, b, wiretest.ConnectQuiet+"SUB service 1\r\n")
	service.Sync()
	client := dial(t, a, wiretest.ConnectQuiet+"SUB inbox 1\r\n")
	client.Sync()
	wiretest.Eventually(t, "the service is known", func() bool { return a.Index("A").Subscriptions == 1 })
	for range 10 {
		reload(t, a, guestsIn(t, "A"))
		client.Send("PUB service inbox 0\r\n\r\n")
		service.Want("MSG service 1 inbox 0\r\n\r\n")
		service.Send("PUB inbox 2\r\nhi\r\n")
		client.Want(wiretest.Msg("inbox", "1", "hi"))
		reload(t, a, noLogin)
		wiretest.Eventually(t, "only the service is left in the account", func() bool { return b.Index("A").Subscriptions == 1 })
	}
}

// TestReloadMovesWhileNodeStops checks that moving clients and stopping do not block each other.
func TestReloadMovesWhileNodeStops(t *testing.T) {
	n := startNode(t, Options{})
	setLameDuck(n, 200*time.Millisecond, 10*time.Millisecond)
	for i := range 20 {
		dial(t, n, fmt.Sprintf("%sSUB to.%d 1\r\n", wiretest.ConnectQuiet, i)).Sync()
	}
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		if err := n.LameDuck(context.Background()); err != nil {
			t.Error(err)
		}
	}()
	for stops := false; !stops; {
		select {
		case <-stopped:
			stops = true
		default:
		}
		reload(t, n, guestsIn(t, "A"))
		reload(t, n, noLogin)
	}
	if got := n.Index("").Subscriptions; got != 0 {
		t.Errorf("%d subscriptions are left", got)
	}
}
