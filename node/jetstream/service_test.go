package jetstream_test

import (
	"context"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"shoal/node"
	"shoal/node/jetstream"
	"shoal/wire/wiretest"
)

func TestShutdownAcknowledges(t *testing.T) {
	s := startServer(t)
	c := s.connect("")
	c.create("S", "")
	resume := sync.OnceFunc(s.disk.Hang())
	defer resume()
	c.ask("S.a", "")
	check(t, c.Flush())
	go s.Shutdown(context.Background())
	wiretest.Eventually(t, "the service stops", func() bool { return s.JetStream().Err() != nil })
	resume()
	c.want(`"seq":1`)
	<-s.Done()
	s.start()
	s.connect("").ask("S.a", "", `"seq":2`)
}

func TestHangingDisk(t *testing.T) {
	t.Parallel()
	s := startServer(t, func(o *node.Options) { o.JetStream.MaxRequests = 3 })
	c := s.connect("")
	c.create("S", "")
	c.create("M", `,"storage":"memory"`)
	defer s.disk.Hang()()
	c.ask("S.a", "")
	for range 6 {
		c.send("$JS.API.STREAM.PURGE.S", "", "")
	}
	c.ask("r.core", "core", "core")
	c.ask("M.a", "", `{"stream":"M","seq":1}`)
	for range 3 {
		c.send("$JS.API.STREAM.PURGE.S", "", "")
	}
	c.call("STREAM.PURGE.S", "", "10167")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if s.Shutdown(ctx) == nil {
		t.Error("Shutdown reports success")
	}
}

// wantBrokerOnly checks that the server has given the reason once, and delivers core messages.
func (s *server) wantBrokerOnly(reason string) {
	s.t.Helper()
	s.waitForLog("runs without streams")
	if text := s.log.String(); strings.Count(text, reason) != 1 {
		s.t.Errorf("want %q once in\n%s", reason, text)
	}
	c := s.connect("")
	c.call("INFO", "", "Status=503")
	c.ask("r.core", "core", "core")
}

func TestUnusableStore(t *testing.T) {
	dir := t.TempDir()
	onDisk := func(o *node.Options) { o.JetStream.FS, o.JetStream.StoreDir = nil, dir }
	first := startServer(t, onDisk)
	startServer(t, onDisk).wantBrokerOnly("choose another store directory")
	first.stop()
	file := filepath.Join(dir, "streams", "journal")
	check(t, os.WriteFile(file, []byte("garbage"), 0o600))
	startServer(t, onDisk).wantBrokerOnly(file)
}

func TestFailedSync(t *testing.T) {
	s := startServer(t)
	c := s.connect("")
	c.create("S", "")
	wiretest.Eventually(t, "a publish fails", func() bool {
		s.disk.FailSync() // a background write may have taken the failure
		c.ask("S.a", "")
		got := c.next()
		return strings.Contains(got, "10008") || strings.Contains(got, "Status=503")
	})
	s.wantBrokerOnly("without streams")
}

// inCluster names a server and connects it to seed, which may be nil.
func inCluster(name string, seed *server) func(*node.Options) {
	return func(o *node.Options) {
		o.ServerName, o.Cluster = name, node.ClusterOptions{Name: "c", Host: "127.0.0.1", Port: node.RandomPort, NoGossip: true}
		if seed != nil {
			o.Cluster.Routes = []*url.URL{{Scheme: "nats", Host: seed.ClusterAddr().String()}}
		}
	}
}

func TestDefaultStoreDir(t *testing.T) {
	for _, tt := range [][4]string{
		{"/service:/other", "/state", "/home/u", "/service"},
		{"", "/state", "/home/u", "/state/shoal"},
		{"", "relative", "/home/u", "/home/u/.local/state/shoal"},
		{"", "", "", "/var/lib/shoal"},
	} {
		for i, name := range []string{"STATE_DIRECTORY", "XDG_STATE_HOME", "HOME"} {
			t.Setenv(name, tt[i])
		}
		if got := jetstream.DefaultStoreDir(); got != tt[3] {
			t.Errorf("%q: got %s", tt, got)
		}
	}
}
