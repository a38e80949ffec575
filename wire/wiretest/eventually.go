package wiretest

import (
	"testing"
	"time"
)

// Timeout is how long a test waits for what normally takes microseconds.
const Timeout = 30 * time.Second

// Eventually polls until ok or until Timeout is at its end.
func Eventually(t testing.TB, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(Timeout); !ok(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("not reached: %s", what)
		}
	}
}
