package script

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"regexp"
	"strings"

	"github.com/nats-io/nkeys"
)

// noteNonce saves the nonce of an INFO for later signatures.
func (c *conn) noteNonce(op string) {
	var info struct{ Nonce string }
	if json.Unmarshal([]byte(strings.TrimPrefix(op, "INFO ")), &info) == nil && info.Nonce != "" {
		c.mutex.Lock()
		c.nonce = info.Nonce
		c.mutex.Unlock()
	}
}

var keyPattern = regexp.MustCompile(`@(nkey|sig|stdsig)\((\w+)\)`)

// keyOf derives a fixed nkey from a user name.
func keyOf(name string) nkeys.KeyPair {
	seed := sha256.Sum256([]byte(name))
	pair, err := nkeys.FromRawSeed(nkeys.PrefixByteUser, seed[:])
	if err != nil {
		panic(err) // cannot happen: the seed has the right length
	}
	return pair
}

// fillKeys expands @nkey(name), @sig(name) and @stdsig(name). @sig uses URL base64 and @stdsig uses standard
// base64.
func fillKeys(data []byte, nonce string) []byte {
	return keyPattern.ReplaceAllFunc(data, func(found []byte) []byte {
		match := keyPattern.FindSubmatch(found)
		pair := keyOf(string(match[2]))
		if string(match[1]) == "nkey" {
			public, err := pair.PublicKey()
			if err != nil {
				panic(err) // cannot happen: the pair has a public key
			}
			return []byte(public)
		}
		signature, err := pair.Sign([]byte(nonce))
		if err != nil {
			panic(err) // cannot happen: the pair has a private key
		}
		if string(match[1]) == "stdsig" {
			return []byte(base64.StdEncoding.EncodeToString(signature))
		}
		return []byte(base64.RawURLEncoding.EncodeToString(signature))
	})
}
