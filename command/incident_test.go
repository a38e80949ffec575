package command

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// waitForLog waits until the server's log contains text.
func (s *server) waitForLog(text string) {
	s.t.Helper()
	eventually(s.t, "the log has "+text, func() bool { return strings.Contains(s.err.String(), text) })
}

// TestIncidentInTheLog freezes and resumes one server, kills another and stops a third. The fourth must log
// each event with the server's name.
func TestIncidentInTheLog(t *testing.T) {
	servers := startMembers(t, 4)
	a, b, c, d := servers[0], servers[1], servers[2], servers[3]
	for _, s := range servers[1:] {
		a.waitForLog("Connected to server ")
		a.waitForLog("(" + strings.TrimPrefix(s.urls.Cluster[0], "nats://") + ")")
	}
	b.signal(syscall.SIGSTOP)
	a.waitForLog("[ERR] Server b has failed (" + strings.TrimPrefix(b.urls.Cluster[0], "nats://") + "), no answer for ")
	b.signal(syscall.SIGCONT)
	a.waitForLog("[INF] Server b is back after ")
	c.signal(syscall.SIGKILL)
	a.waitForLog("[ERR] Server c has failed (")
	d.signal(syscall.SIGTERM)
	a.waitForLog("[INF] Server d has left")
	if log := a.err.String(); strings.Contains(log, "refused") || strings.Contains(log, "Authentication") {
		t.Errorf("the log contains follow-up errors:\n%s", log)
	}
}

// TestPlannedStopIsNoError checks that redialing a configured peer after its clean stop logs no error.
func TestPlannedStopIsNoError(t *testing.T) {
	servers := startCluster(t, 2, "--no_gossip", "-D")
	servers[1].waitForLog("Connected to server s1")
	servers[0].signal(syscall.SIGTERM)
	servers[1].waitForLog("[INF] Server s1 has left")
	servers[1].waitForLog("[DBG] Error trying to connect to route: ")
	if log := servers[1].err.String(); strings.Contains(log, "[ERR]") {
		t.Errorf("the log has errors:\n%s", log)
	}
}

// TestMostServersFail kills all servers except one. The survivor must log each failure and report no broken
// routes between dead servers.
func TestMostServersFail(t *testing.T) {
	servers := startMembers(t, 5)
	// The log reports a failure only for a server whose connection it has reported.
	for _, name := range []string{"b", "c", "d", "e"} {
		connected := regexp.MustCompile(`Connected to .*\b` + name + `\b`)
		eventually(t, name+" is connected", func() bool { return connected.MatchString(servers[0].err.String()) })
	}
	for _, s := range servers[1:] {
		s.signal(syscall.SIGKILL)
	}
	failed := func(name string) bool {
		for line := range strings.Lines(servers[0].err.String()) {
			_, names, _ := strings.Cut(strings.TrimSpace(line), " servers have failed: ")
			if strings.Contains(line, "[ERR] Server "+name+" has failed") || slices.Contains(strings.Split(names, ", "), name) {
				return true
			}
		}
		return false
	}
	for _, name := range []string{"b", "c", "d", "e"} {
		eventually(t, name+" has failed", func() bool { return failed(name) })
	}
	if log := servers[0].err.String(); strings.Contains(log, "does not reach") {
		t.Errorf("the log reports broken routes between dead servers:\n%s", log)
	}
}

// TestFrozenPeerWithoutGossip freezes a peer in a cluster without gossip. Monitoring must show it within
// seconds, long before the route closes.
func TestFrozenPeerWithoutGossip(t *testing.T) {
	servers := startCluster(t, 3, "--no_gossip")
	members := func() (status int, stdout, stderr string) {
		return runCommand("", "members", "--node", servers[0].port())
	}
	healthy := func() bool {
		status, _ := fetch(t, servers[0].urls.Monitoring[0]+"/healthz?min-peers=2")
		return status == http.StatusOK
	}
	eventually(t, "all is well", func() bool { status, _, _ := members(); return status == 0 && healthy() })
	servers[1].signal(syscall.SIGSTOP)
	eventually(t, "s2 is missing", func() bool {
		status, stdout, stderr := members()
		return status == 1 && stderr == "shoal: 1 server is missing: s2\n" && strings.Contains(stdout, "does not answer")
	})
	if healthy() {
		t.Error("/healthz counts a peer that hangs")
	}
	if n := strings.Count(servers[0].err.String(), "Router connection closed"); n != 0 {
		t.Errorf("%d routes were closed", n)
	}
	servers[1].signal(syscall.SIGCONT)
	eventually(t, "all is well again", func() bool { status, _, _ := members(); return status == 0 && healthy() })
}

// TestGoneServerKeepsItsName checks that a dead peer is still listed by name in a cluster without gossip.
func TestGoneServerKeepsItsName(t *testing.T) {
	gone := startServer(t, "--cluster", "nats://127.0.0.1:-1", "--cluster_name", "C", "-n", "one", "--no_gossip")
	s := startServer(t, "--cluster", "nats://127.0.0.1:-1", "--cluster_name", "C", "-n", "two", "--no_gossip", "--routes", gone.urls.Cluster[0])
	s.waitForLog("Connected to server one")
	gone.signal(syscall.SIGKILL)
	addr := strings.TrimPrefix(gone.urls.Cluster[0], "nats://")
	eventually(t, "one is missing", func() bool {
		status, stdout, stderr := runCommand("", "members", "--node", s.port())
		row := strings.Join(strings.Fields(stdout), " ")
		return status == 1 && stderr == "shoal: 1 server is missing: one\n" && strings.Contains(row, " one no route "+addr+" ")
	})
}

// TestCommandToFrozenServer checks that a command fails early when the server is frozen.
func TestCommandToFrozenServer(t *testing.T) {
	s := startServer(t)
	s.signal(syscall.SIGSTOP)
	defer s.signal(syscall.SIGCONT)
	if got := s.adminError("members"); !strings.Contains(got, "this server does not answer; ask another one with --node") {
		t.Errorf("got %q", got)
	}
}
