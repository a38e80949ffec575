package command

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"shoal/command/secrets"
	"shoal/node"
)

// preparedCluster returns the cluster options that result from a configuration text and flags.
func preparedCluster(t *testing.T, file string, args ...string) (node.ClusterOptions, error) {
	t.Helper()
	if file != "" {
		file = writeConfig(t, file)
	}
	s, _, err := readSettings(file, false, args)
	if err != nil {
		t.Fatal(err)
	}
	err = s.prepareCluster(slog.New(slog.DiscardHandler))
	return s.Node.Cluster, err
}

// describe formats the options that invitations and password files affect.
func describe(c node.ClusterOptions) string {
	text := fmt.Sprintf("%s:%s@%s:%d %s %v", c.User, c.Password, c.Host, c.Port, c.Name, c.Join)
	if len(c.Routes) > 0 {
		text += fmt.Sprint(" ", c.Routes)
	}
	return text
}

func TestPrepareCluster(t *testing.T) {
	password := filepath.Join(t.TempDir(), "pass")
	if err := os.WriteFile(password, []byte("s3cret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	i := secrets.Invitation{Addrs: []string{"h:1"}, User: "u", Password: "s3cret", Cluster: "east"}
	token := i.Token()
	i.Cluster = ""
	unnamed := i.Token()
	for _, tt := range []struct {
		file string
		args []string
		want string // user:password@host:port name [join] [routes]
	}{
		{"", nil, ":@:0  []"},
		{"", []string{"--join", "a"}, ":@0.0.0.0:6222  [a]"},
		{"", []string{"--join", "a", "-a", "127.0.0.1"}, ":@127.0.0.1:6222  [a]"},
		{"", []string{"--cluster_pass_file", password}, "cluster:s3cret@0.0.0.0:6222  []"},
		{"", []string{"--cluster_pass_file", password, "--cluster", "nats://u@h:7"}, "u:s3cret@h:7  []"},
		{"", []string{"--invite", token}, "u:s3cret@0.0.0.0:6222 east [h:1]"},
		{"", []string{"--invite", token, "--cluster", "nats://h:7", "--join", "a,h:1"}, "u:s3cret@h:7 east [a h:1]"},
		{"", []string{"--invite", token, "--cluster", "nats://u:s3cret@h:7", "--cluster_name", "east"}, "u:s3cret@h:7 east [h:1]"},
		{"", []string{"--invite", unnamed, "--cluster_name", "west", "--cluster_pass_file", password}, "u:s3cret@0.0.0.0:6222 west [h:1]"},
		{"", []string{"--invite", token, "--no_gossip"}, "u:s3cret@0.0.0.0:6222 east [] [nats://h:1]"},
		{`cluster { authorization { password_file: "` + password + `" } }`, nil, "cluster:s3cret@0.0.0.0:6222  []"},
		{`cluster { authorization { user: x, password_file: "` + password + `" } }`, []string{"--cluster", "nats://h:7"}, "x:s3cret@h:7  []"},
		{`cluster { authorization { user: x, password: y } }`, []string{"--cluster", "nats://h:7"}, ":@h:7  []"},
	} {
		c, err := preparedCluster(t, tt.file, tt.args...)
		if err != nil {
			t.Errorf("%s %q: %v", tt.file, tt.args, err)
			continue
		}
		if got := describe(c); got != tt.want {
			t.Errorf("%s %q: %s, want %s", tt.file, tt.args, got, tt.want)
		}
	}
	for _, tt := range []struct {
		file string
		args []string
		want string
	}{
		{"", []string{"--invite", token, "--cluster", "nats://u:other@h:7"}, "invite: is for a cluster whose password differs from --cluster"},
		{"", []string{"--invite", token, "--cluster", "nats://v@h:7"}, "invite: is for a cluster whose user differs from --cluster"},
		{"", []string{"--invite", token, "--cluster_name", "west"}, `invite: is for the cluster "east", and --cluster_name is "west"`},
		{`cluster { authorization { user: u, password: x } }`, []string{"--cluster_pass_file", password}, "cluster_pass_file: --cluster has a password as well"},
	} {
		if _, err := preparedCluster(t, tt.file, tt.args...); err == nil || !strings.HasPrefix(err.Error(), tt.want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s %q: %v", tt.file, tt.args, err)
		}
	}
	if err := os.WriteFile(password, []byte("another"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := preparedCluster(t, "", "--invite", token, "--cluster_pass_file", password); err == nil || !strings.Contains(err.Error(), "differs from the one in "+password) {
		t.Errorf("an invitation beside a file with another password: %v", err)
	}
}

// TestConfigCheckCreatesNoFiles checks that -t does not create the password file.
func TestConfigCheckCreatesNoFiles(t *testing.T) {
	password := filepath.Join(t.TempDir(), "pass")
	path := writeConfig(t, `cluster { authorization { password_file: "`+password+`" } }`)
	if status, _, stderr := runCommand("", "-t", "-c", path); status != 0 || exists(password) {
		t.Errorf("status %d, %s, the file is there: %v", status, stderr, exists(password))
	}
}
