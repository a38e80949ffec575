package command

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

// TestUnreadResponses requests long lists and never reads them. Other requests must still succeed, even from
// the same address.
func TestUnreadResponses(t *testing.T) {
	s := startServer(t, "-m", "-1", "--max_control_line", "128KB")
	const clients, unread = 60, 60
	hello := fmt.Sprintf("CONNECT {\"verbose\":false,\"name\":%q}\r\nPING\r\n", strings.Repeat("x", 100<<10))
	for range clients {
		nc := dialTCP(t, strings.TrimPrefix(s.url(), "nats://"))
		if _, err := io.WriteString(nc, hello); err != nil {
			t.Fatal(err)
		}
		lines := bufio.NewReader(nc)
		for line := ""; !strings.HasPrefix(line, "PONG"); {
			var err error
			if line, err = lines.ReadString('\n'); err != nil {
				t.Fatalf("%v after %.100q", err, line)
			}
		}
	}
	monitor := strings.TrimPrefix(s.urls.Monitoring[0], "http://")
	for i := range unread {
		nc := dialTCP(t, monitor)
		if err := nc.SetReadBuffer(4 << 10); err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(nc, "GET /connz?limit=5000 HTTP/1.1\r\nHost: localhost\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		if i%10 != 0 {
			continue
		}
		for _, path := range []string{"/varz", "/healthz", "/healthz?js-enabled-only=true", "/metrics", "/routez"} {
			if status, body := fetch(t, s.urls.Monitoring[0]+path); status != http.StatusOK {
				t.Errorf("with %d unread answers %s says %d %s", i, path, status, body)
			}
		}
	}
	if status, body := fetch(t, s.urls.Monitoring[0]+"/connz?limit=5000"); status != http.StatusOK || len(body) < clients*100<<10 {
		t.Errorf("a long list has status %d and %d bytes", status, len(body))
	}
}

// dialTCP opens a connection that lasts as long as the test.
func dialTCP(t *testing.T, address string) *net.TCPConn {
	t.Helper()
	nc, err := net.DialTimeout("tcp", address, testTimeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	nc.SetDeadline(time.Now().Add(testTimeout))
	return nc.(*net.TCPConn)
}
