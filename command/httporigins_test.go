package command

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"
)

// getWithOrigin sends a GET request with the given Host and Origin headers.
func getWithOrigin(t *testing.T, url, host, origin string) (*http.Response, string) {
	t.Helper()
	r, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Host = host
	if origin != "" {
		r.Header.Set("Origin", origin)
	}
	client := http.Client{Timeout: testTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response, string(body)
}

// TestCrossOriginRequests imitates foreign web pages that query a loopback server through the operator's
// browser.
func TestCrossOriginRequests(t *testing.T) {
	closed := startServer(t, "-m", "-1", "--profile", "-1")
	open := startServer(t, "-m", "-1", "--http_origins", "https://ops.example, http://grafana.example:3000")
	anybody := startServer(t, "-m", "-1", "--http_origins", "*")
	for _, tt := range []struct {
		server       *server
		host, origin string
		status       int
		readable     bool // the origin may read the response
	}{
		{closed, "", "", 200, false},
		{closed, "localhost:8222", "", 200, false},
		{closed, "[::1]:8222", "", 200, false},
		{closed, "10.0.0.1", "", 200, false},
		{closed, "evil.example", "", 403, false},
		{closed, "localhost.evil.example:8222", "http://localhost.evil.example:8222", 403, false},
		{closed, "", "https://evil.example", 200, false},
		{open, "", "https://evil.example", 200, false},
		{open, "", "https://ops.example", 200, true},
		{open, "", "http://grafana.example:3000", 200, true},
		{open, "", "http://grafana.example", 200, false},
		{open, "ops.example", "", 200, false}, // forwarded by a proxy
		{open, "evil.example", "", 403, false},
		{anybody, "any.example", "https://other.example", 200, true},
		{anybody, "", "", 200, false},
	} {
		response, body := getWithOrigin(t, tt.server.urls.Monitoring[0]+"/connz?subs=detail&callback=show", tt.host, tt.origin)
		if response.StatusCode != tt.status {
			t.Errorf("%q from %q: status %d, want %d: %s", tt.host, tt.origin, response.StatusCode, tt.status, body)
		}
		var want []string
		if tt.readable {
			want = []string{tt.origin}
		}
		if got := response.Header.Values("Access-Control-Allow-Origin"); !slices.Equal(got, want) {
			t.Errorf("%q from %q: may be read by %q, want %q", tt.host, tt.origin, got, want)
		}
		if strings.Contains(body, "show(") {
			t.Errorf("%q from %q: the answer is a script", tt.host, tt.origin)
		}
	}
	if response, _ := getWithOrigin(t, closed.urls.Profile[0]+"/debug/pprof/cmdline", "evil.example", ""); response.StatusCode != http.StatusForbidden {
		t.Errorf("profiles: status %d", response.StatusCode)
	}
	if response, _ := getWithOrigin(t, closed.urls.Profile[0]+"/debug/pprof/cmdline", "localhost:6060", ""); response.StatusCode != http.StatusOK {
		t.Errorf("profiles on localhost: status %d", response.StatusCode)
	}

	// The dashboard and its event stream still work.
	url := closed.urls.Monitoring[0]
	if response, body := getWithOrigin(t, url+"/", "localhost:8222", ""); response.StatusCode != http.StatusOK || !strings.Contains(body, "app.js") {
		t.Errorf("the dashboard: status %d", response.StatusCode)
	}
	nc, err := net.DialTimeout("tcp", strings.TrimPrefix(url, "http://"), testTimeout)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	nc.SetDeadline(time.Now().Add(testTimeout))
	_, _ = io.WriteString(nc, "GET /dashboard/events HTTP/1.1\r\nHost: localhost:8222\r\nOrigin: http://localhost:8222\r\n\r\n")
	for got, buf := "", make([]byte, 4096); !strings.Contains(got, "event: overview"); {
		n, err := nc.Read(buf)
		if err != nil {
			t.Fatalf("events: %v after %q", err, got)
		}
		got += string(buf[:n])
	}
}

// TestHostNames checks that the Host header is verified only on loopback. Remote tools may use any name.
func TestHostNames(t *testing.T) {
	m := &serverState{}
	m.setSettings(newSettings())
	handler := m.restrictOrigins(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for address, want := range map[string]int{
		"127.0.0.1": 403, "::1": 403, "127.0.1.1": 403, "10.0.0.1": 200, "2001:db8::1": 200,
	} {
		r := httptest.NewRequest(http.MethodGet, "http://shoal-1.example:8222/metrics", nil)
		at := &net.TCPAddr{IP: net.ParseIP(address), Port: 8222}
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), http.LocalAddrContextKey, at)))
		if w.Code != want {
			t.Errorf("at %s: status %d, want %d", address, w.Code, want)
		}
	}
}
