package pubsub

import (
	"cmp"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"shoal/node/transport"
	"shoal/wire/wiretest"
)

// injectPanic makes every lookup of subject panic, by adding a subscription without a session.
func injectPanic(b *Broker, subject string) {
	s := &subscription{subject: subject}
	s.account.Store(b.accounts.global)
	b.accounts.global.index.Insert(subject, "", s)
}

// TestPanicEndsOneConnection makes the reader of a client or a route panic in the middle of a batch. Other
// clients neither get half a message nor wait for that reader.
func TestPanicEndsOneConnection(t *testing.T) {
	for _, kind := range []string{"client", "route"} {
		t.Run(kind, func(t *testing.T) {
			var log wiretest.Log
			b := newBroker(t, Options{
				Logger: slog.New(slog.NewTextHandler(&log, nil)),
			})
			injectPanic(b, "boom")
			s, _ := dial(t, b, wiretest.ConnectQuiet+"SUB a 1\r\nSUB a.* 2\r\nSUB once 3\r\nUNSUB 3 1\r\n")
			s.Sync()

			var p *wiretest.Conn
			var c *Client
			if kind == "client" {
				p, c = dial(t, b, wiretest.ConnectQuiet+"SUB a 1\r\n")
				p.Sync()
				p.Send("PUB a 2\r\nhi\r\nPUB once 2\r\nhi\r\nPUB a.b 2\r\nhi\r\nPUB boom 2\r\nhi\r\n")
				p.WantEnd("-ERR 'Internal Error'\r\n")
			} else {
				p, _ = dialRoute(t, b)
				p.Send("RMSG $G a 2\r\nhi\r\nRMSG $G once 2\r\nhi\r\nRMSG $G a.b 2\r\nhi\r\nRMSG $G boom 2\r\nhi\r\n")
				for p.Line() != "-ERR 'Internal Error'" {
				}
				p.WantEnd("")
			}
			wiretest.Eventually(t, "the connection is gone", func() bool { return len(b.sessions.allClients()) == 1 && len(b.sessions.allRoutes()) == 0 })

			// The subscriber still gets messages and can unsubscribe.
			q, _ := dial(t, b, wiretest.ConnectQuiet+"PUB a 2\r\nho\r\nPUB once 2\r\nho\r\n")
			q.Sync()
			s.Want(wiretest.Msg("a", "1", "ho"))
			s.Send("UNSUB 1\r\nUNSUB 2\r\n")
			s.Sync()
			if got := b.accounts.len(); got != 1 {
				t.Errorf("%d subscriptions are left, want the one that was injected", got)
			}
			if kind == "client" && c.Ending().Reason != "Internal Error" {
				t.Errorf("the client has ended with %v", c.Ending())
			}
			if s := b.Stats(); s.PanickedClients+s.PanickedRoutes != 1 || (s.PanickedRoutes == 1) != (kind == "route") {
				t.Errorf("%d clients and %d routes are counted", s.PanickedClients, s.PanickedRoutes)
			}
			faults := regexp.MustCompile("(?m)^.* level=ERROR .*$").FindAllString(log.String(), -1)
			if len(faults) != 1 || !strings.Contains(faults[0], "nil pointer") || !strings.Contains(faults[0], "cache.go") {
				t.Errorf("the log says %q", faults)
			}
		})
	}
}

// TestPanicInSharedStateIsFatal checks that guard does not recover panics in functions that change shared
// state.
func TestPanicInSharedStateIsFatal(t *testing.T) {
	b := newBroker(t, Options{})
	injectPanic(b, "x")
	c := newClient(b, newDevNull(t))
	for name, f := range map[string]func() error{
		"an unknown file": func() error { panic("x") },
		"the index":       func() error { b.accounts.global.index.All(nil); return nil },
		"the accounts":    func() error { (*account)(nil).subscribe(nil); return nil },
		"sending":         func() error { new(Session).Send(&transport.Buffer{Data: []byte("x")}); return nil },
	} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%s: the panic was recovered", name)
				}
			}()
			err := c.guard(f)
			t.Errorf("%s: there was no panic, %v", name, err)
		}()
	}
	want := errors.New("x")
	if err := c.guard(func() error { return want }); err != want {
		t.Errorf("got %v", err)
	}
}

// TestContainedFiles checks that the contained files exist and release every lock with defer.
func TestContainedFiles(t *testing.T) {
	lock := regexp.MustCompile(`(?m)^\s*(\S+)\.(R?)Lock\(\)\n\s*(.*)$`)
	for _, name := range contained {
		dir, file := filepath.Split(name)
		text, err := os.ReadFile(filepath.Join(cmp.Or(map[string]string{"node/": "..", "subjects/": "../../subjects", "accountconf/": dir, "msgtrace/": dir}[dir], "../"+dir), file))
		if err != nil {
			t.Error(err)
		}
		if s := string(text); dir == "pubsub/" && strings.Count(s, ".BlockReload()") != strings.Count(s, ".BlockReload()\n\tdefer ") {
			t.Errorf("%s: BlockReload is not followed by defer", name)
		}
		for _, m := range lock.FindAllStringSubmatch(string(text), -1) {
			if want := "defer " + m[1] + "." + m[2] + "Unlock()"; m[3] != want {
				t.Errorf("%s: %s.%sLock is followed by %q, want %q", name, m[1], m[2], m[3], want)
			}
		}
	}
}
