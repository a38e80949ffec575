package clients

import (
	"io"
	"strings"
	"testing"
	"time"

	"shoal/wire/wiretest"
)

// TestRefusalInfo checks the bytes that a refused client gets. INFO must end so that no library waits for
// more.
func TestRefusalInfo(t *testing.T) {
	tests := map[string]struct {
		options Options
		tune    func(*Server)
		text    string
	}{
		"full":     {Options{MaxConnections: -1}, func(*Server) {}, "maximum connections exceeded"},
		"draining": {Options{}, func(s *Server) { s.SetDraining(true) }, "Server Is Draining"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			s := start(t, tt.options)
			tt.tune(s)
			nc := dialRaw(t, s)
			nc.SetReadDeadline(time.Now().Add(wiretest.Timeout))
			got, err := io.ReadAll(nc)
			if err != nil {
				t.Fatal(err)
			}
			info, rest, _ := strings.Cut(string(got), "\n")
			if !strings.HasPrefix(info, "INFO {") || !strings.HasSuffix(info, "} ") || rest != "-ERR '"+tt.text+"'\r\n" {
				t.Errorf("got %q", got)
			}
		})
	}
}

// TestStuck blocks the registry, and with it the goroutine that accepts clients.
func TestStuck(t *testing.T) {
	s := start(t, Options{})
	later := time.Now().Add(time.Hour)
	func() {
		s.clients.mu.Lock()
		defer s.clients.mu.Unlock()
		before := time.Now()
		dialRaw(t, s)
		wiretest.Eventually(t, "the port is stuck", func() bool { return s.Stuck(later) })
		if s.Stuck(before) {
			t.Error("the port counts as stuck at once")
		}
	}()
	wiretest.Eventually(t, "the port works again", func() bool { return !s.Stuck(later) })
}
