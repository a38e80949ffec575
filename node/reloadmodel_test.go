package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"shoal/node/auth"
	"shoal/wire/wiretest"
)

// TestReloadEqualsRestart checks that the existing clients of a reloaded node see the same behavior as the
// clients of a node that started with the new options.
func TestReloadEqualsRestart(t *testing.T) {
	names := []string{"A", "B", "C"}
	subjectList := []string{"x", "news.x", "news.y", "from.a.news.x", "price.1.2", "cost.2.1", "old.1", "new.1"}
	patterns := append([]string{">", "news.*", "from.>"}, subjectList...)
	draw := func(t *rapid.T, label string) func(*Options) {
		some := func(what string) []string {
			return rapid.SliceOfNDistinct(rapid.SampledFrom(patterns), 0, 3, rapid.ID).Draw(t, label+" "+what)
		}
		var list []auth.User
		for _, name := range names {
			u := auth.User{Name: name, Account: name, Password: "p"}
			if rapid.Bool().Draw(t, label+" has permissions "+name) {
				u.Permissions = &auth.Permissions{
					Publish:   auth.SubjectRules{Allow: some("publish"), Deny: some("deny publish")},
					Subscribe: auth.SubjectRules{Allow: some("subscribe"), Deny: some("deny subscribe")},
				}
			}
			list = append(list, u)
		}
		accounts := tenants()
		accounts[1].Limits = AccountLimits{}
		accounts[1].Imports = rapid.Permutation(accounts[1].Imports).Draw(t, label+" imports")[:rapid.IntRange(0, 4).Draw(t, label+" number")]
		if rapid.Bool().Draw(t, label+" no mappings") {
			accounts[1].Mappings = nil
		}
		authenticator, err := auth.New(auth.Config{Users: list})
		if err != nil {
			t.Fatal(err)
		}
		return func(o *Options) { o.Authenticator, o.Accounts = authenticator, accounts }
	}
	subscribing := func(user string) string {
		b := connectAs(user)
		for i, p := range patterns {
			b += fmt.Sprintf("SUB %s %d\r\n", p, i+1)
		}
		return b
	}
	// start runs a node with one client per user. Each client subscribes to all patterns.
	start := func(configure func(*Options)) (*Node, map[string]*wiretest.Conn) {
		var o Options
		configure(&o)
		n := startNode(t, o)
		clients := make(map[string]*wiretest.Conn)
		for _, name := range names {
			clients[name] = dial(t, n, subscribing(name)+"PING\r\n")
			readUntil(clients[name], "PONG")
		}
		return n, clients
	}
	// behavior returns everything that clients receive when each user publishes to every subject.
	behavior := func(t testing.TB, n *Node, clients map[string]*wiretest.Conn) string {
		var b strings.Builder
		for _, from := range names {
			send := connectAs(from)
			for _, s := range subjectList {
				send += fmt.Sprintf("PUB %s %s.%[1]s 0\r\n\r\nPING\r\n", s, from) // the reply subject identifies the message
			}
			p := dial(t, n, send)
			for _, s := range subjectList {
				fmt.Fprintln(&b, from, s, readUntil(p, "PONG"))
			}
			p.Conn.Close()
		}
		for _, to := range names {
			clients[to].Send("PING\r\n")
			got := readUntil(clients[to], "PONG")
			slices.Sort(got)
			fmt.Fprintln(&b, to, got)
		}
		return b.String()
	}
	stop := func(n *Node, clients map[string]*wiretest.Conn) {
		for _, c := range clients {
			c.Conn.Close() // so that Shutdown does not wait for it
		}
		n.Shutdown(context.Background())
	}
	rapid.Check(t, func(rt *rapid.T) {
		first, second := draw(rt, "first"), draw(rt, "second")
		var got [2]string
		func() {
			n, clients := start(first)
			defer stop(n, clients)
			behavior(t, n, clients) // fills the caches
			reload(t, n, second)
			// The reload removed forbidden subscriptions. Subscribe again to get the newly allowed ones.
			for name, c := range clients {
				c.Send(strings.TrimPrefix(subscribing(name), connectAs(name)) + "PING\r\n")
				readUntil(c, "PONG")
			}
			got[0] = behavior(t, n, clients)
		}()
		func() {
			n, clients := start(second)
			defer stop(n, clients)
			got[1] = behavior(t, n, clients)
		}()
		if got[0] != got[1] {
			rt.Fatalf("after a reload:\n%s\nafter a start:\n%s", got[0], got[1])
		}
	})
}
