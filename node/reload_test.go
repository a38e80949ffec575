package node

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"shoal/node/auth"
	"shoal/wire"
	"shoal/wire/wiretest"
)

func TestReloadIsAllOrNothing(t *testing.T) {
	t.Parallel()
	n := startNode(t, Options{Cluster: ClusterOptions{Host: "127.0.0.1", Port: RandomPort, Name: "C"}})
	before := n.options()
	tests := []struct {
		name   string
		change func(*Options)
		want   string
	}{
		{"port", func(o *Options) { o.Port = 4223 }, `port: it cannot change from "-1" to "4223" while the server runs, restart it`},
		{"host", func(o *Options) { o.Host = "localhost" }, "addr: it cannot change"},
		{"name", func(o *Options) { o.ServerName = "other" }, "name: it cannot change"},
		{"cluster", func(o *Options) { o.Cluster.Name = "D" }, `cluster_name: it cannot change from "C" to "D"`},
		{"no cluster", func(o *Options) { o.Cluster = ClusterOptions{} }, "cluster "},
		{"gossip", func(o *Options) { o.Cluster.NoGossip = true }, "no_gossip: it cannot change"},
		{"key", func(o *Options) { o.Cluster.GossipKeys = [][]byte{make([]byte, 16)} }, "gossip_key: encryption cannot be"},
		{"invalid", func(o *Options) { o.MaxPayload = -1 }, "max_payload: -1 is negative"},
		{"account", func(o *Options) {
			o.Accounts = []AccountOptions{{Name: "A", Imports: []Import{{Account: "B", Subject: "x"}}}}
		}, `account "A": import of "x": there is no account "B"`},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			o := *n.options()
			o.MaxConnections = 1
			tt.change(&o)
			if err := n.Reload(t.Context(), o); err == nil || !strings.HasPrefix(err.Error(), tt.want) {
				t.Errorf("got error %v, want %q", err, tt.want)
			}
			if n.options() != before {
				t.Error("the options have changed")
			}
		})
	}
	c := dial(t, n, wiretest.ConnectQuiet)
	dial(t, n, wiretest.ConnectQuiet).Sync()
	c.Sync()
}

func TestReloadOfANodeThatWasNotStarted(t *testing.T) {
	t.Parallel()
	n, err := New(Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Reload(t.Context(), Options{}); err == nil {
		t.Error("no error")
	}
}

func TestReloadOfLimits(t *testing.T) {
	t.Parallel()
	n := startNode(t, Options{MaxPayload: 4})
	c := dial(t, n, `CONNECT {"verbose":false,"protocol":1}`+"\r\nSUB x 1\r\n")
	c.Sync()
	wantMaxPayload := func(want int) {
		t.Helper()
		info, err := wire.ParseInfo([]byte(strings.TrimPrefix(c.Line(), "INFO ")))
		if err != nil || info.MaxPayload != want {
			t.Fatalf("got INFO with max_payload %d (%v), want %d", info.MaxPayload, err, want)
		}
	}
	wantMaxPayload(4)
	last := dial(t, n, wiretest.ConnectQuiet)
	last.Sync()
	reload(t, n, func(o *Options) { o.MaxPayload = 8; o.MaxConnections = 1; o.MaxSubscriptions = 1 })
	last.WantEnd("-ERR 'maximum connections exceeded'\r\n")
	wantMaxPayload(8)
	c.Send("PUB x 8\r\n12345678\r\nSUB y 2\r\n")
	c.Want(wiretest.Msg("x", "1", "12345678"))
	c.Want("-ERR 'maximum subscriptions exceeded'\r\n")
	dial(t, n, "").WantEnd("-ERR 'maximum connections exceeded'\r\n")
	reload(t, n, func(o *Options) { o.MaxPayload = 7; o.MaxConnections = 2 })
	wantMaxPayload(7)
	c.Send("PUB x 8\r\n12345678\r\n")
	c.WantEnd("-ERR 'Maximum Payload Violation'\r\n")
}

func TestReloadOfUsers(t *testing.T) {
	t.Parallel()
	accounts := []AccountOptions{{Name: "A"}, {Name: "B"}}
	list := []auth.User{
		{Name: "stays", Account: "A"},
		{Name: "goes", Account: "A"},
		{Name: "new secret", Account: "A"},
		{Name: "moves", Account: "A"},
		{Name: "loses", Account: "B"},
	}
	n := startNode(t, Options{Accounts: accounts, Authenticator: users(t, list...)})
	clients := make(map[string]*wiretest.Conn)
	for _, u := range list {
		c := dial(t, n, connectAs(u.Name)+"SUB x 1\r\n")
		c.Sync()
		clients[u.Name] = c
	}
	reload(t, n, func(o *Options) {
		o.Accounts = accounts[:1]
		o.Authenticator = users(t, auth.User{Name: "stays", Account: "A"}, auth.User{Name: "new secret", Account: "A", Password: "q"},
			auth.User{Name: "moves"}, auth.User{Name: "fresh", Account: "A"})
	})
	for name, c := range clients {
		if name != "stays" {
			c.WantEnd("")
		}
	}
	dial(t, n, connectAs("fresh")+"PUB x 2\r\nhi\r\n").Sync()
	clients["stays"].Want(wiretest.Msg("x", "1", "hi"))
	dial(t, n, connectAs("goes")).WantEnd("-ERR 'Authorization Violation'\r\n")

	t.Run("authentication removed", func(t *testing.T) {
		g := dial(t, n, connectAs("moves"))
		g.Sync()
		reload(t, n, func(o *Options) { o.Authenticator = nil; o.Accounts = nil })
		clients["stays"].WantEnd("") // its account was removed
		g.Sync()
		reload(t, n, func(o *Options) { o.Authenticator = users(t, auth.User{Name: "moves"}) })
		g.WantEnd("")
	})
}

func TestReloadOfPermissions(t *testing.T) {
	t.Parallel()
	mayAll := auth.User{Name: "all"}
	n := startNode(t, Options{Authenticator: users(t, mayAll, auth.User{Name: "u", Permissions: allowOnly([]string{"p"}, []string{"a", "b", "c.>"})})})
	c := dial(t, n, connectAs("u")+"SUB a 1\r\nSUB b q 2\r\nSUB c.> 3\r\n")
	c.Sync()
	c.Send("PUB s 0\r\n\r\nPUB s 0\r\n\r\nPUB p 0\r\n\r\n") // fills the permission cache
	for range 2 {
		c.Want("-ERR 'Permissions Violation for Publish to \"s\"'\r\n")
	}
	c.Sync()
	narrowed := allowOnly([]string{"s"}, []string{"c.>"})
	narrowed.Subscribe.Deny = []string{"c.d"}
	reload(t, n, func(o *Options) {
		o.Authenticator = users(t, mayAll, auth.User{Name: "u", Permissions: narrowed})
	})
	lines := []string{c.Line(), c.Line()}
	slices.Sort(lines)
	want := []string{
		`-ERR 'Permissions Violation for Subscription to "a" (sid "1")'`,
		`-ERR 'Permissions Violation for Subscription to "b" using queue "q" (sid "2")'`,
	}
	if !slices.Equal(lines, want) {
		t.Errorf("got %q, want %q", lines, want)
	}
	dial(t, n, connectAs("all")+"PUB a 0\r\n\r\nPUB b 0\r\n\r\nPUB c.d 0\r\n\r\nPUB c.e 2\r\nhi\r\n").Sync()
	c.Want(wiretest.Msg("c.e", "3", "hi"))
	c.Send("PUB s 0\r\n\r\nPUB p 0\r\n\r\n")
	c.Want("-ERR 'Permissions Violation for Publish to \"p\"'\r\n")
	c.Sync()
	reload(t, n, func(o *Options) { o.Authenticator = users(t, mayAll, auth.User{Name: "u"}) })
	dial(t, n, connectAs("all")+"PUB c.d 2\r\nhi\r\n").Sync()
	c.Want(wiretest.Msg("c.d", "3", "hi"))
	c.Send("SUB a 1\r\nPUB a 1\r\nx\r\n")
	c.Want(wiretest.Msg("a", "1", "x"))
	if got := n.Index("").Subscriptions; got != 2 {
		t.Errorf("there are %d subscriptions, want 2", got)
	}
}

func TestReloadOfImports(t *testing.T) {
	t.Parallel()
	n := startTenants(t)
	b := dial(t, n, connectAs("B")+"SUB from.a.> 1\r\nSUB > 2\r\n")
	b.Sync()
	a := dial(t, n, connectAs("A"))
	wantDelivery := func(subject string, sids ...string) {
		t.Helper()
		a.Send("PUB news.x 2\r\nhi\r\n")
		a.Sync()
		var got []string
		for range sids {
			line := b.Line()
			b.Want("hi\r\n")
			got = append(got, line)
		}
		slices.Sort(got)
		for i, sid := range sids {
			if want := "MSG " + subject + " " + sid + " 2"; got[i] != want {
				t.Errorf("got %q, want %q", got[i], want)
			}
		}
		b.Sync()
	}
	wantDelivery("from.a.news.x", "1", "2")
	withImports := func(list ...Import) {
		t.Helper()
		reload(t, n, func(o *Options) {
			o.Accounts = slices.Clone(o.Accounts)
			o.Accounts[1].Imports = list
		})
	}
	withImports()
	wantDelivery("")
	withImports(Import{Account: "A", Subject: "news.>"})
	wantDelivery("news.x", "2")
	withImports(Import{Account: "A", Subject: "news.*", To: "from.a.$1"})
	wantDelivery("from.a.x", "1", "2")
	b.Send("UNSUB 1\r\nUNSUB 2\r\n")
	b.Sync()
	if got := n.Index("").Subscriptions; got != 0 {
		t.Errorf("%d subscriptions are left", got)
	}
}

// TestReloadKeepsOtherImports checks that unchanged imports keep their subscriptions, so that they miss no
// message.
func TestReloadKeepsOtherImports(t *testing.T) {
	t.Parallel()
	n := startTenants(t)
	dial(t, n, connectAs("B")+"SUB > 1\r\n").Sync()
	for i, step := range []struct {
		imports           []Import
		inserted, removed uint64
	}{
		{[]Import{{Account: "A", Subject: "news.>"}, {Account: "A", Subject: "price.*.*"}}, 2, 2},
		{[]Import{{Account: "A", Subject: "price.*.*"}, {Account: "A", Subject: "news.x"}, {Account: "A", Subject: "news.>"}}, 1, 0},
		{[]Import{{Account: "A", Subject: "news.x"}, {Account: "A", Subject: "price.*.*", To: "cost.$2.$1"}}, 1, 2},
	} {
		before := n.Index("A")
		reload(t, n, func(o *Options) {
			o.Accounts = slices.Clone(o.Accounts)
			o.Accounts[1].Imports = step.imports
		})
		after := n.Index("A")
		if in, out := after.Inserted-before.Inserted, after.Removed-before.Removed; in != step.inserted || out != step.removed {
			t.Errorf("step %d: %d subscriptions inserted and %d removed, want %d and %d", i, in, out, step.inserted, step.removed)
		}
	}
}

func TestReloadLosesNothing(t *testing.T) {
	n := startNode(t, Options{Authenticator: users(t, auth.User{Name: "A", Account: "A"}, auth.User{Name: "B", Account: "B"}), Accounts: tenants()})
	b := dial(t, n, connectAs("B")+"SUB from.a.news.> 1\r\n")
	b.Sync()
	const messages = 2000
	var wg sync.WaitGroup
	defer wg.Wait()
	stop := make(chan struct{})
	wg.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			default:
			}
			accounts := tenants()
			if i%2 == 0 {
				accounts[1].Imports = append(accounts[1].Imports, Import{Account: "A", Subject: "price.a.b", To: "other"})
			}
			reload(t, n, func(o *Options) {
				o.Authenticator = users(t, auth.User{Name: "A", Account: "A"}, auth.User{Name: "B", Account: "B", Permissions: allowOnly(nil, []string{"from.>"})})
				o.Accounts = accounts
			})
		}
	})
	a := dial(t, n, connectAs("A"))
	for i := range messages {
		text := fmt.Sprint(i)
		a.Send(fmt.Sprintf("PUB news.x %d\r\n%s\r\n", len(text), text))
		b.Want(wiretest.Msg("from.a.news.x", "1", text))
	}
	close(stop)
}

// TestReloadDuringChurn checks that clients that connect and disconnect during reloads leave no state behind.
func TestReloadDuringChurn(t *testing.T) {
	t.Parallel()
	accounts := tenants()
	accounts[1].Limits = AccountLimits{}
	n := startNode(t, Options{Authenticator: users(t, auth.User{Name: "B", Account: "B"}), Accounts: accounts})
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for range 50 {
				nc, err := n.InProcessConn()
				if err != nil {
					t.Error(err)
					return
				}
				go func() { _, _ = io.Copy(io.Discard, nc) }() // ends with nc
				nc.SetWriteDeadline(time.Now().Add(wiretest.Timeout))
				_, _ = io.WriteString(nc, connectAs("B")+"SUB > 1\r\nSUB from.> q 2\r\nSUB x 3\r\nUNSUB 3\r\n")
				nc.Close()
			}
		})
	}
	for i := range 100 {
		reload(t, n, func(o *Options) {
			o.Accounts = slices.Clone(accounts)
			var p *auth.Permissions
			if i%2 == 0 {
				o.Accounts[1].Imports = nil
				p = allowOnly(nil, []string{"from.>"})
			}
			o.Authenticator = users(t, auth.User{Name: "B", Account: "B", Permissions: p})
		})
	}
	wg.Wait()
	wiretest.Eventually(t, "no client is left", func() bool { return len(connections(n, ConnectionOpen)) == 0 })
	wiretest.Eventually(t, "no subscription is left", func() bool { return n.Index("").Subscriptions == 0 })
	waitForEmptyAccounts(t, n)
}
