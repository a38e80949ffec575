package command

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// TestMigrateCheck runs the cases in testdata/precheck.txt, which explains its format.
func TestMigrateCheck(t *testing.T) {
	for _, text := range strings.Split(readFile(t, "testdata/precheck.txt"), "\n=== ")[1:] {
		parts := strings.Split(text, "\n--- ")
		head := strings.Split(parts[0], "\n")
		wantStatus, name, _ := strings.Cut(head[0], " ")
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for _, part := range parts[1:] {
				name, content, _ := strings.Cut(part, "\n")
				if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700); err != nil {
					t.Fatal(err)
				}
				rewrite(t, filepath.Join(dir, name), content+"\n")
			}
			first, _, _ := strings.Cut(parts[1], "\n")
			status, stdout, stderr := runCommand("", "migrate", "--check", filepath.Join(dir, first))
			out := strings.ReplaceAll(stdout+stderr, dir+"/", "")
			t.Log(out)
			if strconv.Itoa(status) != wantStatus {
				t.Errorf("status %d, want %s", status, wantStatus)
			}
			out = strings.Join(strings.Fields(out), " ")
			for _, line := range append(head[1:], "!s3cret", "!shoal-check-") {
				if want, absent := strings.CutPrefix(line, "!"); strings.Contains(out, want) == absent {
					t.Errorf("want %q", line)
				}
			}
		})
	}
}

func TestMigrateCheckArguments(t *testing.T) {
	s := startServer(t, "-c", writeConfig(t, "http: \"127.0.0.1:-1\"\naccounts { $SYS { users: [{user: sys, password: s3cret}] } }"))
	for _, tt := range []struct {
		args, stdin, want string
		status            int
	}{
		{"", "", "needs --check and one file or URL", 1},
		{"--check missing.conf", "", "missing.conf: cannot be read: no such file", 1},
		{"--check .", "", "is a directory", 1},
		{"--check -", "\x7fELF\x00", "not a text file", 1},
		{"--check -", "mqtt { port: 1883 }", "no MQTT: standard input:1", 2},
		{"--check a:s3cret@127.0.0.1:1", "", "connection refused", 1},
		{"--check http://a:s3cret@127.0.0.1:1", "", "connection refused", 1},
		{"--check http://a:s3cret@%zz", "", "URL is not valid", 1},
		{"--check " + s.url(), "", "log in as a user of the system account", 1},
		{"--check " + s.url() + " --nkey s3cret", "", "--nkey: needs a file", 1},
		{"--check " + s.url() + " --user sys --password s3cret", "", `(?s)^1 server \(shoal.*already run shoal`, 0},
	} {
		status, stdout, stderr := runCommand(tt.stdin, strings.Fields("migrate "+tt.args)...)
		if out := stdout + stderr; status != tt.status || !regexp.MustCompile(tt.want).MatchString(out) || strings.Contains(out, "s3cret") {
			t.Errorf("%s: status %d and %q, want %d and %q", tt.args, status, out, tt.status, tt.want)
		}
	}
}
