package command

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/command/secrets"
	"shoal/node/config"
)

// startFirst starts the first server of a cluster, which generates the password.
func startFirst(t *testing.T, args ...string) (s *server, passwordFile string) {
	t.Helper()
	passwordFile = filepath.Join(t.TempDir(), "made", "pass")
	return startMember(t, "first", nil, append(args, "--cluster_pass_file", passwordFile)...), passwordFile
}

// invite returns the output of `shoal invite` for s.
func (s *server) invite(args ...string) (text, notes string) {
	s.t.Helper()
	status, text, notes := runCommand("", append([]string{"invite", "--node", s.port()}, args...)...)
	if status != 0 {
		s.t.Fatalf("status %d, %s", status, notes)
	}
	return text, notes
}

// TestInvite passes an invitation by argument, file and variable, and sends a message across the resulting
// cluster.
func TestInvite(t *testing.T) {
	t.Setenv("XDG_RUNTIME_DIR", t.TempDir())
	first, passwordFile := startFirst(t, "--cluster_name", "east")
	password := strings.TrimSpace(readFile(t, passwordFile))
	if len(password) < 26 {
		t.Fatalf("the password is %q", password)
	}
	command, notes := first.invite()
	token, _ := first.invite("--token")
	token = strings.TrimSpace(token)
	if !config.IsInvitation(token) || command != "SHOAL_INVITE="+token+" shoal\n" || !strings.Contains(notes, "Only this machine") {
		t.Fatalf("%q, %q", command, notes)
	}
	file := filepath.Join(t.TempDir(), "invitation")
	if err := os.WriteFile(file, []byte(command), 0o600); err != nil {
		t.Fatal(err)
	}

	servers := []*server{first, startMember(t, "argument", nil, "--invite", token), startMember(t, "file", nil, "--invite", file)}
	t.Setenv(secrets.InviteVariable, token)
	copied := filepath.Join(t.TempDir(), "pass")
	servers = append(servers, startMember(t, "variable", nil, "--cluster_pass_file", copied))
	os.Unsetenv(secrets.InviteVariable)
	for _, s := range servers {
		eventually(t, "it has routes to all others", func() bool { return len(s.routes()) == len(servers)-1 })
		if got := s.clusterz().Cluster; got != "east" {
			t.Errorf("the cluster is called %q", got)
		}
	}
	if got := strings.TrimSpace(readFile(t, copied)); got != password {
		t.Errorf("the server that was invited has the password %q, want %q", got, password)
	}

	receiver, err := nats.Connect(servers[1].url())
	if err != nil {
		t.Fatal(err)
	}
	defer receiver.Close()
	messages, err := receiver.SubscribeSync("x")
	if err == nil {
		err = receiver.Flush()
	}
	if err != nil {
		t.Fatal(err)
	}
	sender, err := nats.Connect(servers[2].url())
	if err != nil {
		t.Fatal(err)
	}
	defer sender.Close()
	eventually(t, "a message arrives", func() bool {
		if err := sender.Publish("x", nil); err != nil {
			t.Fatal(err)
		}
		_, err := messages.NextMsg(100 * time.Millisecond)
		return err == nil
	})

	for _, s := range servers[1:] {
		if got := s.admin("reload"); !strings.Contains(got, "0 options changed") {
			t.Errorf("reload: %s", got)
		}
		// Every member can create invitations.
		if text, _ := s.invite(); !config.IsInvitation(secrets.FindToken(text)) {
			t.Errorf("it answers %q", text)
		}
	}
	for _, s := range servers {
		cmdline := readFile(t, fmt.Sprintf("/proc/%d/cmdline", s.cmd.Process.Pid))
		_, varz := fetch(t, s.urls.Monitoring[0]+"/varz")
		for what, text := range map[string]string{"log": s.err.String(), "list of processes": cmdline, "page": varz} {
			if strings.Contains(text, password) || strings.Contains(text, token) {
				t.Errorf("the secret is in the %s", what)
			}
		}
	}
	servers[1].signal(syscall.SIGKILL)
	servers[1].wait()
	back := startMember(t, "restarted", nil, "--invite", token)
	eventually(t, "the invitation is good for a restart", func() bool { return len(back.routes()) == len(servers)-1 })
}

// TestInviteWithKeys passes an invitation with a gossip key through standard input.
func TestInviteWithKeys(t *testing.T) {
	t.Setenv("XDG_RUNTIME_DIR", t.TempDir())
	_, key, _ := runCommand("", "keys", "generate")
	keys := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(keys, []byte(key), 0o600); err != nil {
		t.Fatal(err)
	}
	first, _ := startFirst(t, "--gossip_key", keys)
	text, _ := first.invite()
	i, err := secrets.ParseInvitation(secrets.FindToken(text))
	if err != nil || len(i.Keys) != 1 {
		t.Fatalf("%v, %v", i, err)
	}
	s := newSettings()
	s.invite = "-"
	piped, err := s.pipedInvitation(strings.NewReader(text))
	if err != nil || piped != secrets.FindToken(text) {
		t.Fatalf("standard input has %q, %v", piped, err)
	}
	second := startMember(t, "second", nil, "--invite", piped)
	eventually(t, "there is a route", func() bool { return len(second.routes()) == 1 })
	if !second.clusterz().Gossip.Encrypted {
		t.Error("gossip is not encrypted")
	}
}

// TestCannotInvite checks the errors of servers that have no cluster password to share.
func TestCannotInvite(t *testing.T) {
	t.Setenv("XDG_RUNTIME_DIR", t.TempDir())
	hash := "$2a$04$" + strings.Repeat("a", 53)
	for _, tt := range []struct {
		args []string
		want string
	}{
		{nil, "has no cluster port: restart it with --cluster_pass_file"},
		{[]string{"--cluster", "nats://127.0.0.1:-1"}, "has no password: restart all its servers with --cluster_pass_file"},
		{[]string{"--cluster", "nats://u:" + hash + "@127.0.0.1:-1"}, "only a hash of the cluster's password"},
	} {
		s := startServer(t, tt.args...)
		if status, stdout, stderr := runCommand("", "invite", "--node", s.port()); status != 1 || stdout != "" || !strings.Contains(stderr, tt.want) {
			t.Errorf("%q: status %d, %q, %q", tt.args, status, stdout, stderr)
		}
	}
}

// TestInviteWithoutGossip joins a cluster that uses only routes.
func TestInviteWithoutGossip(t *testing.T) {
	t.Setenv("XDG_RUNTIME_DIR", t.TempDir())
	first, _ := startFirst(t, "--no_gossip")
	text, _ := first.invite()
	second := startMember(t, "second", nil, "--invite", secrets.FindToken(text))
	eventually(t, "there is a route", func() bool { return len(first.routes()) == 1 && len(second.routes()) == 1 })
}

func TestInviteAdvertised(t *testing.T) {
	t.Setenv("XDG_RUNTIME_DIR", t.TempDir())
	first, _ := startFirst(t, "--cluster_advertise", "shoal.example")
	text, notes := first.invite()
	_, port, _ := strings.Cut(strings.TrimPrefix(first.urls.Cluster[0], "nats://"), ":")
	if i, err := secrets.ParseInvitation(secrets.FindToken(text)); err != nil || i.Addrs[0] != "shoal.example:"+port || notes != "" {
		t.Errorf("%+v, %v, %q", i, err, notes)
	}
}

// TestOutdatedInvitation uses an invitation with an old password.
func TestOutdatedInvitation(t *testing.T) {
	t.Setenv("XDG_RUNTIME_DIR", t.TempDir())
	first, _ := startFirst(t)
	text, _ := first.invite()
	i, err := secrets.ParseInvitation(secrets.FindToken(text))
	if err != nil {
		t.Fatal(err)
	}
	i.Password = "that of last year"
	second := startMember(t, "second", nil, "--invite", i.Token())
	for _, s := range []*server{first, second} {
		eventually(t, "the log asks for a new invitation", func() bool { return strings.Contains(s.err.String(), "make a new invitation") })
	}
}
