package transport

import (
	"io"
	"testing"
	"time"
)

// TestHear has what has come already cost a client nothing of the time for which it is heard when its node stops.
func TestHear(t *testing.T) { onEachNetwork(t, testHear) }

func testHear(t *testing.T, pair pairFunc) {
	for _, secure := range []bool{false, true} {
		ours, theirs := pair(t)
		c := open(t, ours)
		if secure {
			theirs = startTLS(t, c, theirs)
		}
		if _, err := io.WriteString(theirs, "PING\r\n"); err != nil {
			t.Fatal(err)
		}
		for _, want := range []struct {
			text     string
			min, max time.Duration
		}{{"PING\r\n", 0, lingerTime / 2}, {"", lingerTime, lingerTime}} {
			waited, err := c.hear()
			got := string(c.in.unread())
			if waited < want.min || waited > want.max || got != want.text || isTimeout(err) != (got == "") {
				t.Errorf("waited %v for %q (%v), want %v", waited, got, err, want)
			}
			c.in.release()
		}
	}
}
