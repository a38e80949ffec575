package wiretest

import (
	"testing"
	"time"
)

// Timeout limits the wait for events that normally take microseconds.
const Timeout = 30 * time.Second

// Eventually polls ok until it returns true. After Timeout, it fails the test and names the condition.
func Eventually(t testing.TB, condition string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(Timeout); !ok(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", condition)
		}
	}
}
