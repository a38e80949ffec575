package mesh

import (
	"bytes"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"sync"
)

// Shoal nodes prove with HMACs that they know the cluster password: in the handshake (see challenge.go), and
// in requests that change something.
//
// The handshake authenticates the connection. The dialer also checks a proof in each such request. It covers
// the request and both server IDs, and the ascending request number prevents replays.
//
// A cluster without a password trusts anyone who can reach its port.

// keyIterations is the PBKDF2 cost. It slows down guessing the password from an HMAC. A key takes about 20
// ms, once.
const keyIterations = 100_000

// keyCache holds the keys that are derived from passwords.
type keyCache struct {
	mu   sync.Mutex // guards keys; held during a derivation, so that it runs only once
	keys map[[2]string][]byte
}

// key returns the key for a user and a password in clear.
func (s *keyCache) key(user, password string) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	key := s.keys[[2]string{user, password}]
	if key == nil {
		var err error
		key, err = pbkdf2.Key(sha256.New, password, []byte("shoal cluster password of "+user), keyIterations, sha256.Size)
		if err != nil {
			// Only the hash and the lengths can be wrong, and they are constants.
			panic(fmt.Sprintf("mesh: derive a key: %v", err))
		}
		if s.keys == nil {
			s.keys = make(map[[2]string][]byte)
		}
		s.keys[[2]string{user, password}] = key
	}
	return key
}

// ownKey returns the key for the cluster password, or nil if there is none in clear.
func (m *Mesh) ownKey() []byte {
	if o := &m.options().Cluster; o.Password != "" && !o.isHashed() {
		return m.keyCache.key(o.User, o.Password)
	}
	return nil
}

// gossipKeys returns the configured gossip keys, or a key derived from the password, or nil. A server that
// has the password only in its route URLs derives the same key.
func (m *Mesh) gossipKeys(o *ClusterOptions) [][]byte {
	if len(o.GossipKeys) > 0 {
		return o.GossipKeys
	}
	user, password := o.User, o.Password
	if password == "" || o.isHashed() {
		user, password = "", ""
		for _, u := range o.Routes {
			if p, ok := u.User.Password(); ok && p != "" {
				user, password = u.User.Username(), p
				break
			}
		}
	}
	if password == "" {
		return nil
	}
	key, err := hkdf.Key(sha256.New, m.keyCache.key(user, password), nil, "shoal gossip key", sha256.Size)
	if err != nil {
		panic(fmt.Sprintf("mesh: derive a key: %v", err)) // as in keyCache.key
	}
	return [][]byte{key}
}

// GossipKeyOfPassword reports whether the gossip key is derived from the cluster password, and so changes
// only with it.
func (m *Mesh) GossipKeyOfPassword() bool {
	o, c := &m.options().Cluster, m.members.cluster.Load()
	if c == nil || len(o.GossipKeys) > 0 {
		return false
	}
	return slices.EqualFunc(c.Keyring().Keys(), m.gossipKeys(o), bytes.Equal) && len(c.Keyring().Keys()) > 0
}

// mac returns the HMAC of parts. The first part names the purpose.
func mac(key []byte, parts ...string) []byte {
	h := hmac.New(sha256.New, key)
	for _, p := range parts {
		fmt.Fprintf(h, "%d:%s,", len(p), p)
	}
	return h.Sum(nil)
}

// equalMAC reports in constant time whether text is want in hex.
func equalMAC(text string, want []byte) bool {
	got, err := hex.DecodeString(text)
	return err == nil && hmac.Equal(got, want)
}

// prove returns the proof for a request to the given server, or "" without a password.
func (m *Mesh) prove(id, name string, q *request) string {
	key := m.ownKey()
	if key == nil {
		return ""
	}
	return hex.EncodeToString(requestMAC(key, m.id, id, name, q))
}

func requestMAC(key []byte, from, to, name string, q *request) []byte {
	return mac(key, "ask", from, to, name, strconv.FormatUint(q.Number, 10), string(q.Body))
}

// verifyRequest reports whether a request is authentic and not a replay. It records the request's number.
func (r *route) verifyRequest(name string, q *request) bool {
	if r.mesh.options().Cluster.Password == "" || r.attempt == nil {
		return true // there is no password, or CONNECT has proved it
	}
	key := r.mesh.ownKey()
	if key == nil || !equalMAC(q.Proof, requestMAC(key, r.peer().ID, r.mesh.id, name, q)) {
		return false
	}
	return r.mesh.requests.advance(r.peer().ID, q.Number)
}
