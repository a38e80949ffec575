package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"shoal/command/upgrade"
	"shoal/node"
)

// model is a cluster of the servers a, b and c. They run the version "old", and have the command's in their files.
type model struct {
	servers []server
	orders  []string      // that have changed a server
	after   func(*server) // is called for each upgraded server
	broken  string        // the server whose new program fails its check
	abandon bool          // nobody replaces a drained server
	calls   int
}

func newModel() *model {
	m := &model{after: func(*server) {}}
	for _, name := range []string{"a", "b", "c"} {
		m.servers = append(m.servers, server{ID: name, Name: name, Clients: 200, Routes: 2,
			Process: upgrade.Status{Version: "old", Digest: "old", FileDigest: node.Version, Path: "/bin/shoal"}})
	}
	return m
}

// call is the model's Entry. It loses every fifth response.
func (m *model) call(_ context.Context, c Call) (Reply, error) {
	for i := range m.servers {
		switch s, p := &m.servers[i], &m.servers[i].Process; {
		case c.Verb == verbStatus && s.Draining && s.Clients > 0:
			s.Clients -= 10
		case c.Verb == verbStatus && s.Draining && !m.abandon:
			m.orders = append(m.orders, "replace "+s.Name)
			*s = server{ID: s.ID + "2", Name: s.Name, Process: upgrade.Status{Version: node.Version}}
		case s.ID != c.Server:
		case c.Verb == verbDrain && !s.Draining:
			s.Draining, m.orders = true, append(m.orders, "drain "+s.Name)
		case c.Verb == verbStart && c.Attempts == p.Attempts:
			p.Attempts++
			p.Last = &upgrade.Result{Action: upgrade.Checked, From: p.Version, To: p.FileDigest, Clients: s.Clients}
			if s.Name == m.broken {
				p.LastError = "bad settings"
			} else if !c.Request.Check {
				p.Last.Action, p.Version, p.Digest = upgrade.Upgraded, p.FileDigest, p.FileDigest
				m.orders = append(m.orders, s.Name)
				m.after(s)
			}
		}
	}
	if m.calls++; m.calls%5 == 0 && m.calls < 30 {
		return Reply{}, errors.New("lost")
	}
	return Reply{slices.Clone(m.servers)}, nil
}

func TestRun(t *testing.T) {
	b := func(change func(*server)) func(*model) { return func(m *model) { change(&m.servers[1]) } }
	all := func(change func(*server)) func(*model) {
		return func(m *model) {
			for i := range m.servers {
				change(&m.servers[i])
			}
		}
	}
	after := func(change func(*server)) func(*model) { return func(m *model) { m.after = change } }
	container := func(s *server) { s.Process.FileDigest = "old" }
	done := func(s *server) { s.Process.Version, s.Process.Digest = node.Version, node.Version }
	drain := Options{Drain: true}
	for _, tc := range []struct {
		name         string
		options      Options
		prepare      func(*model)
		orders, text string
	}{
		{"all", Options{}, after(func(s *server) { s.Clients -= 2 }), "a b c", "Upgraded 3 servers"},
		{"check", Options{Check: true, Drain: true}, b(container), "", "b: would be drained"},
		{"continued", Options{}, b(done), "a c", "b: already runs"},
		{"repeated", drain, all(done), "", "Nothing to do"},
		{"nats-server", drain, b(func(s *server) { s.Kind = kindForeign }), "a c", "Upgraded 2 servers"},
		{"missing", Options{}, b(func(s *server) { s.Kind = kindMissing }), "a c", "error: not reached: b"},
		{"silent", Options{}, b(func(s *server) { s.Error = "no answer" }), "", "error: b: no answer"},
		{"bad settings", drain, func(m *model) { m.broken = "c" }, "", "error: c: bad settings; no server was changed"},
		{"two versions", Options{}, b(func(s *server) { s.Process.FileDigest = "other" }), "", "on a, but other on b"},
		{"file not installed", Options{}, b(container), "", "error: b cannot be upgraded in place: /bin/shoal is version old"},
		{"streams behind before", Options{}, b(func(s *server) { s.Problem = "behind" }), "", "stopped at a: b is not ready: behind"},
		{"streams behind after", Options{}, after(func(s *server) { s.Problem = "behind" }), "a", "stopped at a: a is not ready"},
		{"failure", Options{}, after(func(s *server) { s.Process.LastError = "late" }), "a", "stopped at a: late"},
		{"crash", Options{}, after(func(s *server) { s.Kind = kindMissing }), "a", "stopped at a: there is no route"},
		{"clients lost", Options{}, after(func(s *server) { s.Clients -= 3 }), "a", "197 of its 200 clients"},
		{"no relay", Options{NoRelay: true}, after(func(s *server) { s.Clients, s.Process.Last.Relayed = 150, 50 }), "a b c", "Upgraded 3"},
		{"route lost", Options{}, after(func(s *server) { s.Routes-- }), "a", "1 of its 2 routes"},
		{"slow consumer", Options{}, after(func(s *server) { s.SlowConsumers++ }), "a", "1 slow consumer"},
		{"old shoal", drain, b(func(s *server) { s.Kind = kindOld }), "a drain b replace b c", "Upgraded 3"},
		{"containers", drain, all(container), "drain a replace a drain b replace b drain c replace c", "Upgraded 3"},
		{"drain continued", drain, b(func(s *server) { container(s); s.Draining = true }), "replace b a c", "Upgraded 3"},
		{"no replacement", drain, func(m *model) { all(container)(m); m.abandon = true }, "drain a", "shoal undrain a"},
		{"mistyped file", Options{Drain: true, File: "/bin/shoal2"},
			all(func(s *server) { s.Process.Obstacle, s.Process.FileDigest = "no file", "" }), "", "error: no file"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, began := newModel(), time.Now()
				tc.prepare(m)
				tc.options.Pause = time.Minute
				var out strings.Builder
				if err := Run(t.Context(), m.call, tc.options, &out); err != nil {
					fmt.Fprint(&out, "error: ", err)
				}
				if got := strings.Join(m.orders, " "); got != tc.orders || !strings.Contains(out.String(), tc.text) {
					t.Errorf("got the orders %q, want %q, and %q in:\n%s", got, tc.orders, tc.text, &out)
				}
				if took := time.Since(began); tc.orders == "a b c" && took < 3*time.Minute {
					t.Errorf("three pauses of a minute took %v", took)
				}
			})
		})
	}
}
