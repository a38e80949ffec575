package command

import (
	"log/slog"
	"net"
	"net/http"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"shoal/node/config"
)

// TestDefaultMonitoring starts a server without monitoring flags. The default port may or may not be free.
func TestDefaultMonitoring(t *testing.T) {
	s := startPlainServer(t, exec.Command(binary))
	want := "No dashboard, since port 8222 is not free; --http_port PORT gives one\n"
	if s.urls.Monitoring != nil {
		want = "Dashboard: http://localhost:8222/\n"
		if !slices.Equal(s.urls.Monitoring, []string{"http://127.0.0.1:8222"}) {
			t.Errorf("monitoring is at %s", s.urls.Monitoring)
		}
	}
	eventually(t, want, func() bool { return strings.Contains(s.err.String(), want) })
}

// TestTakenPort switches a busy monitoring port between off, default and explicit, as reloads do.
func TestTakenPort(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	withMonitor := func(m config.Monitor) *settings { return &settings{Settings: &config.Settings{Monitor: m}} }
	off := withMonitor(config.Monitor{})
	standard := withMonitor(config.Monitor{Host: "127.0.0.1", Port: portOf(listener.Addr()), Optional: true})
	wanted := withMonitor(config.Monitor{Host: "127.0.0.1", Port: standard.Monitor.Port})
	var log buffer
	x := &endpoints{}
	next := func(from, to *settings) error {
		y, err := x.next(from, to, nil)
		if err == nil {
			y.logDashboard(x, &to.Monitor, slog.New(slog.NewTextHandler(&log, nil)))
			x = y
		}
		return err
	}
	for i, tt := range []struct {
		from, to *settings
		lines    int // total log lines after the step
	}{{off, standard, 1}, {standard, standard, 1}, {standard, off, 1}, {off, standard, 2}} {
		err := next(tt.from, tt.to)
		if lines := strings.Count(log.String(), "No dashboard"); err != nil || x.monitoring != nil || lines != tt.lines {
			t.Errorf("step %d: %v, %d lines, want %d", i, err, lines, tt.lines)
		}
	}
	if err := next(standard, wanted); err == nil || !strings.Contains(err.Error(), "is in use on 127.0.0.1") {
		t.Errorf("an explicit port that is in use: %v", err)
	}
}

// TestMonitoringMoves moves the monitoring port between two overlapping addresses.
func TestMonitoringMoves(t *testing.T) {
	port := strconv.Itoa(freePort(t))
	narrow, wide := `http: "127.0.0.1:`+port+`"`, `http: "0.0.0.0:`+port+`"`
	path := writeConfig(t, narrow)
	s := startServer(t, "-c", path)
	answers := func(when string) {
		t.Helper()
		if status, _ := fetch(t, "http://127.0.0.1:"+port+"/healthz"); status != http.StatusOK {
			t.Errorf("%s: status %d", when, status)
		}
	}
	answers("at first")
	rewrite(t, path, wide+"\nserver_name: other")
	if status, _, stderr := runCommand("", "reload", "--node", s.port()); status != 1 || !strings.Contains(stderr, "name: it cannot change") {
		t.Errorf("status %d, %q", status, stderr)
	}
	answers("after a reload that failed")
	for _, text := range []string{wide, narrow} {
		rewrite(t, path, text)
		mustRun(t, "", "reload", "--node", s.port())
		answers(text)
	}
	if log := s.err.String(); strings.Contains(log, "HTTP listener failed") || strings.Count(log, "Dashboard: http://localhost:"+port+"/") != 3 {
		t.Errorf("the log has\n%s", log)
	}
}

func TestDashboardURL(t *testing.T) {
	for _, tt := range []struct{ scheme, host, base, want string }{
		{"http", "0.0.0.0", "", "http://localhost:8222/"},
		{"https", "::", "", "https://localhost:8222/"},
		{"http", "", "/nats", "http://localhost:8222/nats/"},
		{"http", "127.0.0.1", "nats/", "http://localhost:8222/nats/"},
		{"http", "::1", "", "http://[::1]:8222/"},
		{"http", "10.0.0.1", "", "http://10.0.0.1:8222/"},
		{"http", "shoal-1.example", "", "http://shoal-1.example:8222/"},
	} {
		h := &httpServer{scheme: tt.scheme, host: tt.host, addr: &net.TCPAddr{Port: 8222}}
		if got := h.dashboardURL(tt.base); got != tt.want {
			t.Errorf("%s on %q below %q: %s, want %s", tt.scheme, tt.host, tt.base, got, tt.want)
		}
	}
}

// TestMonitoringPortFlags checks how flags override the default and the configuration file.
func TestMonitoringPortFlags(t *testing.T) {
	file := writeConfig(t, `http: "10.0.0.1:8000"`)
	standard := newSettings().Monitor
	for _, tt := range []struct {
		path, args string
		want       config.Monitor
	}{
		{"", "", standard},
		{"", "-m 0", config.Monitor{}},
		{"", "-m 8222", config.Monitor{Port: 8222}},
		{"", "-ms 8443", config.Monitor{HTTPSPort: 8443}},
		{file, "", config.Monitor{Host: "10.0.0.1", Port: 8000}},
		{file, "--http_port 0", config.Monitor{Host: "10.0.0.1"}},
		{file, "-m 0 -ms 8443", config.Monitor{Host: "10.0.0.1", HTTPSPort: 8443}},
		{writeConfig(t, "http: 0"), "", config.Monitor{}},
		{writeConfig(t, "http_port: 0"), "", config.Monitor{}},
		{writeConfig(t, "http_base_path: /a"), "", defaultMonitor("/a")},
		{writeConfig(t, "port: 4333"), "", standard},
		{writeConfig(t, "port: 4333"), "-m 8000", config.Monitor{Port: 8000}},
		{writeConfig(t, "monitor_port: 0"), "", config.Monitor{}},
		{writeConfig(t, "https_port: 8443"), "", config.Monitor{HTTPSPort: 8443}},
	} {
		s, _, err := readSettings(tt.path, false, strings.Fields(tt.args))
		if err != nil {
			t.Fatal(err)
		}
		if s.Monitor != tt.want {
			t.Errorf("%q with %q: %+v, want %+v", tt.path, tt.args, s.Monitor, tt.want)
		}
	}
}

// TestHTTPAPISetting publishes over HTTP after each of several reloads.
func TestHTTPAPISetting(t *testing.T) {
	const users = "authorization { user: a, password: b }\n"
	path := writeConfig(t, "")
	s := startServer(t, "-c", path, "-m", "-1")
	defer http.DefaultClient.CloseIdleConnections()
	for text, want := range map[string]int{"": 200, "http_api: false": 403, users: 403, users + "http_api: true": 200} {
		rewrite(t, path, text)
		mustRun(t, "", "reload", "--node", s.port())
		r, err := http.Post(strings.Replace(s.urls.Monitoring[0], "//", "//a:b@", 1)+"/pub/a", "", nil)
		if err != nil {
			t.Fatal(err)
		}
		if r.Body.Close(); r.StatusCode != want {
			t.Errorf("%q: %s, want %d", text, r.Status, want)
		}
	}
	for flag, want := range map[string]bool{"--http_api": true, "--http_api=false": false} {
		if s, _, err := readSettings(path, false, []string{flag}); err != nil || *s.HTTPAPI != want {
			t.Errorf("%s has no effect: %v", flag, err)
		}
	}
}
