package auth

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// guess makes a failing attempt from ip and reports whether it was checked.
func guess(f *Limiter, ip string, now time.Time) bool {
	a := f.Attempt(ip, Credentials{})
	if !a.begin(now) {
		return false
	}
	a.end(ErrDenied, now)
	return true
}

func TestLimiter(t *testing.T) {
	const ip = "192.0.2.1"
	f := NewLimiter()
	now := time.Now()
	for range guessBurst {
		if !guess(f, ip, now) {
			t.Error("the burst is not allowed")
		}
		if delay := f.RecordFailure(ip, now); delay != 0 {
			t.Errorf("the delay is %v", delay)
		}
	}
	if guess(f, "::ffff:"+ip, now) {
		t.Error("more than the burst is allowed")
	}
	if !guess(f, "192.0.2.2", now) {
		t.Error("another address is refused")
	}
	allowed := 0
	for range 100 { // ten seconds in total
		now = now.Add(100 * time.Millisecond)
		if guess(f, ip, now) {
			allowed++
		}
	}
	if allowed < 10*guessRate-1 || allowed > 10*guessRate {
		t.Errorf("%d hashes were allowed in ten seconds", allowed)
	}
	for range 10_000 {
		f.RecordFailure(ip, now)
	}
	if delay := f.RecordFailure(ip, now); delay != maxDelay {
		t.Errorf("the delay is %v", delay)
	}
	if !f.IsSuspect(ip, now) || f.IsSuspect("192.0.2.2", now) {
		t.Error("want only the guessing address to be suspect")
	}
	// An hour later the bucket is empty.
	if f.IsSuspect(ip, now.Add(time.Hour)) {
		t.Error("the address is still suspect after an hour")
	}
	if delay := f.RecordFailure(ip, now.Add(time.Hour)); delay != 0 {
		t.Errorf("the delay is %v after an hour", delay)
	}
}

// TestExemptions checks the logins from an address whose hash limit an attacker has used up.
func TestExemptions(t *testing.T) {
	const ip = "192.0.2.1"
	f := NewLimiter()
	f.bucket(network(ip), time.Now()).guesses = 1000
	for i, step := range []struct {
		user, password string
		outcome, want  error
	}{
		{"bob", "typo", ErrDenied, ErrDenied},
		{"bob", "right", nil, ErrBusy}, // bob has failed from this address
		{"bob", "right", nil, nil},     // a retry is exempt
		{"ann", "right", nil, nil},
		{"", "right", nil, ErrBusy},
	} {
		_, err := f.Attempt(ip, Credentials{User: step.user, Password: step.password}).Try(CostHash, func() error { return step.outcome })
		if !errors.Is(err, step.want) {
			t.Errorf("attempt %d, of %q: got %v, want %v", i, step.user, err, step.want)
		}
	}
	// An attacker that invents a name for each guess cannot use up the exemptions for retries.
	checked := 0
	for i := range 100 {
		_, err := f.Attempt(ip, Credentials{User: fmt.Sprint("x", i)}).Try(CostHash, func() error { return ErrDenied })
		if err == ErrDenied {
			checked++
		}
	}
	if checked >= guessBurst {
		t.Errorf("%d guesses with made-up names were checked", checked)
	}
	for i := range 2 {
		_, err := f.Attempt(ip, Credentials{User: "bob", Password: "other"}).Try(CostHash, func() error { return nil })
		if (err == nil) != (i == 1) {
			t.Errorf("attempt %d of a legitimate user: %v", i, err)
		}
	}
}

// TestTry checks that concurrent attempts cannot exceed the limit, even if all of them fail.
func TestTry(t *testing.T) {
	const ip = "192.0.2.1"
	for _, tt := range []struct {
		name    string
		outcome error
		cost    Cost
		more    int // attempts checked in the second round
	}{
		{"right", nil, CostHash, guessBurst},
		{"wrong", ErrDenied, CostHash, 0},
		{"unchecked", ErrBusy, CostHash, guessBurst},
		{"free", ErrDenied, CostFree, 2 * guessBurst},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := NewLimiter()
			// try runs concurrent attempts and returns how many were checked.
			try := func() int {
				var checked atomic.Int64
				release := make(chan struct{})
				var tries, refused sync.WaitGroup
				refused.Add(2 * guessBurst)
				for range 2 * guessBurst {
					tries.Go(func() {
						var once sync.Once
						_, err := f.Attempt(ip, Credentials{}).Try(tt.cost, func() error {
							checked.Add(1)
							once.Do(refused.Done)
							<-release
							return tt.outcome
						})
						once.Do(refused.Done)
						if err != tt.outcome && !errors.Is(err, ErrBusy) {
							t.Errorf("got %v", err)
						}
					})
				}
				refused.Wait()
				close(release)
				tries.Wait()
				return int(checked.Load())
			}
			first := guessBurst
			if tt.cost == CostFree {
				first = 2 * guessBurst
			}
			start := time.Now()
			// check expects want attempts, plus the number that has leaked from the bucket meanwhile.
			check := func(when string, n, want int) {
				t.Helper()
				if back := int(time.Since(start).Seconds()*guessRate) + 1; n < want || n > want+back {
					t.Errorf("%s: %d were checked, want %d", when, n, want)
				}
			}
			check("at first", try(), first)
			check("afterwards", try(), tt.more)
		})
	}
}

// TestClearTextGuesses guesses the clear-text password of one user, and then of many. Other users at that
// address log in at once, and the attacked user logs in on retry.
func TestClearTextGuesses(t *testing.T) {
	const ip = "192.0.2.1"
	f := NewLimiter()
	f.key = [32]byte{} // makes counter collisions deterministic
	try := func(ip, user, password string, outcome error) error {
		_, err := f.Attempt(ip, Credentials{User: user, Password: password}).Try(CostGuess, func() error { return outcome })
		return err
	}
	start, checked := time.Now(), 0
	for i := range 1000 {
		if err := try(ip, "bob", fmt.Sprint(i), ErrDenied); err == ErrDenied {
			checked++
		}
	}
	if limit := clearTextBurst + 1 + int(time.Since(start)/clearTextInterval); checked < clearTextBurst || checked > limit {
		t.Errorf("%d guesses were checked, want %d to %d", checked, clearTextBurst, limit)
	}
	regular, _ := f.clearText.limiters(f.digest(ip, "bob"))
	regular.a.Store(int64(time.Hour))
	regular.b.Store(int64(time.Hour))
	for i := range 10_000 {
		_ = try(ip, fmt.Sprint("x", i), "wrong", ErrDenied)
	}
	for _, step := range []struct {
		ip, user string
		want     error
	}{
		{ip, "bob", ErrBusy},
		{ip, "ann", nil},
		{"192.0.2.2", "bob", nil},
		{ip, "bob", nil},
	} {
		if err := try(step.ip, step.user, "right", nil); !errors.Is(err, step.want) {
			t.Errorf("%s from %s: got %v, want %v", step.user, step.ip, err, step.want)
		}
	}
}

func TestSuccessLeavesNothing(t *testing.T) {
	f := NewLimiter()
	if _, err := f.Attempt("192.0.2.1", Credentials{}).Try(CostHash, func() error { return nil }); err != nil || len(f.addresses) > 0 {
		t.Errorf("%v, %d addresses are remembered", err, len(f.addresses))
	}
}

func TestNetwork(t *testing.T) {
	for _, tt := range []struct {
		a, b string
		same bool
	}{
		{"2001:db8::1", "2001:db8::ffff:1", true},
		{"2001:db8:0:1::1", "2001:db8::1", false},
		{"fe80::1%eth0", "fe80::2%eth1", true},
		{"192.0.2.1", "192.0.2.2", false},
		{"192.0.2.1", "::ffff:192.0.2.1", true},
		{"", "what", true},
	} {
		if (network(tt.a) == network(tt.b)) != tt.same {
			t.Errorf("%s and %s: same %t", tt.a, tt.b, !tt.same)
		}
	}
}

func TestLimiterIsBounded(t *testing.T) {
	f := NewLimiter()
	now := time.Now()
	for range guessBurst {
		guess(f, "192.0.2.1", now)
		f.RecordFailure("192.0.2.1", now)
	}
	for i := range 4 * maxAddresses {
		f.RecordFailure(fmt.Sprintf("10.%d.%d.%d", i>>16, i>>8&255, i&255), now)
	}
	if len(f.addresses) > maxAddresses {
		t.Errorf("%d addresses", len(f.addresses))
	}
	if guess(f, "192.0.2.1", now) {
		t.Error("the address with the most failures was evicted")
	}
}
