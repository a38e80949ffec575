package command

import (
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"strings"
	"testing"
)

// TestIdleConnections floods each port with more idle connections than the server's limit of 64 files. The
// server must still accept clients and report that it is healthy.
func TestIdleConnections(t *testing.T) {
	conf := writeConfig(t, `
		http: "127.0.0.1:-1"
		websocket { listen: "127.0.0.1:-1", no_tls: true }
		cluster { listen: "127.0.0.1:-1", authorization { user: a, password: b } }`)
	for _, tt := range []struct {
		port, send string
		url        func(*server) string
	}{
		{"monitoring", "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n", func(s *server) string { return s.urls.Monitoring[0] }},
		{"WebSocket", "", func(s *server) string { return s.urls.WebSocket[0] }},
		{"cluster", "", func(s *server) string { return s.urls.Cluster[0] }},
	} {
		t.Run(tt.port, func(t *testing.T) {
			s := startServerBy(t, exec.Command("sh", "-c", `ulimit -n 64 && exec "$0" "$@"`, binary), "-c", conf)
			_, addr, _ := strings.Cut(tt.url(s), "://")
			for range 100 {
				nc, err := net.DialTimeout("tcp", addr, testTimeout)
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { nc.Close() })
				fmt.Fprint(nc, tt.send)
			}
			for range 5 {
				if info := greeting(t, s.url()); !strings.HasSuffix(info, "\r\n") { // the INFO line for a refused client has no \r
					t.Error("a client is refused")
				}
			}
			if status, body := fetch(t, s.urls.Monitoring[0]+"/healthz"); status != http.StatusOK {
				t.Errorf("/healthz says %d %s", status, body)
			}
		})
	}
}
