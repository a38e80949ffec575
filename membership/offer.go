package membership

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"
)

const (
	// offerMark is the first byte of a stream that carries a key offer.
	offerMark = 'K'
	// offerTimeout is the timeout for dialing, and for an offer and its reply.
	offerTimeout = 3 * time.Second
	// offerRetryInterval is the minimum interval between attempts to send missed keys to one member.
	offerRetryInterval = 5 * time.Second
	// maxOfferSize limits the size of one encrypted frame.
	maxOfferSize = 4096
	// maxConcurrentOffers limits the number of offers in progress.
	maxConcurrentOffers = 8
)

// offerLabel is the additional authenticated data of offers. It prevents confusing an offer with a gossip
// packet.
var offerLabel = []byte("shoal keys 1")

// An offer sends a ring to a member, or asks for its keys, on a dedicated stream. The request has one copy
// per key of the sender, because the receiver may have any one of those keys. The reply is encrypted with the
// key that matched. Each frame is a two-byte length and the ciphertext. An empty frame ends the request.
//
// Replaying an offer has no effect: it names the receiver's ID, which is new at every start, and the receiver
// adopts only a newer ring.
type offer struct {
	To   string
	Ring *ring `json:",omitempty"` // nil only asks for the receiver's keys
}

// offerReply describes the receiver's ring after the offer.
type offerReply struct {
	From       string
	Generation int64
	Keys       []string // fingerprints
	Primary    int      // index in Keys

	changed bool // the receiver had an older ring
	err     error
}

// offerAll sends an offer to members and returns their replies by ID.
func (c *Cluster) offerAll(ctx context.Context, members []Member, o offer) map[string]offerReply {
	var mu sync.Mutex
	replies := make(map[string]offerReply, len(members))
	var wg sync.WaitGroup
	slots := make(chan struct{}, maxConcurrentOffers)
	for _, m := range members {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			to := o
			to.To = m.ID
			reply, err := c.sendOffer(ctx, m.Gossip, to)
			reply.err = err
			reply.changed = to.Ring != nil && m.ring < to.Ring.Generation
			mu.Lock()
			replies[m.ID] = reply
			mu.Unlock()
		})
	}
	wg.Wait()
	return replies
}

// sendOffer sends an offer to the member at addr and returns the reply.
func (c *Cluster) sendOffer(ctx context.Context, addr string, o offer) (offerReply, error) {
	var reply offerReply
	if err := ctx.Err(); err != nil {
		return reply, err
	}
	nc, err := c.transport.DialTimeout(addr, offerTimeout)
	if err != nil {
		return reply, err
	}
	defer nc.Close()
	stop := context.AfterFunc(ctx, func() { nc.Close() })
	defer stop()
	_ = nc.SetDeadline(time.Now().Add(offerTimeout))
	text, err := json.Marshal(o)
	if err != nil {
		return reply, err
	}
	keys := c.keyring.Keys()
	message := []byte{offerMark}
	for _, key := range keys {
		message = appendFrame(message, encrypt(key, text))
	}
	if _, err := nc.Write(appendFrame(message, nil)); err != nil {
		return reply, err
	}
	ciphertext, err := readFrame(nc)
	if err != nil {
		return reply, errors.New("no reply; it may have none of our gossip keys")
	}
	for _, key := range keys {
		if text, err := decrypt(key, ciphertext); err == nil {
			if err := json.Unmarshal(text, &reply); err != nil {
				return reply, err
			}
			if reply.From != o.To {
				return reply, fmt.Errorf("another server answers there: %s", sanitize(reply.From))
			}
			return reply, nil
		}
	}
	return reply, errors.New("the reply is encrypted with an unknown key")
}

// serveOffer reads an offer from a stream, applies it and replies.
func (c *Cluster) serveOffer(nc io.ReadWriter, at string) {
	text, key, err := c.readOffer(nc)
	if err != nil {
		c.transport.refused.Add(1)
		if ok, suppressed := c.limit.AllowCounting(time.Now(), "offer"); ok {
			c.o.Logger.Warn("Refused gossip keys", "from", at, "error", err, repeated(suppressed))
		}
		return
	}
	var o offer
	if json.Unmarshal(text, &o) != nil || o.To != c.o.ID {
		return // meant for the previous server at this address
	}
	if o.Ring != nil {
		changed, err := c.keyring.adopt(*o.Ring)
		if err != nil {
			c.o.Logger.Warn("Cannot install gossip keys", "from", at, "error", err)
			return
		}
		if changed {
			r := c.keyring.current()
			c.o.Logger.Info("The gossip keys have changed", "keys", len(r.Keys), "in_use", Fingerprint(r.primary()))
			c.keyring.publish()
		}
	}
	r := c.keyring.current()
	reply, err := json.Marshal(offerReply{From: c.o.ID, Generation: r.Generation, Keys: fingerprints(&r), Primary: r.Primary})
	if err != nil {
		return
	}
	_, _ = nc.Write(appendFrame(nil, encrypt(key, reply)))
}

// readOffer reads a request and returns its plaintext and the key that decrypted it.
func (c *Cluster) readOffer(r io.Reader) (text, key []byte, err error) {
	keys := c.keyring.Keys()
	for range maxKeys + 1 {
		ciphertext, err := readFrame(r)
		if err != nil {
			return nil, nil, err
		}
		if len(ciphertext) == 0 {
			break
		}
		for _, k := range keys {
			if text != nil {
				break
			}
			if plain, err := decrypt(k, ciphertext); err == nil {
				text, key = plain, k
			}
		}
	}
	if text == nil {
		return nil, nil, errors.New("they are encrypted with keys that this server does not have")
	}
	return text, key, nil
}

func appendFrame(b, text []byte) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(text))), text...)
}

func readFrame(r io.Reader) ([]byte, error) {
	var head [2]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint16(head[:])
	if n > maxOfferSize {
		return nil, fmt.Errorf("a frame of %d bytes is too large", n)
	}
	b := make([]byte, n)
	_, err := io.ReadFull(r, b)
	return b, err
}

// encrypt returns a random nonce followed by the AES-GCM ciphertext of text.
func encrypt(key, text []byte) []byte {
	gcm, err := newGCM(key)
	if err != nil {
		return nil // unreachable: keys are validated when they are added
	}
	nonce := make([]byte, gcm.NonceSize())
	rand.Read(nonce)
	return gcm.Seal(nonce, nonce, text, offerLabel)
}

func decrypt(key, ciphertext []byte) ([]byte, error) {
	gcm, err := newGCM(key)
	if err != nil {
		return nil, err
	}
	n := gcm.NonceSize()
	if len(ciphertext) < n {
		return nil, io.ErrUnexpectedEOF
	}
	text, err := gcm.Open(nil, ciphertext[:n], ciphertext[n:], offerLabel)
	return bytes.Clone(text), err
}

func newGCM(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}
