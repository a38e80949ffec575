package auth

import (
	"errors"
	"runtime"
	"sync"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"
)

func TestDigestCacheIsBounded(t *testing.T) {
	var c digestCache
	kept := digest{31: 1}
	c.add(kept)
	for i := range 10 * generation {
		c.add(digest{byte(i), byte(i >> 8), byte(i >> 16)})
		if i%1000 == 0 && !c.has(kept) {
			t.Fatalf("an entry in use was evicted after %d additions", i)
		}
	}
	if n := len(c.young) + len(c.old); n > 2*generation+1 {
		t.Errorf("the cache has size %d", n)
	}
	if c.has(digest{}) {
		t.Error("the oldest entry was not evicted")
	}
}

// TestUnknownUsersCostTheSame checks that unknown users cost a hash too, and that no credentials are hashed
// twice.
func TestUnknownUsersCostTheSame(t *testing.T) {
	u := mustUsers(t, Config{Users: []User{{Name: "plain", Password: "p"}, {Name: "hashed", Password: hash(t, "s")}}})
	for _, c := range []Credentials{
		{User: "plain", Password: "x"}, {User: "hashed", Password: "x"}, {User: "eve", Password: "x"}, {User: "mallory", Password: "x"}, {User: "hashed", Password: "s"},
	} {
		if u.Cost(c) == CostFree {
			t.Errorf("%s: costs nothing", c.User)
		}
		if _, err := u.Authenticate(c); (err == nil) != (c.Password == "s") {
			t.Errorf("%s: %v", c.User, err)
		}
		if u.Cost(c) != CostFree {
			t.Errorf("%s: the result is not cached", c.User)
		}
	}
	if u.Cost(Credentials{User: "plain", Password: "p"}) == CostHash {
		t.Error("a password in clear needs a hash")
	}
	if mustUsers(t, Config{Users: []User{{Name: "plain"}}}).Cost(Credentials{User: "eve"}) == CostHash {
		t.Error("a hash is needed although none is configured")
	}
}

// TestHashesAreQueued checks that attempts are rejected unchecked when the queue is full.
func TestHashesAreQueued(t *testing.T) {
	u := mustUsers(t, Config{User: "bob", Password: hash(t, "p")})
	p := u.passwords.hasher.Load()
	for range cap(p.queued) {
		p.queued <- struct{}{}
	}
	if _, err := u.Authenticate(Credentials{User: "bob", Password: "p"}); !errors.Is(err, ErrBusy) || errors.Is(err, ErrDenied) {
		t.Errorf("got %v", err)
	}
	for range cap(p.queued) {
		<-p.queued
	}
	// Concurrent attempts with the same credentials share one hash.
	var group sync.WaitGroup
	for range cap(p.queued) {
		group.Go(func() {
			if _, err := u.Authenticate(Credentials{User: "bob", Password: "p"}); err != nil {
				t.Error(err)
			}
		})
	}
	group.Wait()
	if len(p.right.young) != 1 || len(p.queued) != 0 || len(p.running) != 0 {
		t.Errorf("%d outcomes, %d queued, %d running", len(p.right.young), len(p.queued), len(p.running))
	}
	if want := max(1, runtime.GOMAXPROCS(0)*3/2); cap(p.running) != want {
		t.Errorf("%d at once, want %d", cap(p.running), want)
	}
}

// TestOneHashForMany checks that concurrent logins with one password, as after a restart, cost their address
// one hash.
func TestOneHashForMany(t *testing.T) {
	u := mustUsers(t, Config{User: "bob", Password: hash(t, "p")})
	h := u.passwords.hasher.Load()
	c := Credentials{User: "bob", Password: "p"}
	for range cap(h.running) {
		h.running <- struct{}{} // blocks the first attempt
	}
	f := NewLimiter()
	var group sync.WaitGroup
	try := func() {
		group.Go(func() {
			_, err := f.Attempt("192.0.2.1", c).Try(u.Cost(c), func() error {
				_, err := u.Authenticate(c)
				return err
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
	try()
	for deadline := time.Now().Add(10 * time.Second); u.Cost(c) != CostFree; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("others would cost a hash as well")
		}
	}
	for range 10 * guessBurst {
		try()
	}
	for range cap(h.running) {
		<-h.running
	}
	group.Wait()
	if len(h.right.young) != 1 || len(h.inFlight.done) != 0 {
		t.Errorf("%d outcomes, %d under way", len(h.right.young), len(h.inFlight.done))
	}
}

// TestSuspectsTakeNoRegularSlot checks that suspect attempts run one at a time, outside the regular queue.
// This includes an attempt that becomes suspect while it waits.
func TestSuspectsTakeNoRegularSlot(t *testing.T) {
	u := mustUsers(t, Config{User: "bob", Password: hash(t, "p")})
	p := u.passwords.hasher.Load()
	always := func() bool { return true }
	asked := 0
	meanwhile := func() bool { asked++; return asked > 1 }
	p.suspected <- struct{}{} // occupies the slot for suspects
	for _, suspect := range []func() bool{always, meanwhile} {
		if _, err := u.Authenticate(Credentials{User: "bob", Password: "x", Suspect: suspect}); !errors.Is(err, ErrBusy) {
			t.Errorf("got %v", err)
		}
		if len(p.queued)+len(p.running) != 0 {
			t.Error("a suspect attempt holds a regular slot")
		}
	}
	if _, err := u.Authenticate(Credentials{User: "bob", Password: "x", Suspect: func() bool { return false }}); err != ErrDenied {
		t.Errorf("regular attempt: %v", err)
	}
	<-p.suspected
	if _, err := u.Authenticate(Credentials{User: "bob", Password: "p", Suspect: always}); err != nil || len(p.suspected) != 0 {
		t.Errorf("with the right password: %v", err)
	}
}

func BenchmarkAuthenticateCached(b *testing.B) {
	h, err := bcrypt.GenerateFromPassword([]byte("p"), bcrypt.MinCost)
	if err != nil {
		b.Fatal(err)
	}
	u := mustUsers(b, Config{User: "bob", Password: string(h)})
	for b.Loop() {
		if _, err := u.Authenticate(Credentials{User: "bob", Password: "p"}); err != nil {
			b.Fatal(err)
		}
	}
}

// TestInherit checks that a new configuration inherits cached password checks, but not removed users.
func TestInherit(t *testing.T) {
	hashed := hash(t, "p")
	one := func(name string) Config { return Config{Users: []User{{Name: name, Password: hashed}}} }
	bob := Credentials{User: "bob", Password: "p"}
	old := mustUsers(t, one("bob"))
	if _, err := old.Authenticate(bob); err != nil || old.Cost(bob) != CostFree {
		t.Fatalf("it costs a hash again, %v", err)
	}
	again := mustUsers(t, one("bob"))
	if again.Cost(bob) == CostFree {
		t.Fatal("a new cache is not empty")
	}
	again.Inherit(old)
	if _, err := again.Authenticate(bob); err != nil || again.Cost(bob) != CostFree {
		t.Errorf("it costs a hash again, %v", err)
	}
	beside := NewOverlay(mustUsers(t, one("eve")), again)
	next := NewOverlay(mustUsers(t, one("eve")), mustUsers(t, one("bob")))
	next.Inherit(beside)
	if next.Cost(bob) != CostFree {
		t.Error("the overlay did not inherit the cache")
	}
	gone := mustUsers(t, one("eve"))
	gone.Inherit(old)
	if _, err := gone.Authenticate(bob); err == nil {
		t.Error("a removed user was admitted")
	}
}
