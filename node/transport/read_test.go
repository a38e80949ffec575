package transport

import (
	"io"
	"testing"
	"time"
)

// TestReadBriefly checks that input that is already there does not count as waiting time.
func TestReadBriefly(t *testing.T) { onEachNetwork(t, testReadBriefly) }

func testReadBriefly(t *testing.T, pair pairFunc) {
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
			waited, err := c.readBriefly(c.in.fill)
			got := string(c.in.unread())
			if waited < want.min || waited > want.max || got != want.text || isTimeout(err) != (got == "") {
				t.Errorf("waited %v for %q (%v), want %v", waited, got, err, want)
			}
			c.in.release()
		}
	}
}

// TestCheckSilence checks that a peer counts as silent only if the socket is empty too.
func TestCheckSilence(t *testing.T) {
	onEachNetwork(t, func(t *testing.T, pair pairFunc) {
		ours, theirs := pair(t)
		c, owner := new(Conn), new(countingOwner)
		c.Open(newEngine(t, Options{}), ours, 1, owner, newLimits(Limits{}))
		_, err := io.WriteString(theirs, "PONG\r\n")
		check(t, err)
		for silent, want := range []error{nil, ErrWoken} {
			c.CheckSilence(time.Now(), time.Second)
			if err := c.Fill(0); err != want || int(owner.silent.Load()) != silent {
				t.Errorf("got %v and %d calls of Silent, want %v and %d", err, owner.silent.Load(), want, silent)
			}
		}
		if owner.idle.Load() == 0 {
			t.Error("the reader waited without calling Idle")
		}
	})
}

// TestSilenceCheckRests checks that an upgrade need not wait for the last chance of a silent peer.
func TestSilenceCheckRests(t *testing.T) {
	onEachNetwork(t, func(t *testing.T, pair pairFunc) {
		ours, _ := pair(t)
		c := open(t, ours)
		c.silentSince.Store(1)
		c.resting.Store(true)
		c.Disown(nil)
		if _, err := c.lookForInput(); err != ErrMoved {
			t.Errorf("got %v, want a reader that has stopped at the gate", err)
		}
	})
}
