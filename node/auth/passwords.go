package auth

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"strings"
	"sync/atomic"

	"golang.org/x/crypto/bcrypt"
)

// maxQueued limits the waiting passwords per running hash. At the usual bcrypt cost the last one waits about
// two seconds, which is the login timeout.
const maxQueued = 6

// verifier checks passwords. A bcrypt hash takes a tenth of a second by design, so the verifier limits
// concurrent hashes and caches their results. When thousands of clients reconnect after a network outage,
// each costs only one HMAC.
//
// An unknown user takes as long as a wrong password, because the password is compared with a decoy.
type verifier struct {
	decoy string // a hash of the highest cost in use, empty if there is none
	// hasher is atomic because [Users.Inherit] replaces it.
	hasher atomic.Pointer[hasher]
}

// hasher computes hashes and caches the results. It is independent of the configuration.
type hasher struct {
	key   [32]byte
	right digestCache
	wrong digestCache
	// inFlight tracks the running and queued hashes.
	inFlight flightGroup
	// These channels are semaphores. running counts the running hashes, and queued counts both running and
	// waiting ones. Suspect attempts never wait. They share the single slot of suspected, so they cannot
	// block other clients.
	running, queued, suspected chan struct{}
}

// newVerifier returns a verifier for the secrets, some of which may be hashes.
func newVerifier(secrets []string) *verifier {
	slots := HashSlots()
	h := &hasher{
		running: make(chan struct{}, slots),
		queued:  make(chan struct{}, slots*(1+maxQueued)),

		suspected: make(chan struct{}, 1),
	}
	rand.Read(h.key[:])
	v := new(verifier)
	v.hasher.Store(h)
	maxCost := 0
	for _, s := range secrets {
		if cost, err := bcrypt.Cost([]byte(s)); err == nil && cost > maxCost && IsHash(s) {
			// Any hash works as the decoy, because a match with it is ignored.
			maxCost, v.decoy = cost, s
		}
	}
	return v
}

// verify compares the presented password with the secret of the named user. secret is nil for an unknown
// user.
func (v *verifier) verify(name string, secret *string, presented string, suspect func() bool) error {
	h := v.hasher.Load()
	if secret != nil && !IsHash(*secret) && equal(*secret, presented) {
		h.right.add(h.cacheKey("", name, presented))
		return nil
	}
	against := v.decoy
	if secret != nil && IsHash(*secret) {
		against = *secret
	}
	if against == "" {
		if secret == nil {
			equal(presented, presented)
		}
		h.wrong.add(h.cacheKey("", name, presented))
		return ErrDenied
	}
	match, err := h.compare(against, name, presented, suspect)
	if err != nil {
		return err
	}
	// A match with the decoy only means that the password belongs to another user.
	if !match || secret == nil || against != *secret {
		return ErrDenied
	}
	return nil
}

// compare reports whether presented matches hash. It uses a cached result if there is one.
func (h *hasher) compare(hash, name, presented string, suspect func() bool) (bool, error) {
	id := h.cacheKey(hash, name, presented)
	if match, known := h.cached(id); known {
		return match, nil
	}
	end := h.inFlight.begin(id)
	if end == nil {
		match, known := h.cached(id)
		if !known {
			return false, errQueueFull // the attempt that this one waited for was rejected
		}
		return match, nil
	}
	defer end()
	// Another goroutine may have just finished the same hash.
	if match, known := h.cached(id); known {
		return match, nil
	}
	batch, release, err := h.acquire(suspect)
	if err != nil {
		return false, err
	}
	defer release()
	match := isHashOf(hash, presented, batch)
	if match {
		h.right.add(id)
	} else {
		h.wrong.add(id)
	}
	return match, nil
}

// acquire waits for a hash slot and returns the number of rounds per batch. The caller must call release
// afterwards.
func (h *hasher) acquire(suspect func() bool) (batch int, release func(), err error) {
	if !suspect() {
		select {
		case h.queued <- struct{}{}:
		default:
			return 0, nil, errQueueFull
		}
		h.running <- struct{}{}
		release = func() { <-h.running; <-h.queued }
		if !suspect() { // the address may have become suspect during the wait
			return hashBatch, release, nil
		}
		release()
	}
	select {
	case h.suspected <- struct{}{}:
		return suspectBatch, func() { <-h.suspected }, nil
	default:
		return 0, nil, errQueueFull
	}
}

// cost returns the cost of calling verify with these arguments.
func (v *verifier) cost(name string, secret *string, presented string) Cost {
	against, cost := v.decoy, CostHash
	switch {
	case secret != nil && IsHash(*secret):
		against = *secret
	case against == "" && name == "":
		return CostFree
	case against == "", secret != nil && equal(*secret, presented):
		against, cost = "", CostGuess
	}
	h := v.hasher.Load()
	id := h.cacheKey(against, name, presented)
	if h.inFlight.has(id) {
		return CostFree
	}
	if _, known := h.cached(id); known {
		return CostFree
	}
	return cost
}

// cacheKey returns the key for a cached result. hash is empty for a clear-text comparison. The digest reveals
// no password without the HMAC key, which never leaves the process. It includes the name. Otherwise two
// unknown names with one password would share a result, and the fast second response would reveal which users
// exist.
func (h *hasher) cacheKey(hash, name, presented string) digest {
	mac := hmac.New(sha256.New, h.key[:])
	mac.Write([]byte(hash)) // empty or of fixed length
	mac.Write(binary.BigEndian.AppendUint64(nil, uint64(len(name))))
	mac.Write([]byte(name))
	mac.Write([]byte(presented))
	return digest(mac.Sum(nil))
}

func (h *hasher) cached(id digest) (match, known bool) {
	if h.right.has(id) {
		return true, true
	}
	return false, h.wrong.has(id)
}

// equal compares in constant time. The digests have one length, so not even the length leaks.
func equal(a, b string) bool {
	x, y := sha256.Sum256([]byte(a)), sha256.Sum256([]byte(b))
	return subtle.ConstantTimeCompare(x[:], y[:]) == 1
}

// IsHash reports whether a configured secret is a bcrypt hash. It treats all variants alike: 2a is the
// original, 2b is current, 2y comes from PHP and Apache's htpasswd, and 2x marks hashes from an old PHP bug
// with non-ASCII characters. An unrecognized variant would let a client log in with the hash itself.
func IsHash(secret string) bool {
	return len(secret) > 3 && secret[:2] == "$2" && strings.IndexByte("abxy", secret[2]) >= 0 && secret[3] == '$'
}
