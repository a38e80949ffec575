package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"go.uber.org/goleak"

	"shoal/command/upgrade"
	"shoal/node"
	"shoal/node/httpapi"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeUpgrader counts its upgrades.
type fakeUpgrader struct {
	path     string
	attempts atomic.Int32
}

func (u *fakeUpgrader) Upgrade(context.Context, upgrade.Request) (upgrade.Result, error) {
	u.attempts.Add(1)
	return upgrade.Result{}, nil
}

func (u *fakeUpgrader) Status(file string) upgrade.Status {
	return upgrade.Status{Path: cmp.Or(file, u.path), Attempts: int(u.attempts.Load()), Last: &upgrade.Result{Action: upgrade.Upgraded, File: u.path}}
}

func startNode(t *testing.T, name string, seed *node.Node) *node.Node {
	o := node.Options{ServerName: name, Host: "127.0.0.1", Port: -1, Cluster: node.ClusterOptions{Name: "c", Host: "127.0.0.1", Port: -1}}
	if seed != nil {
		o.Cluster.Routes = []*url.URL{{Scheme: "nats", Host: seed.ClusterAddr().String()}}
	}
	n, err := node.New(o)
	if err == nil {
		err = n.Start(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Shutdown(context.Background()) })
	return n
}

func TestCallsOverRoutes(t *testing.T) {
	ctx, log := t.Context(), slog.New(slog.DiscardHandler)
	a := startNode(t, "a", nil)
	b := startNode(t, "b", a)
	defer Serve(a, &fakeUpgrader{}, log).Close()
	first := session{entry: func(ctx context.Context, c Call) (Reply, error) { return Forward(ctx, a, c) }, status: Call{Verb: verbStatus}}
	want := func(err error, text string) {
		t.Helper()
		if !strings.Contains(fmt.Sprint(err), text) {
			t.Fatalf("got %v, want %q", err, text)
		}
	}
	await := func() *server {
		s, err := first.watch(ctx, b.ID(), time.Minute, func(*server) error { return nil })
		want(err, "<nil>")
		return s
	}
	await()
	want(Run(ctx, first.entry, Options{}, io.Discard), "b cannot be upgraded in place: its version of shoal is too old")

	upgrader := &fakeUpgrader{path: "/opt/b/shoal"}
	service := Serve(b, upgrader, log)
	defer service.Close()
	first.status.Rollout = "first"
	before := await()
	for _, name := range []string{httpapi.ClientName, "other"} {
		nc, err := nats.Connect(b.ClientURL(), nats.Name(name), nats.Timeout(time.Minute))
		want(err, "<nil>")
		defer nc.Close()
	}
	if got := first.httpClients(ctx, b.ID()); got != 1 {
		t.Errorf("got %d clients of the HTTP API, want 1", got)
	}
	want(Run(ctx, first.entry, Options{}, io.Discard), "another shoal upgrade --all is running at a")
	_, err := Server(ctx, a, b.ID())
	want(err, "another shoal upgrade --all")
	for range 2 { // the repetition has no effect
		_, err = first.upgrade(ctx, before, false)
		want(err, "<nil>")
	}
	first.status.Request.File = "/bin/sh"
	want(first.order(ctx, before, verbStart, false), "FILE must be in /opt/b")
	_, err = first.entry(ctx, Call{Verb: verbStart, Rollout: "first"}) // an order never goes to all servers
	want(err, "no route")

	_, err = first.entry(ctx, Call{Verb: verbRelease, Rollout: "first"})
	want(err, "<nil>")
	if result, err := Server(ctx, a, b.ID()); err != nil || result.File != upgrader.path || upgrader.attempts.Load() != 2 {
		t.Errorf("got %+v and %v after %d upgrades, want 2", result, err, upgrader.attempts.Load())
	}
}

func TestAllowedFiles(t *testing.T) {
	dir := t.TempDir() + "/"
	err := errors.Join(os.Chmod(dir, 0o755), os.Symlink("/bin/sh", dir+"shoal-link"))
	for name, mode := range map[string]os.FileMode{"shoal-2": 0o755, "sh": 0o755, "shoal-open": 0o777, "shoal-foreign": 0o755} {
		err = errors.Join(err, os.WriteFile(dir+name, nil, mode), os.Chmod(dir+name, mode))
	}
	if err != nil {
		t.Fatal(err)
	}
	const allowed = "[] <nil>"
	cases := map[string]string{
		"": allowed, dir + "broker": allowed, dir + "shoal-2": allowed,
		dir + "sh": "must be in", "shoal-2": "must be in", "/tmp/shoal": "must be in", dir + "x/../shoal-2": "must be in",
		dir + "shoal-3": "no such file", dir + "shoal-link": "not a regular file", dir + "shoal-open": "every user",
	}
	if os.Chown(dir+"shoal-foreign", 4711, 4711) == nil {
		cases[dir+"shoal-foreign"] = "must belong to"
	}
	s := &Service{upgrader: &fakeUpgrader{path: dir + "broker"}}
	for file, want := range cases {
		status, err := s.status(file)
		if got := fmt.Sprintf("[%s] %v", status.Obstacle, err); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %q", file, got, want)
		}
	}
}
