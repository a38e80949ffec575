package compat

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"

	"shoal/compat/internal/script"
	"shoal/scripts/testsize"
)

var conversations = flag.Int("conversations", testsize.Pick(8, 100), "how many random conversations to compare")

// TestRandomConversations compares both servers on generated scripts. Repeat a failure with -seed. Its logged
// text can be saved as a script.
func TestRandomConversations(t *testing.T) {
	t.Parallel()
	compareGenerated(t, *conversations, script.Generate)
}

// TestRandomRoutes compares both servers on generated scripts with peers.
func TestRandomRoutes(t *testing.T) {
	t.Parallel()
	compareGenerated(t, *conversations/4, script.GenerateRoutes)
}

// TestRandomPermissions compares both servers on generated scripts with restricted users.
func TestRandomPermissions(t *testing.T) {
	t.Parallel()
	compareGenerated(t, *conversations, script.GeneratePermissions)
}

func compareGenerated(t *testing.T, count int, generate func(seed uint64) (*script.Script, error)) {
	first := *seed
	if first == 0 {
		first = rand.Uint64N(1e9)
	}
	for i := range uint64(count) {
		conversation, err := generate(first + i)
		if err != nil {
			t.Fatal(err)
		}
		t.Run(fmt.Sprint(first+i), func(t *testing.T) {
			t.Parallel()
			t.Cleanup(func() {
				if t.Failed() {
					t.Logf("the conversation is\n%s", conversation)
				}
			})
			compare(t, conversation, true, true)
		})
	}
}
