package membership

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
)

// Version is the version of the gossip protocol, including the stream handshake. Members with different
// versions do not gossip with each other.
const Version = 2

// A stream begins with a handshake in which the dialer proves that it has a gossip key. No other input is
// parsed before that, so an unauthenticated peer costs only a few bytes:
//
//	acceptor: whether gossip is encrypted (0 or 1), and a random nonce of 16 bytes
//	dialer:   the number of its keys, and for each key HMAC-SHA256(key, keyCheckText + nonce)
//	acceptor: whether one of the proofs is valid (0 or 1)
const keyCheckText = "shoal gossip stream"

const (
	nonceSize = 16
	// hasKeys is sent instead of proofs to an acceptor without keys. Proofs would let an attacker guess the
	// password that the keys are derived from.
	hasKeys = 0xff
)

// keyAdvice is the advice to the operator at the end of key mismatch errors.
const keyAdvice = "; compare --cluster, --cluster_pass_file and --gossip_key on both servers, or make a new invitation"

var (
	errNoHandshake  = errors.New("the peer did not complete the handshake")
	errKeyMismatch  = errors.New("the other server has another cluster password or gossip key" + keyAdvice)
	errPeerHasNoKey = errors.New("the other server has neither the cluster password nor a gossip key, and this one has" + keyAdvice)
	errNoLocalKey   = errors.New("the other server has a cluster password or a gossip key, and this one has none" + keyAdvice)
)

// keyProof returns the HMAC that proves possession of key.
func keyProof(key, nonce []byte) []byte {
	m := hmac.New(sha256.New, key)
	io.WriteString(m, keyCheckText)
	m.Write(nonce)
	return m.Sum(nil)
}

// dialHandshake runs the dialer's side of the handshake.
func (s *stream) dialHandshake(keys [][]byte) error {
	var hello [1 + nonceSize]byte
	if _, err := io.ReadFull(s.Conn, hello[:]); errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("the other server did not respond in time: %w", err)
	} else if err != nil {
		return fmt.Errorf("the other server does not accept gossip from this one; does it have the cluster password? (%w)", err)
	}
	encrypted := hello[0] != 0
	answer := []byte{byte(len(keys))}
	switch {
	case !encrypted && len(keys) > 0:
		answer[0] = hasKeys
	case encrypted:
		for _, key := range keys {
			answer = append(answer, keyProof(key, hello[1:])...)
		}
	}
	if _, err := s.Conn.Write(answer); err != nil {
		return err
	}
	var valid [1]byte
	_, err := io.ReadFull(s.Conn, valid[:])
	switch {
	case encrypted && len(keys) == 0:
		return errNoLocalKey
	case !encrypted && len(keys) > 0:
		return errPeerHasNoKey
	case err != nil:
		return err
	case valid[0] != 1:
		return errKeyMismatch
	}
	return nil
}

// acceptHandshake runs the acceptor's side of the handshake.
func (s *stream) acceptHandshake(keys [][]byte) error {
	var hello [1 + nonceSize]byte
	if len(keys) > 0 {
		hello[0] = 1
	}
	rand.Read(hello[1:])
	if _, err := s.Conn.Write(hello[:]); err != nil {
		return errNoHandshake
	}
	var count [1]byte
	if _, err := io.ReadFull(s.Conn, count[:]); err != nil {
		return errNoHandshake
	}
	err := s.verifyProofs(keys, int(count[0]), hello[1:])
	if err != nil {
		_, _ = s.Conn.Write([]byte{0})
		return err
	}
	if _, err := s.Conn.Write([]byte{1}); err != nil {
		return errNoHandshake
	}
	return nil
}

// verifyProofs reads count proofs and returns an error unless one matches a key, or neither side has keys.
func (s *stream) verifyProofs(keys [][]byte, count int, nonce []byte) error {
	switch {
	case len(keys) == 0 && count == 0:
		return nil
	case len(keys) == 0:
		return errNoLocalKey
	case count == 0:
		return errPeerHasNoKey
	case count > maxKeys:
		return errors.New("the handshake is invalid")
	}
	proofs := make([]byte, count*sha256.Size)
	if _, err := io.ReadFull(s.Conn, proofs); err != nil {
		return errNoHandshake
	}
	valid := false
	for _, key := range keys {
		want := keyProof(key, nonce)
		for p := proofs; len(p) > 0; p = p[sha256.Size:] {
			valid = hmac.Equal(p[:sha256.Size], want) || valid
		}
	}
	if !valid {
		return errKeyMismatch
	}
	return nil
}
