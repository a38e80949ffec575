package command

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net"
	"strings"

	"shoal/node/config"
)

// invitation holds everything that a server needs to join a cluster. Its text form, the token, is one word: a
// version prefix, then the JSON fields and a checksum in base64.
type invitation struct {
	Addrs    []string `json:"addrs"` // cluster addresses as host:port
	User     string   `json:"user"`
	Password string   `json:"password"`
	Keys     [][]byte `json:"keys,omitempty"` // gossip keys, unless they are derived from the password
	Cluster  string   `json:"cluster,omitempty"`
	NoGossip bool     `json:"no_gossip,omitempty"` // the cluster uses only routes for discovery
}

const (
	tokenPrefix = "shoal1-"
	// maxTokenSize is far more than a cluster with several keys needs.
	maxTokenSize = 16 << 10
	checksumSize = 4
)

// token returns the text form of the invitation.
func (i *invitation) token() string {
	fields, _ := json.Marshal(i) // cannot fail for these field types
	return encodeToken(fields)
}

func encodeToken(fields []byte) string {
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(append(fields, checksum(fields)...))
}

// checksum detects typing errors and truncation. It does not protect against tampering.
func checksum(fields []byte) []byte {
	sum := sha256.Sum256(fields)
	return sum[:checksumSize]
}

// parseInvitation parses a token. Its errors never contain the token.
func parseInvitation(token string) (*invitation, error) {
	encoded, ok := strings.CutPrefix(token, tokenPrefix)
	switch {
	case !ok && config.IsInvitation(token):
		return nil, errors.New("it was made by a newer version of shoal, install that here as well")
	case !ok:
		return nil, errors.New("it is not an invitation, which begins with " + tokenPrefix + "; shoal invite makes one")
	}
	damaged := errors.New("a part of the invitation is missing or mistyped, copy it again")
	if len(encoded) > maxTokenSize {
		return nil, damaged
	}
	data, err := base64.RawURLEncoding.Strict().DecodeString(encoded)
	if err != nil || len(data) < checksumSize {
		return nil, damaged
	}
	fields, sum := data[:len(data)-checksumSize], data[len(data)-checksumSize:]
	if !bytes.Equal(checksum(fields), sum) {
		return nil, damaged
	}
	i := &invitation{}
	if json.Unmarshal(fields, i) != nil || !i.valid() {
		return nil, errors.New("the invitation makes no sense, have a server of the cluster make another")
	}
	return i, nil
}

// valid reports whether the invitation is complete and well-formed.
func (i *invitation) valid() bool {
	for _, addr := range i.Addrs {
		if _, _, err := net.SplitHostPort(addr); err != nil || config.CheckJoin(addr) != nil {
			return false
		}
	}
	for _, key := range i.Keys {
		if n := len(key); n != 16 && n != 24 && n != 32 {
			return false
		}
	}
	return len(i.Addrs) > 0 && i.User != "" && i.Password != ""
}

// findToken extracts the token from the output of `shoal invite`. Without a token, it returns the trimmed
// text.
func findToken(text string) string {
	text = strings.TrimSpace(text)
	for word := range strings.FieldsSeq(text) {
		if _, value, ok := strings.Cut(word, "="); ok {
			word = value
		}
		if config.IsInvitation(word) {
			return word
		}
	}
	return text
}
