package auth

import (
	"crypto/subtle"
	"encoding/base64"
	"time"

	"golang.org/x/crypto/bcrypt"
	"golang.org/x/crypto/blowfish" //lint:ignore SA1019 bcrypt is made of it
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
