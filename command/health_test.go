package command

import (
	"strings"
	"testing"
)

func TestHealthCommand(t *testing.T) {
	s := startMembers(t, 2)[0]
	eventually(t, "the server has one peer", func() bool {
		status, stdout, _ := runCommand("", "health", "--min-peers", "1", "--node", s.port())
		return status == 0 && stdout == "ok\n"
	})
	refuses := func(want string, flags ...string) {
		t.Helper()
		if got := s.adminError(append([]string{"health"}, flags...)...); !strings.Contains(got, want) {
			t.Errorf("health %v: %s", flags, got)
		}
	}
	refuses("fewer than 2", "--min-peers", "2")
	refuses("--min-peers: ", "--min-peers", "-1")
	refuses("use either", "--min-peers", "1", "--alive")
	s.admin("drain", "a")
	refuses("draining")
	s.admin("health", "--alive")
}
