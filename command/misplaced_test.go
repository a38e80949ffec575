package command

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestMisplacedInvitation checks that a token in the wrong place is rejected and never printed.
func TestMisplacedInvitation(t *testing.T) {
	t.Chdir(t.TempDir())
	token := testInvitation.token()
	for _, args := range [][]string{
		{token},
		{"SHOAL_INVITE=" + token + " shoal"},
		{"--" + token},
		{"-p", token},
		{"--cluster", token},
		{"--cluster", "nats://" + token + ":6222"},
		{"--join", "a," + token},
		{"--routes", "nats://" + token},
		{"--gossip_key", token},
		{"--cluster_pass_file", token},
		{"--cluster_name", token},
		{"--name", token, "--invite", token},
		{"--log", token},
		{"invite", token},
		{"join", token},
		{"join", "srv://" + token},
		{"drain", "a", token},
		{"pub", "a", "b", token},
	} {
		status, stdout, stderr := runCommand("", args...)
		if status != 1 || stdout != "" || !strings.Contains(stderr, "that is an invitation, ") || strings.Contains(stderr, token) {
			t.Errorf("%q: status %d, %q, %q", args, status, stdout, stderr)
		}
	}
	for _, file := range []string{
		`cluster { join: ["%s"] }`,
		`cluster { routes: ["nats://%s:6222"] }`,
		`cluster { gossip { key_file: "%s" } }`,
		`server_name: "%s"`,
	} {
		path := writeConfig(t, fmt.Sprintf(file, token))
		status, _, stderr := runCommand("", "-t", "-c", path)
		if status != 1 || !strings.Contains(stderr, ": that is an invitation, ") || strings.Contains(stderr, token) {
			t.Errorf("%s: status %d, %q", file, status, stderr)
		}
	}
	if left, err := os.ReadDir("."); err != nil || len(left) != 0 {
		t.Errorf("there are files: %v, %v", left, err)
	}
}

// TestInvitationInArguments checks that the process list does not show the token.
func TestInvitationInArguments(t *testing.T) {
	t.Setenv("XDG_RUNTIME_DIR", t.TempDir())
	token := testInvitation.token()
	for _, invite := range []string{token, "SHOAL_INVITE=" + token + " shoal"} {
		s := startServer(t, "--invite", invite, "--cluster", "nats://127.0.0.1:-1")
		cmdline := readFile(t, filepath.Join("/proc", fmt.Sprint(s.cmd.Process.Pid), "cmdline"))
		if strings.Contains(cmdline, token[len(tokenPrefix):]) {
			t.Errorf("the list of processes has it: %q", cmdline)
		}
	}
}

// TestInvitationInJoinRequest sends a token as a join address, bypassing the validation in `shoal join`.
func TestInvitationInJoinRequest(t *testing.T) {
	t.Setenv("XDG_RUNTIME_DIR", t.TempDir())
	s := startMember(t, "a", nil)
	a := newAdminClient(streams{})
	a.server = s.port()
	token := testInvitation.token()
	err := a.call(t.Context(), http.MethodPost, "/join", joinRequest{[]string{token}}, nil)
	if err == nil || !strings.Contains(err.Error(), "that is an invitation") || strings.Contains(s.err.String(), token) {
		t.Errorf("%v, and the log has %s", err, s.err.String())
	}
}
