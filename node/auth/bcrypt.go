package auth

import (
	"crypto/subtle"
	"encoding/base64"
	"runtime"
	"time"

	"golang.org/x/crypto/bcrypt"
	//lint:ignore SA1019 bcrypt is defined in terms of Blowfish.
	"golang.org/x/crypto/blowfish"
)

// A hash is computed in batches of about half a millisecond, with a pause after each. Without pauses it would
// occupy a CPU for tens of milliseconds and delay other goroutines and their messages. With them it takes
// three times as long and uses a third of a CPU. For a suspect address it takes twenty times as long and uses
// a twentieth.
const (
	hashBatch    = 10 // rounds per batch
	suspectBatch = 1
	hashPause    = time.Millisecond
)

// A bcrypt hash consists of "$2a$", a two-digit cost, "$", the salt and a 23-byte checksum. The last two are
// in base64 with a special alphabet.
const (
	hashLength = 60
	saltOffset = 7
	sumOffset  = 29
	sumBytes   = 23
)

var hashEncoding = base64.NewEncoding("./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789").WithPadding(base64.NoPadding)

// isHashOf reports whether hash is a bcrypt hash of password. It agrees with [bcrypt.CompareHashAndPassword],
// but pauses after every batch rounds.
func isHashOf(hash, password string, batch int) bool {
	cost, err := bcrypt.Cost([]byte(hash))
	if err != nil || len(hash) != hashLength {
		return false
	}
	salt, err := hashEncoding.DecodeString(hash[saltOffset:sumOffset])
	if err != nil {
		return false
	}
	key := append([]byte(password), 0)
	c, err := blowfish.NewSaltedCipher(key, salt)
	if err != nil {
		return false
	}
	for i := range 1 << cost {
		if i%batch == batch-1 {
			time.Sleep(hashPause)
		}
		blowfish.ExpandKey(key, c)
		blowfish.ExpandKey(salt, c)
	}
	text := []byte("OrpheanBeholderScryDoubt")
	for at := 0; at < len(text); at += blowfish.BlockSize {
		for range 64 {
			c.Encrypt(text[at:], text[at:])
		}
	}
	sum := hashEncoding.EncodeToString(text[:sumBytes])
	return subtle.ConstantTimeCompare([]byte(sum), []byte(hash[sumOffset:])) == 1
}

// HashSlots returns how many hashes the process computes at once. Each takes a third of a CPU, so half of the CPUs
// always remain for messages.
func HashSlots() int { return max(1, runtime.GOMAXPROCS(0)*3/2) }

// HashTime returns about how long it takes to hash the identity's password, or 0 if its login needs no hash.
func (id *Identity) HashTime() time.Duration {
	if !id.Proven() || id.configured == nil || !IsHash(id.configured.Password) {
		return 0
	}
	cost, _ := bcrypt.Cost([]byte(id.configured.Password)) // validated with the configuration
	return (hashPause * 3 / 2 / hashBatch) << cost
}
