package node

import (
	"log/slog"
	"strings"
	"testing"

	"shoal/wire/wiretest"
)

// TestBrowser sends requests of HTTP to the port for clients.
func TestBrowser(t *testing.T) {
	var log wiretest.Log
	n := startNode(t, Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	n.SetDashboard("http://localhost:8222/")
	requests := []string{"GET / HTTP/1.1\r\nHost: localhost:4222\r\n\r\n", "POST /a HTTP/1.1\r\n\r\n", "OPTIONS * HTTP/1.1\r\n\r\n"}
	for _, request := range requests {
		dial(t, n, request).WantEnd("-ERR 'Unknown Protocol Operation'\r\n")
	}
	wiretest.Eventually(t, "the log tells where the dashboard is", func() bool {
		return strings.Count(log.String(), "the dashboard is at http://localhost:8222/") == len(requests)
	})
}
