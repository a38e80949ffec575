package auth

import (
	"crypto/rand"
	"net/netip"
	"sync"
	"time"

	"shoal/throttle"
)

// Rate limits per address. They protect two resources.
//
// CPU: the server hashes two wrong passwords per second for an address, which takes a fifth of a core at the
// usual bcrypt cost. A person or a misconfigured program stays below that, and an attacker gets 170,000
// guesses a day. [Users] caches results, so thousands of clients with the same wrong password count as one
// guess. A correct password that was checked before does not count.
//
// Connections: refused clients reconnect at once and could keep the server busy accepting. After twenty
// refusals within a second or two, further refusals are delayed to slow the address toward ten per second. An
// address that continues is suspect. Its hashes run slowly and one at a time, so they do not delay messages.
//
// [Attempt] explains how a client with a correct password still logs in from such an address.
const (
	guessBurst   = 10
	guessRate    = 2 // per second
	refusalBurst = 20
	refusalRate  = 10 // per second
	// maxDelay limits the delay of a refusal. Clients time out after two seconds.
	maxDelay = time.Second
)

// maxAddresses limits the number of tracked addresses. Beyond it, addresses with few failures are evicted.
// Only the limit on concurrent hashes restrains an attacker with that many addresses.
const maxAddresses = 16384

// Limiter counts and limits failed logins per remote address; see [throttle.Network]. It is safe for concurrent use.
type Limiter struct {
	key [32]byte
	// refused holds the user names that failed recently. unchecked holds the credentials that were rejected
	// without a check. The digests in both include the address.
	refused, unchecked digestCache
	clearText          guessTable

	// mu guards the fields below.
	mu            sync.Mutex
	addresses     map[netip.Addr]*bucket
	exempt        bucket              // shared by all exempt attempts
	firstAttempts map[digest]struct{} // users whose first attempt is running
}

// bucket is a leaky bucket that counts the recent failures of an address.
type bucket struct {
	guesses, refusals float64
	updated           time.Time
	pending           int // running hashes, each of which may add a guess
}

// NewLimiter returns a limiter with no recorded failures.
func NewLimiter() *Limiter {
	f := &Limiter{clearText: newGuessTable(), addresses: make(map[netip.Addr]*bucket), firstAttempts: make(map[digest]struct{})}
	// Clients retry after two or three seconds. Meanwhile an attacker may send 10,000 credentials per second.
	f.unchecked.generation = 1 << 15
	rand.Read(f.key[:])
	return f
}

// RecordFailure records a refused login and returns how long to delay the response.
func (f *Limiter) RecordFailure(ip string, now time.Time) (delay time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	b := f.bucket(network(ip), now)
	b.refusals = min(b.refusals+1, refusalBurst+refusalRate*maxDelay.Seconds())
	return seconds((b.refusals - refusalBurst) / refusalRate)
}

// IsSuspect reports whether an address is likely guessing: it has so many refusals that its responses are
// delayed.
func (f *Limiter) IsSuspect(ip string, now time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	b := f.addresses[network(ip)]
	if b == nil {
		return false
	}
	b.leak(now)
	return b.refusals >= refusalBurst
}

// bucket returns the up-to-date bucket of an address and creates it if needed. The caller holds mu.
func (f *Limiter) bucket(addr netip.Addr, now time.Time) *bucket {
	b := f.addresses[addr]
	if b == nil {
		if len(f.addresses) >= maxAddresses {
			f.evict(now)
		}
		b = &bucket{updated: now}
		f.addresses[addr] = b
	}
	b.leak(now)
	return b
}

// leak lowers the counts according to the time since the last call.
func (b *bucket) leak(now time.Time) {
	passed := max(0, now.Sub(b.updated).Seconds())
	b.guesses = max(0, b.guesses-passed*guessRate)
	b.refusals = max(0, b.refusals-passed*refusalRate)
	b.updated = now
}

// evict samples a few addresses and removes the one with the emptiest bucket. Map iteration starts at a
// random position, so sampling takes constant time.
func (f *Limiter) evict(now time.Time) {
	var victim netip.Addr
	lowest, sampled := 0.0, 0
	for addr, b := range f.addresses {
		b.leak(now)
		if count := b.guesses + b.refusals + float64(b.pending); sampled == 0 || count < lowest {
			victim, lowest = addr, count
		}
		if sampled++; sampled == 8 {
			break
		}
	}
	delete(f.addresses, victim)
}

// network parses ip and applies [throttle.Network]. All invalid addresses share one result.
func network(ip string) netip.Addr {
	addr, _ := netip.ParseAddr(ip)
	return throttle.Network(addr)
}

func seconds(s float64) time.Duration {
	return time.Duration(max(0, s) * float64(time.Second))
}
