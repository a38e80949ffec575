package main

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"

	"shoal/compat/internal/mesh"
)

// testAll runs `shoal upgrade --all` in a cluster whose shoal peer has the new build already.
func testAll(t *testing.T, c *checker) {
	s, err := c.startServer(&routes{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.stop()
	err = mesh.Poll(patience, func() error {
		var routez listing
		if err := get(s.monitor+"/routez", &routez); len(routez.Routes) < 2 {
			return errors.Join(err, errors.New("routes are missing"))
		}
		return nil
	})
	// The server finds the new build at its own path.
	if err := errors.Join(err, os.Remove(s.path("shoal")), os.Symlink(c.programs[1], s.path("shoal"))); err != nil {
		t.Fatal(err)
	}
	socket, login := "--node "+s.path("sock"), "--server "+s.peers[0].URL()+" --password "+password+" --user "
	for _, tc := range []struct{ args, want string }{
		{"--drain " + socket, "--drain: needs --all"},
		{"--all --check " + socket, "nats-server: skipped, it is a nats-server\nshoal: already runs"},
		{"--all " + login + "app", "a user of its system account"},
		{"--all " + login + "system /bin/sh", "FILE must be in"},
		{"--all --pause 10ms " + login + "system", "Upgraded 1 server"},
		{"--all " + socket, "Nothing to do"},
	} {
		text, _ := s.repeat(func() (string, error) {
			return output(exec.Command(c.programs[1], strings.Fields("upgrade "+tc.args)...))
		})
		if c.logf("%s", text); !strings.Contains(text, tc.want) {
			t.Fatalf("shoal upgrade %s: got %q, want %q", tc.args, text, tc.want)
		}
	}
	if err := s.notePID(); err != nil {
		t.Error(err)
	}
}
