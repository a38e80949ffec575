package command

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"shoal/node/monitor"
)

// port returns the client port of a server, by which commands find its admin socket.
func (s *server) port() string {
	s.t.Helper()
	_, address, _ := strings.Cut(s.url(), "://")
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		s.t.Fatal(err)
	}
	return port
}

// admin runs an admin command that must succeed and returns its output.
func (s *server) admin(args ...string) string {
	s.t.Helper()
	status, stdout, stderr := runCommand("", append(args, "--node", s.port())...)
	if status != 0 {
		s.t.Fatalf("%v: %s", args, stderr)
	}
	return stdout
}

// adminError runs an admin command that must fail and returns its error line.
func (s *server) adminError(args ...string) string {
	s.t.Helper()
	status, stdout, stderr := runCommand("", append(args, "--node", s.port())...)
	if status != 1 || strings.Count(stderr, "\n") != 1 {
		s.t.Fatalf("%v: status %d, %s%s", args, status, stdout, stderr)
	}
	return stderr
}

// socket returns the default path of the server's admin socket.
func (s *server) socket() string {
	return filepath.Join(os.Getenv("XDG_RUNTIME_DIR"), "shoal", s.port()+".sock")
}

// membersJSON is the part of `shoal members --json` that the tests read.
type membersJSON struct {
	Gossips bool
	Members []struct {
		monitor.Member
		Connections *uint64
	}
}

func (s *server) memberList() (list membersJSON) {
	s.t.Helper()
	if err := json.Unmarshal([]byte(s.admin("members", "--json", "--all")), &list); err != nil {
		s.t.Fatal(err)
	}
	return list
}

// startMembers runs servers that find each other by gossip, and waits until they know each other.
func startMembers(t *testing.T, n int, args ...string) []*server {
	t.Helper()
	var servers []*server
	for i := range n {
		servers = append(servers, startMember(t, string(rune('a'+i)), servers[:min(i, 1)], args...))
	}
	for _, s := range servers {
		eventually(t, "all are active members with a route", func() bool {
			active := 0
			for _, m := range s.memberList().Members {
				if m.State == "active" && m.Liveness == "alive" && m.HasRoute && m.Connections != nil {
					active++
				}
			}
			return active == n
		})
	}
	return servers
}

func TestMembers(t *testing.T) {
	servers := startMembers(t, 3)
	connect(t, servers[1], "x")
	lines := strings.Split(strings.TrimSpace(servers[0].admin("members")), "\n")
	if len(lines) != 4 {
		t.Fatalf("got\n%s", strings.Join(lines, "\n"))
	}
	rows := make(map[string][]string)
	for _, line := range lines[1:] {
		fields := strings.Fields(line)
		rows[fields[0]] = fields[1:]
	}
	if fields := strings.Fields(lines[0]); strings.Join(fields, " ") != "NAME STATE ADDRESS VERSION RTT CLIENTS SINCE" {
		t.Errorf("the head is %q", lines[0])
	}
	if row := rows["b"]; len(row) < 6 || row[0] != "active" || row[1] != strings.TrimPrefix(servers[1].urls.Cluster[0], "nats://") ||
		row[4] != "1" {
		t.Errorf("the row of b is %q", row)
	}
	if row := rows["a"]; row[0] != "*" {
		t.Errorf("the row of a is %q", row)
	}
	servers[2].signal(syscall.SIGTERM)
	servers[2].wait()
	eventually(t, "the member has left", func() bool { return !strings.Contains(servers[0].admin("members"), "\nc ") })
	if all := servers[0].admin("members", "--all"); !strings.Contains(all, " left ") {
		t.Errorf("--all shows\n%s", all)
	}
	if got := servers[0].admin("rtt", strings.TrimPrefix(servers[0].urls.Cluster[0], "nats://"), "a"); got != "a to a: 0s, estimated\n" {
		t.Errorf("rtt: %q", got)
	}
	eventually(t, "the round trip is known", func() bool {
		status, stdout, _ := runCommand("", "rtt", "a", "b", "--node", servers[1].port())
		return status == 0 && strings.HasPrefix(stdout, "a to b: ")
	})
	if got := servers[0].adminError("rtt", "a", "z"); !strings.Contains(got, `no server of the cluster is called "z"`) {
		t.Errorf("rtt: %q", got)
	}
}

// TestMembersMissing checks that a failed member is missing until it is replaced.
func TestMembersMissing(t *testing.T) {
	a := startMember(t, "a", nil)
	b := startMember(t, "b", []*server{a})
	members := func(args ...string) (status int, stdout, stderr string) {
		return runCommand("", append([]string{"members", "--node", a.port()}, args...)...)
	}
	eventually(t, "nobody is missing", func() bool {
		status, stdout, _ := members()
		return status == 0 && strings.Count(stdout, " active ") == 2
	})
	b.signal(syscall.SIGKILL)
	b.wait()
	eventually(t, "b is missing", func() bool {
		status, stdout, stderr := members()
		return status == 1 && stderr == "shoal: 1 server is missing: b\n" && strings.Contains(stdout, " failed ")
	})
	if status, stdout, _ := members("--json"); status != 0 || !strings.Contains(stdout, `"missing": true`) {
		t.Errorf("with --json: status %d\n%s", status, stdout)
	}
	startMember(t, "b", []*server{a})
	eventually(t, "a new server replaces b", func() bool {
		status, stdout, _ := members()
		return status == 0 && strings.Count(stdout, " active ") == 2
	})
}

// TestMembersWithoutRoute checks that an unreachable configured route is listed as missing.
func TestMembersWithoutRoute(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	nobody := l.Addr().String()
	l.Close()
	s := startServer(t, "--cluster", "nats://127.0.0.1:-1", "--routes", "nats://"+nobody)
	eventually(t, "the configured route is missing", func() bool {
		status, stdout, stderr := runCommand("", "members", "--node", s.port())
		return status == 1 && stderr == "shoal: 1 server is missing: "+nobody+"\n" && strings.Contains(stdout, " no route ")
	})
}

// TestMembersWithoutNames checks that the table fits a terminal when servers have no names.
func TestMembersWithoutNames(t *testing.T) {
	s := startServer(t, "--cluster", "nats://127.0.0.1:-1", "--cluster_name", "C")
	id := "N" + strings.Repeat("A", 55)
	nc, err := net.Dial("tcp", strings.TrimPrefix(s.urls.Cluster[0], "nats://"))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	// Imitate a nats-server that advertises no client addresses.
	fmt.Fprintf(nc, `CONNECT {"cluster":"C"}`+"\r\n"+`INFO {"server_id":%[1]q,"server_name":%[1]q,"version":"2.15.2","cluster":"C",`+
		`"host":"127.0.0.1","port":1}`+"\r\nPONG\r\n", id)
	eventually(t, "it is in the list", func() bool {
		return strings.Contains(strings.Join(strings.Fields(s.admin("members")), " "), id[:8]+" nats-server 127.0.0.1:1 2.15.2 ")
	})
	for line := range strings.Lines(s.admin("members")) {
		host, _ := os.Hostname()
		if len(line)-len(host) > 73 { // leaves 8 columns for the host name
			t.Errorf("%d letters do not fit a terminal: %s", len(line), line)
		}
	}
}

// TestMembersWithoutGossip lists servers that know each other by routes.
func TestMembersWithoutGossip(t *testing.T) {
	servers := startCluster(t, 2, "--no_gossip")
	list := servers[0].memberList()
	if list.Gossips || len(list.Members) != 2 || list.Members[1].Name != "s2" || list.Members[1].Connections == nil {
		t.Errorf("got %+v", list)
	}
	if got := servers[0].adminError("join", "127.0.0.1"); !strings.Contains(got, "does not gossip") {
		t.Errorf("join: %q", got)
	}
	servers[0].admin("drain", "s2")
	if got := servers[1].adminError("drain", "s1"); !strings.Contains(got, "s2 is already draining") && !strings.Contains(got, "no other") {
		t.Errorf("drain: %q", got)
	}
	servers[0].admin("undrain", "s2")
}

func TestDrainCommand(t *testing.T) {
	servers := startMembers(t, 3, "--lame_duck_duration", "300ms", "--lame_duck_grace_period", "100ms")
	a, b := servers[0], servers[1]
	stay, leave := connect(t, a, "x"), connect(t, b, "x")
	address := strings.TrimPrefix(b.url(), "nats://")
	if got := a.admin("drain", "b", "--wait"); got != "b has no clients left; shoal undrain b reverses this\n" {
		t.Errorf("drain says %q", got)
	}
	if info := leave.await(`"ldm":true`); strings.Contains(info, `"`+address+`"`) {
		t.Errorf("the server still advertises itself: %s", info)
	}
	leave.awaitEnd()
	for info := stay.await("INFO"); strings.Contains(info, `"`+address+`"`); {
		info = stay.await("INFO")
	}
	if status, body := fetch(t, b.urls.Monitoring[0]+"/healthz"); status != http.StatusServiceUnavailable || !strings.Contains(body, "is draining") {
		t.Errorf("/healthz says %d %s", status, body)
	}
	// A new client falls back to the next server.
	if status, _, stderr := runCommand("", "pub", "x", "hi", "-s", b.url()+","+a.url()); status != 0 {
		t.Errorf("pub: %s", stderr)
	}
	stay.await("hi")
	if got := servers[2].adminError("drain", "c"); !strings.Contains(got, "b is already draining or leaving") {
		t.Errorf("a second one: %q", got)
	}
	eventually(t, "everybody knows", func() bool { return strings.Contains(servers[2].admin("members"), "draining") })
	if got := servers[2].admin("undrain", "b"); got != "b accepts clients again\n" {
		t.Errorf("undrain says %q", got)
	}
	for info := stay.await("INFO"); !strings.Contains(info, `"`+address+`"`); {
		info = stay.await("INFO")
	}
	connect(t, b, "x")
	if status, _ := fetch(t, b.urls.Monitoring[0]+"/healthz"); status != http.StatusOK {
		t.Errorf("/healthz says %d", status)
	}
	if got := a.adminError("undrain", "b"); !strings.Contains(got, "b: the server is not draining") {
		t.Errorf("undrain: %q", got)
	}
	if got := a.adminError("drain", "nobody"); !strings.Contains(got, `"nobody"`) {
		t.Errorf("drain: %q", got)
	}
}

// TestAdminCommandsAreLogged checks that the receiving server logs commands as an operator types them.
func TestAdminCommandsAreLogged(t *testing.T) {
	a := startMember(t, "a", nil)
	a.admin("reload")
	a.adminError("drain", "nobody")
	by := ""
	if u, err := user.Current(); err == nil && runtime.GOOS == "linux" {
		by = ", by " + u.Username
	}
	for _, want := range []string{"shoal reload" + by + "\n", "shoal drain nobody" + by + ", refused: no server of the cluster is called"} {
		eventually(t, want, func() bool { return strings.Contains(a.err.String(), "] "+want) })
	}
}

func TestJoinAndLeaveCommands(t *testing.T) {
	a, b := startMember(t, "a", nil), startMember(t, "b", nil, "--lame_duck_duration", "200ms", "--lame_duck_grace_period", "100ms")
	if got := b.adminError("drain", "b"); !strings.Contains(got, "no other server") {
		t.Errorf("drain: %q", got)
	}
	if got := b.adminError("join", fmt.Sprintf("127.0.0.1:%d", freePort(t))); !strings.Contains(got, "refused") {
		t.Errorf("join: %q", got)
	}
	b.admin("join", a.urls.Cluster[0])
	eventually(t, "there is a route", func() bool { return len(a.routes()) == 1 })
	c := connect(t, b, "x")
	socket := b.socket()
	if got := a.adminError("leave", "nobody"); !strings.Contains(got, "nobody") {
		t.Errorf("leave: %q", got)
	}
	if got := a.admin("leave", "b"); got != "b is leaving and moving its 1 client to other servers\n" {
		t.Errorf("leave says %q", got)
	}
	c.awaitEnd()
	if status := b.wait(); status != 0 {
		t.Errorf("status %d", status)
	}
	if exists(socket) {
		t.Error("the socket is still there")
	}
	if got := a.admin("leave", "--now"); !strings.HasPrefix(got, "a is stopping") {
		t.Errorf("leave says %q", got)
	}
	if status := a.wait(); status != 0 {
		t.Errorf("status %d", status)
	}
}

func TestKeysCommands(t *testing.T) {
	write := func() string {
		status, stdout, stderr := runCommand("", "keys", "generate")
		path := filepath.Join(t.TempDir(), "key")
		if err := os.WriteFile(path, []byte(stdout), 0o600); status != 0 || err != nil {
			t.Fatal(stderr, err)
		}
		return path
	}
	old, next := write(), write()
	servers := startMembers(t, 2, "--gossip_key", old)
	a, b := servers[0], servers[1]
	fingerprint := func(line int) string {
		lines := strings.Split(a.admin("keys", "list"), "\n")
		if len(lines) <= line {
			t.Fatal(lines)
		}
		return strings.Fields(lines[line])[0]
	}
	first := fingerprint(1)
	got := b.admin("keys", "install", next)
	second := strings.Fields(got)[3]
	second = strings.TrimSuffix(second, ";")
	if list := a.admin("keys", "list"); strings.Count(list, "2 of 2") != 2 {
		t.Errorf("both know %q and %q:\n%s", first, second, list)
	}
	if got := a.adminError("keys", "remove", first); !strings.Contains(got, "in use") {
		t.Errorf("remove: %q", got)
	}
	a.admin("keys", "use", second)
	b.admin("keys", "remove", first)
	if list := a.admin("keys", "list"); strings.Contains(list, first) || !strings.Contains(list, second) {
		t.Errorf("after all:\n%s", list)
	}
	c := startMember(t, "c", []*server{a}, "--gossip_key", next)
	eventually(t, "a server with the new key joins", func() bool { return len(c.routes()) == 2 })
	if got := a.adminError("keys", "install", strings.TrimSpace(readFile(t, old))); !strings.Contains(got, "other users can see arguments") {
		t.Errorf("install: %q", got)
	}
	// The servers save their keys, and rotate performs all the steps above.
	kept := func() string {
		info, err := os.Stat(old)
		if err != nil || info.Mode().Perm() != 0o600 {
			t.Error(info, err)
		}
		return readFile(t, old)
	}
	if kept() != readFile(t, next) {
		t.Errorf("the file of the keys has %d bytes", len(kept()))
	}
	eventually(t, "all servers know each other", func() bool {
		return strings.Contains(a.admin("keys", "list"), "3 of 3") && strings.Contains(b.admin("keys", "list"), "3 of 3")
	})
	if got := a.adminError("keys", "rotate"); !strings.Contains(got, "--yes") {
		t.Errorf("rotate: %q", got)
	}
	if list := a.admin("keys", "list"); !strings.Contains(list, second) {
		t.Errorf("a refusal has changed something:\n%s", list)
	}
	if got := a.admin("keys", "rotate", "--yes"); !strings.Contains(got, "have no other key") {
		t.Errorf("rotate: %q", got)
	}
	if list := b.admin("keys", "list"); strings.Contains(list, second) || strings.Count(list, "3 of 3") != 1 {
		t.Errorf("after the rotation:\n%s", list)
	}
	d := startMember(t, "d", []*server{a}, "--gossip_key", old)
	eventually(t, "a server with the kept key joins", func() bool { return len(d.routes()) == 3 })
	open := startMember(t, "open", nil)
	if got := open.adminError("keys", "list"); !strings.Contains(got, "--gossip_key") {
		t.Errorf("without keys: %q", got)
	}
}

func TestDriftCommand(t *testing.T) {
	a := startMember(t, "a", nil)
	startMember(t, "b", []*server{a}, "--max_payload", "2MB")
	eventually(t, "the difference is shown", func() bool {
		return strings.Contains(a.admin("members", "--drift"), "max_payload") && strings.Contains(a.admin("members"), "differ in 1 setting")
	})
	want := map[string]bool{"1048576 a": false, "2097152 b": false}
	for line := range strings.Lines(a.admin("members", "--drift")) {
		fields := strings.Fields(line)
		want[strings.Join(fields[max(0, len(fields)-2):], " ")] = true
	}
	if !want["1048576 a"] || !want["2097152 b"] {
		t.Errorf("got %v", want)
	}
	eventually(t, "/clusterz shows it", func() bool {
		z := a.clusterz()
		return len(z.Drift) == 1 && z.Drift[0].What == "limits"
	})
}

// TestFindServerByShortName checks that commands accept a server name without its domain.
func TestFindServerByShortName(t *testing.T) {
	s := startServer(t, "--cluster", "nats://127.0.0.1:-1", "-n", "a.example.com")
	if got := s.admin("rtt", "a", "a.example.com"); got != "a.example.com to a.example.com: 0s, estimated\n" {
		t.Errorf("got %q", got)
	}
	if got := s.adminError("rtt", "a", "b"); !strings.Contains(got, `no server of the cluster is called "b"`) {
		t.Errorf("got %q", got)
	}
}

// TestMembersHelp checks that the help explains the less obvious columns.
func TestMembersHelp(t *testing.T) {
	help, _ := mustRun(t, "", "members", "--help")
	for _, column := range []string{"ADDRESS is ", "SINCE is "} {
		if !strings.Contains(strings.Join(strings.Fields(help), " "), column) {
			t.Errorf("%s is missing in\n%s", column, help)
		}
	}
}
