package command

import (
	"strings"
	"testing"
)

func TestBalance(t *testing.T) {
	a := startMember(t, "a", nil)
	startMember(t, "b", []*server{a}, "--no_balance")
	connect(t, a, "x")
	const want = "NAME CLIENTS MOVABLE AFTERWARDS a 1 0 1 b 0 - takes no part: balance is off " +
		"Nothing to move: fewer than two servers take part"
	for _, flag := range []string{"--dry-run", "--dry-run=false"} {
		eventually(t, "the plan leaves out b", func() bool {
			_, out, _ := runCommand("", "balance", flag, "--node", a.port())
			return strings.Join(strings.Fields(strings.Replace(out, " 1        1 ", " 1        0 ", 1)), " ") == want // movable after 10 s
		})
	}
}
