package clients

import (
	"strings"
	"testing"
	"time"

	"shoal/node/auth"
	"shoal/node/pubsub"
	"shoal/wire/wiretest"
)

// TestReloadBeforeLogin reloads after a client has connected and before it logs in.
func TestReloadBeforeLogin(t *testing.T) {
	onlyA := auth.SubjectRules{Allow: []string{"a"}}
	user := auth.User{Name: "u", Password: "p", Account: "A", Permissions: &auth.Permissions{Publish: onlyA, Subscribe: onlyA}}
	guest := auth.User{Name: "guest", Password: "g", Account: "G"}
	open := (*auth.Config)(nil)
	closed := &auth.Config{Users: []auth.User{user, guest}}
	guests := &auth.Config{Users: []auth.User{user, guest}, NoAuthUser: "guest"}
	const denied = "Permissions Violation for Publish to \"b\""
	for _, tt := range []struct {
		name          string
		before, after *auth.Config
		send, want    string
	}{
		{"user, guests removed", guests, closed, login("u", "p"), "-ERR '" + denied + "'\r\nPONG\r\n"},
		{"guest, guests removed", guests, closed, wiretest.ConnectQuiet, authViolation},
		{"guest without CONNECT, guests removed", guests, closed, "PING\r\n", authViolation},
		{"silence, guests removed", guests, closed, "", "-ERR 'Authentication Timeout'\r\n"},
		{"user, users added", open, closed, login("u", "p"), "-ERR '" + denied + "'\r\nPONG\r\n"},
		{"anonymous, users added", open, closed, wiretest.ConnectQuiet, authViolation},
		{"user, users and guests added", open, guests, login("u", "p"), "-ERR '" + denied + "'\r\nPONG\r\n"},
		{"guest, guests added", closed, guests, wiretest.ConnectQuiet, "PONG\r\n"},
		{"guest without CONNECT, guests added", closed, guests, "PUB c 0\r\n\r\n", "+OK\r\n+OK\r\nPONG\r\n"},
		{"user, users removed", closed, open, login("u", "p"), "PONG\r\n"},
		{"anonymous, users removed", closed, open, wiretest.ConnectQuiet, "PONG\r\n"},
		{"guest, users removed", guests, open, wiretest.ConnectQuiet, "PONG\r\n"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			configure := func(c *auth.Config) (a Authenticator, accounts []string) {
				if c == nil {
					return nil, nil
				}
				return mustUsers(t, *c), []string{"A", "G"}
			}
			a, accounts := configure(tt.before)
			o := Options{Authenticator: a}
			if tt.send == "" {
				o.AuthTimeout = 50 * time.Millisecond
			}
			s := start(t, o, accounts...)
			p := dial(t, s, "")
			wiretest.Eventually(t, "the handshake is done", func() bool {
				all := s.clients.all()
				return len(all) == 1 && all[0].handshakeDone.Load()
			})
			c := s.clients.all()[0]
			a, accounts = configure(tt.after)
			reload(t, s, func(o *Options) { o.Authenticator = a }, accounts...)
			limited := s.engine.Alarms.IsSet(&c.loginAlarm)
			if want := tt.after == closed; limited != want && tt.send != "" {
				t.Errorf("login alarm set: %t", limited)
			}
			p.Send(tt.send)
			if !strings.Contains(tt.want, "PONG") {
				p.WantEnd(tt.want)
				return
			}
			p.Send("PUB b 0\r\n\r\nPING\r\n")
			p.Want(tt.want)
		})
	}
}

// TestReloadEqualsLogin checks that a reload gives each client the identity that a new login would give it.
// The exception is a client with proven credentials whose account changes: it is disconnected.
func TestReloadEqualsLogin(t *testing.T) {
	known := []auth.User{{Name: "a", Password: "p"}, {Name: "b", Password: "p"}, {Name: "elsewhere", Password: "p", Account: "A"}}
	sys := mustUsers(t, auth.Config{Users: []auth.User{{Name: "sys", Password: "s", Account: pubsub.SystemAccount}}})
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
		{"everybody, and sys", auth.NewOverlay(sys, nil)},
		{"users, and sys", auth.NewOverlay(sys, mustUsers(t, auth.Config{Users: known}))},
		{"a by default, and sys", auth.NewOverlay(sys, withNoAuthUser(t, "a", known...))},
	}
	var logins []string
	for _, credentials := range []string{"", `,"user":"a","pass":"p"`, `,"user":"b","pass":"p"`, `,"user":"b","pass":"q"`, `,"user":"elsewhere","pass":"p"`,
		`,"user":"sys","pass":"s"`, `,"user":"stranger","pass":"p"`, `,"auth_token":"t"`} {
		logins = append(logins, `CONNECT {"verbose":false`+credentials+"}\r\n")
	}
	logins = append(logins, "") // without CONNECT
	// connect returns a new client with its user and account, or false if it is refused.
	connect := func(s *Server, login string) (c *client, is [2]string, ok bool) {
		p := dial(t, s, login+"PING\r\n")
		if p.Line() != "PONG" {
			return nil, is, false
		}
		all := s.clients.all()
		c = all[len(all)-1]
		return c, [2]string{c.user(), c.Account()}, true
	}
	for _, before := range settings {
		for _, after := range settings {
			s := start(t, Options{Authenticator: before.Authenticator}, "A")
			clients, proven := make([]*client, len(logins)), make([]bool, len(logins))
			for i, login := range logins {
				if clients[i], _, _ = connect(s, login); clients[i] != nil {
					proven[i] = clients[i].Identity().Proven()
				}
			}
			reload(t, s, func(o *Options) { o.Authenticator = after.Authenticator }, "A")
			for i, c := range clients {
				if c == nil {
					continue
				}
				_, want, stays := connect(s, logins[i])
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
