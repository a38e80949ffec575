package secrets

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"shoal/command/console"
	"shoal/node/config"
)

// InviteVariable is the environment variable that can replace --invite.
const InviteVariable = "SHOAL_INVITE"

// Invitation holds everything that a server needs to join a cluster. Its text form, the token, is one word: a
// version prefix, then the JSON fields and a checksum in base64.
type Invitation struct {
	Addrs    []string `json:"addrs"` // cluster addresses as host:port
	User     string   `json:"user"`
	Password string   `json:"password"`
	Keys     [][]byte `json:"keys,omitempty"` // gossip keys, unless they are derived from the password
	Cluster  string   `json:"cluster,omitempty"`
	NoGossip bool     `json:"no_gossip,omitempty"` // the cluster uses only routes for discovery
}

const (
	// TokenPrefix starts every token and holds its format version.
	TokenPrefix = "shoal1-"
	// maxTokenSize is far more than a cluster with several keys needs.
	maxTokenSize = 16 << 10
	checksumSize = 4
)

// Token returns the text form of the invitation.
func (i *Invitation) Token() string {
	fields, _ := json.Marshal(i) // cannot fail for these field types
	return encodeToken(fields)
}

func encodeToken(fields []byte) string {
	return TokenPrefix + base64.RawURLEncoding.EncodeToString(append(fields, checksum(fields)...))
}

// checksum detects typing errors and truncation. It does not protect against tampering.
func checksum(fields []byte) []byte {
	sum := sha256.Sum256(fields)
	return sum[:checksumSize]
}

// ParseInvitation parses a token. Its errors never contain the token.
func ParseInvitation(token string) (*Invitation, error) {
	encoded, ok := strings.CutPrefix(token, TokenPrefix)
	switch {
	case !ok && config.IsInvitation(token):
		return nil, errors.New("it was made by a newer version of shoal, install that here as well")
	case !ok:
		return nil, errors.New("it is not an invitation, which begins with " + TokenPrefix + "; shoal invite makes one")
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
	i := &Invitation{}
	if json.Unmarshal(fields, i) != nil || !i.valid() {
		return nil, errors.New("the invitation is invalid, create a new one with shoal invite")
	}
	return i, nil
}

// valid reports whether the invitation is complete and well-formed.
func (i *Invitation) valid() bool {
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

// FindToken extracts the token from the output of `shoal invite`. Without a token, it returns the trimmed
// text.
func FindToken(text string) string {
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

// ReadToken reads an invitation token from r, which may contain the whole output of `shoal invite`.
func ReadToken(r io.Reader) (string, error) {
	text, err := io.ReadAll(io.LimitReader(r, 2*maxTokenSize))
	if err != nil {
		return "", fmt.Errorf("cannot read the invitation: %w", console.Cause(err))
	}
	token := FindToken(string(text))
	if token == "" {
		return "", errors.New("the input is empty, shoal invite creates an invitation")
	}
	return token, nil
}
