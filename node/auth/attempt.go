package auth

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"runtime"
	"time"
)

// Cost classifies a credential check by the rate limit that applies to it.
type Cost int

const (
	// CostFree means no limit. The result is cached, or the secret has no user, like a token. Tokens are long,
	// and all clients at an address may share one, so they are always checked.
	CostFree Cost = iota
	// CostGuess means that a password is compared in clear text. Failures are limited per user and address.
	CostGuess
	// CostHash means that a password is hashed. Failures are limited per address.
	CostHash
)

// Attempt is one login attempt from an address.
//
// After too many failures, logins are rejected without a check of their credentials. This must not lock out
// other clients behind the same proxy or in the same office. So clear-text failures are counted per user and
// address; see [guessTable]. Hashes cost CPU time, so they are counted per address.
//
// Two kinds of attempts are unlikely to be guesses and may be exempted from the hash limit: attempts of a
// user without failures from that address, and retries of credentials that were not checked. An attacker
// gains more by trying new credentials. Half of the exemptions are reserved for retries.
type Attempt struct {
	failures *Limiter
	ip       string
	// user and credentials are HMACs of the user name and of the full credentials, each with the address.
	// They are zero if the client gives neither a name nor a token. Such a client gets no exemption.
	user, credentials digest
	retry             bool // the same credentials were rejected unchecked before

	// The fields below are set when a password is hashed.

	first  bool // the user has no failures and no other running attempt from this address
	exempt bool
}

// Attempt prepares a login attempt from the address ip.
func (f *Limiter) Attempt(ip string, c Credentials) *Attempt {
	a := &Attempt{failures: f, ip: ip}
	if c.User != "" || c.Token != "" {
		a.user = f.digest(ip, c.User)
		a.credentials = f.digest(ip, c.User, c.Password, c.Token)
		a.retry = f.unchecked.has(a.credentials)
	}
	return a
}

// digest returns the key under which texts from the address ip are recorded.
func (f *Limiter) digest(ip string, texts ...string) digest {
	mac := hmac.New(sha256.New, f.key[:])
	at := network(ip).As16()
	mac.Write(at[:])
	for _, text := range texts {
		mac.Write(binary.BigEndian.AppendUint64(nil, uint64(len(text))))
		mac.Write([]byte(text))
	}
	return digest(mac.Sum(nil))
}

// IsSuspect reports whether the attempt is likely a guess; see [Limiter.IsSuspect].
func (a *Attempt) IsSuspect() bool { return !a.exempt && a.failures.IsSuspect(a.ip, time.Now()) }

// Try calls login and returns its error. After too many failures it skips login and returns an error that
// wraps [ErrBusy]. The caller should wait for delay before it responds.
func (a *Attempt) Try(cost Cost, login func() error) (delay time.Duration, err error) {
	if cost == CostGuess {
		defer a.failures.clearText.lock(a.user)()
	}
	limiter := a.limiter()
	switch {
	case cost == CostFree, cost == CostGuess && !limiter.isFull():
		err = login()
	case cost == CostHash && a.begin(time.Now()):
		err = login()
		a.end(err, time.Now())
	default:
		err = errRateLimited
	}
	if err == nil {
		return 0, nil
	}
	if cost != CostFree {
		// Count the failure even if the hash was skipped, because the password was already compared in clear
		// text.
		limiter.add()
	}
	if a.isNamed() && errors.Is(err, ErrBusy) {
		a.failures.unchecked.add(a.credentials)
	}
	return a.failures.RecordFailure(a.ip, time.Now()), err
}

// limiter returns the limiter that counts a failure of this attempt. A retry uses a reserve limiter if the
// regular one is full.
func (a *Attempt) limiter() guessLimiter {
	regular, reserve := a.failures.clearText.limiters(a.user)
	if a.retry && regular.isFull() {
		return reserve
	}
	return regular
}

func (a *Attempt) isNamed() bool { return a.user != digest{} }

// begin reserves a hash and reports whether the limits allow it. The reservation counts at once, because
// hashing is slow. Otherwise all attempts that arrive during the first hash would pass.
func (a *Attempt) begin(now time.Time) bool {
	f := a.failures
	first := a.isNamed() && !f.refused.has(a.user)
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, tried := f.firstAttempts[a.user]; first && !tried {
		a.first = true
	}
	b := f.bucket(network(a.ip), now)
	left := guessBurst - b.guesses
	allowed := left >= float64(1+b.pending)
	if a.first {
		// After a restart, many users connect from one address at once. They may fill two thirds of the hash
		// queue.
		allowed = left >= 1 && b.pending < max(guessBurst, (1+maxQueued)*runtime.GOMAXPROCS(0))
	}
	if !allowed || b.refusals >= refusalBurst {
		a.exempt = f.takeExemption(a.first, a.retry, now)
	}
	switch {
	case a.exempt:
	case !allowed:
		return false
	default:
		b.pending++
	}
	if a.first {
		f.firstAttempts[a.user] = struct{}{}
	}
	return true
}

// takeExemption reserves an exemption for a first attempt or a retry, and reports whether one was available.
// At most two run at a time, so they barely delay the hashes of other addresses. The caller holds mu.
func (f *Limiter) takeExemption(first, retry bool, now time.Time) bool {
	limit, slots := 0.0, 0
	switch {
	case retry:
		limit, slots = guessBurst, 2
	case first:
		limit, slots = guessBurst/2, 1
	}
	f.exempt.leak(now)
	if f.exempt.guesses+1 > limit || f.exempt.pending >= slots {
		return false
	}
	f.exempt.pending++
	return true
}

// end releases the reservation that begin made and records the result of the hash.
func (a *Attempt) end(err error, now time.Time) {
	f := a.failures
	wrong := err != nil && !errors.Is(err, ErrBusy)
	if wrong && a.isNamed() {
		f.refused.add(a.user)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if a.first {
		delete(f.firstAttempts, a.user)
	}
	at, b := network(a.ip), &f.exempt
	if !a.exempt {
		b = f.bucket(at, now)
	}
	if wrong {
		b.guesses++
	}
	b.pending = max(0, b.pending-1) // the address may have been evicted meanwhile
	if !a.exempt && b.guesses+b.refusals == 0 && b.pending == 0 {
		delete(f.addresses, at)
	}
}
