package command

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"shoal/command/secrets"
)

// TestMisplacedInvitation checks that a token in the wrong place is rejected and never printed.
func TestMisplacedInvitation(t *testing.T) {
	t.Chdir(t.TempDir())
	token := testToken()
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
	token := testToken()
	for _, invite := range []string{token, "SHOAL_INVITE=" + token + " shoal"} {
		s := startServer(t, "--invite", invite, "--cluster", "nats://127.0.0.1:-1")
		cmdline := readFile(t, filepath.Join("/proc", fmt.Sprint(s.cmd.Process.Pid), "cmdline"))
		if strings.Contains(cmdline, token[len(secrets.TokenPrefix):]) {
			t.Errorf("the list of processes has it: %q", cmdline)
		}
	}
}

// TestInvitationInJoinRequest sends a token as a join address, bypassing the validation in `shoal join`.
func TestInvitationInJoinRequest(t *testing.T) {
	t.Setenv("XDG_RUNTIME_DIR", t.TempDir())
	s := startMember(t, "a", nil)
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", s.socket()) }
	client := http.Client{Timeout: testTimeout, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	token := testToken()
	response, err := client.Post("http://shoal/join", "application/json", strings.NewReader(`{"addrs":["`+token+`"]}`))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	if response.StatusCode == http.StatusOK || !strings.Contains(string(body), "that is an invitation") || strings.Contains(s.err.String(), token) {
		t.Errorf("%s, %s, and the log has %s", response.Status, body, s.err.String())
	}
}

// testToken returns a valid token for a cluster that does not exist.
func testToken() string {
	i := secrets.Invitation{Addrs: []string{"127.0.0.1:1"}, User: "cluster", Password: "s3cret", Cluster: "east", NoGossip: true}
	return i.Token()
}
