package membership

import (
	"bytes"
	"compress/lzw"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"
)

// The memberlist message types that the inspector decodes. The type is the first byte of a message.
const (
	typeSuspect    = 3
	typeAlive      = 4
	typeDead       = 5
	typeCompound   = 7 // several messages
	typeCompressed = 9
	typeChecksum   = 12
)

// inspector decodes memberlist's packets to learn which members it suspects, because memberlist has no
// function, callback or event for that. memberlist gossips each state change that it accepts a moment later,
// and never forwards an outdated one. So its outgoing packets record its decisions, each with an incarnation
// number, whether they came from a probe, from gossip or from a full sync.
//
// That record has gaps: memberlist's queue can lose one of two messages of equal length that are queued right
// after it was empty. Two more sources fill the gaps. memberlist logs its own failed probes (see logAdapter).
// And an incoming alive message with a later incarnation ends a suspicion, as it does in memberlist.
//
// With a gossip key, inspection costs one decryption per packet, and there are only a few packets per second.
type inspector struct {
	view    *view
	keyring *memberlist.Keyring // nil if gossip is unencrypted
	handle  codec.MsgpackHandle
	// undecoded counts outgoing packets that could not be decoded. That happens only if memberlist's format
	// has changed. Suspicions can then go unnoticed.
	undecoded atomic.Uint64
	// buffers holds decryption buffers, which keeps a flood of invalid packets cheap.
	buffers sync.Pool // *[maxPacketSize]byte

	mu      sync.Mutex             // guards ciphers
	ciphers map[string]cipher.AEAD // by key
}

// statusMessage holds the fields of memberlist's alive, suspect and dead messages.
type statusMessage struct {
	Incarnation uint32
	Node        string
	From        string // the reporting member; a dead message from Node itself is a leave message
}

// sent inspects an outgoing packet.
func (in *inspector) sent(packet []byte, now time.Time) {
	if !in.decodePacket(packet, func(t byte, r statusMessage) {
		switch t {
		case typeSuspect:
			in.view.suspected(now, r.Node, r.Incarnation)
		case typeAlive:
			in.view.aliveSent(now, r.Node, r.Incarnation)
		case typeDead:
			in.dead(now, r)
		}
	}) {
		in.undecoded.Add(1)
	}
}

// received inspects an incoming packet. It returns an error if the packet cannot come from a member: it is
// encrypted with an unknown key, or it is compressed although gossip is unencrypted. Compression would let an
// attacker waste this node's CPU cheaply.
func (in *inspector) received(packet []byte, now time.Time) error {
	buf := in.buffer()
	defer in.buffers.Put(buf)
	body, err := in.unwrap(buf, packet)
	if err != nil {
		return errKeyMismatch
	}
	compressed := false
	in.decodeMessage(body, func(t byte, r statusMessage) {
		switch t {
		case typeCompressed:
			compressed = true
		case typeAlive:
			in.view.aliveReceived(now, r.Node, r.Incarnation)
		case typeDead:
			in.dead(now, r)
		}
	}, 0)
	if compressed && in.keyring == nil {
		return errCompressed
	}
	return nil
}

var errCompressed = errors.New("they are compressed, which requires a gossip key")

// dead records a dead message that is a leave message. serf reports such a member as failed unless serf's own
// leave message arrived first.
func (in *inspector) dead(now time.Time, r statusMessage) {
	if r.From == r.Node {
		in.view.leaveGossiped(now, r.Node, r.Incarnation)
	}
}

// decodePacket calls found for each status message in a packet, and reports whether the packet is valid.
func (in *inspector) decodePacket(packet []byte, found func(t byte, r statusMessage)) bool {
	buf := in.buffer()
	defer in.buffers.Put(buf)
	body, err := in.unwrap(buf, packet)
	return err == nil && in.decodeMessage(body, found, 0)
}

func (in *inspector) buffer() *[maxPacketSize]byte {
	if buf, ok := in.buffers.Get().(*[maxPacketSize]byte); ok {
		return buf
	}
	return new([maxPacketSize]byte)
}

// unwrap removes a packet's label and decrypts the rest if there are keys. The result may point into buf.
func (in *inspector) unwrap(buf *[maxPacketSize]byte, packet []byte) ([]byte, error) {
	body, label, err := memberlist.RemoveLabelHeaderFromPacket(packet)
	if err == nil && in.keyring != nil {
		body, err = in.decrypt(buf, body, []byte(label))
	}
	return body, err
}

// decodeMessage decodes a message at the given nesting depth, and reports whether it is valid. It calls found
// for each status message and each compressed message.
func (in *inspector) decodeMessage(b []byte, found func(t byte, r statusMessage), depth int) bool {
	if len(b) == 0 || depth > 4 {
		return false
	}
	body := b[1:]
	switch b[0] {
	case typeChecksum:
		return len(body) > 4 && in.decodeMessage(body[4:], found, depth+1)
	case typeCompressed:
		found(typeCompressed, statusMessage{})
		if in.keyring == nil {
			return false
		}
		var c struct{ Buf []byte }
		if codec.NewDecoderBytes(body, &in.handle).Decode(&c) != nil {
			return false
		}
		plain, err := io.ReadAll(io.LimitReader(lzw.NewReader(bytes.NewReader(c.Buf), lzw.LSB, 8), 1<<16))
		return err == nil && in.decodeMessage(plain, found, depth+1)
	case typeCompound:
		return in.decodeCompound(body, found, depth)
	case typeSuspect, typeAlive, typeDead:
		var r statusMessage
		if codec.NewDecoderBytes(body, &in.handle).Decode(&r) != nil {
			return false
		}
		found(b[0], r)
	}
	return true
}

// decodeCompound decodes a compound message: a count, the lengths, and then the messages.
func (in *inspector) decodeCompound(b []byte, found func(t byte, r statusMessage), depth int) bool {
	if len(b) == 0 || len(b) < 1+2*int(b[0]) {
		return false
	}
	lengths, rest := b[1:1+2*int(b[0])], b[1+2*int(b[0]):]
	for ; len(lengths) > 0; lengths = lengths[2:] {
		n := int(binary.BigEndian.Uint16(lengths))
		if n > len(rest) || !in.decodeMessage(rest[:n], found, depth+1) {
			return false
		}
		rest = rest[n:]
	}
	return true
}

// decrypt tries each key on b, which consists of a version byte, a nonce and the AES-GCM ciphertext.
func (in *inspector) decrypt(buf *[maxPacketSize]byte, b, label []byte) ([]byte, error) {
	for _, key := range in.keyring.GetKeys() { // the primary key comes first
		gcm, err := in.cipherFor(key)
		if err != nil {
			return nil, err
		}
		n := gcm.NonceSize()
		if len(b) < 1+n {
			break
		}
		if plain, err := gcm.Open(buf[:0], b[1:1+n], b[1+n:], label); err == nil {
			return plain, nil
		}
	}
	return nil, io.ErrUnexpectedEOF
}

// cipherFor returns the cached cipher for key, creating it if needed.
func (in *inspector) cipherFor(key []byte) (cipher.AEAD, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if gcm, ok := in.ciphers[string(key)]; ok {
		return gcm, nil
	}
	gcm, err := newGCM(key)
	if err != nil {
		return nil, err
	}
	if in.ciphers == nil || len(in.ciphers) >= 2*maxKeys {
		in.ciphers = make(map[string]cipher.AEAD)
	}
	in.ciphers[string(key)] = gcm
	return gcm, nil
}
