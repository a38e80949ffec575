package membership

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

// maxKeys limits the size of a ring, because each key can cost one decryption attempt per packet.
const maxKeys = 8

// ErrPlaintext is returned by keyring operations when gossip is unencrypted.
var ErrPlaintext = errors.New("gossip is not encrypted: no server was started with a gossip key")

// ring is one version of the key set. Its generation is its creation time, and the higher generation wins. So
// members can receive rings repeatedly, in any order and from any sender, and can catch up after an outage.
type ring struct {
	Generation int64 // Unix time in milliseconds; 0 for the initial keys
	Keys       [][]byte
	Primary    int // index in Keys of the key that encrypts
}

func (r *ring) primary() []byte { return r.Keys[r.Primary] }

// find returns the index of the only key whose fingerprint has the given prefix, or -1 and an error.
func (r *ring) find(fingerprint string) (int, error) {
	found := -1
	for i, key := range r.Keys {
		if fingerprint != "" && strings.HasPrefix(Fingerprint(key), strings.ToLower(fingerprint)) {
			if found >= 0 {
				return -1, fmt.Errorf("several keys begin with %q", fingerprint)
			}
			found = i
		}
	}
	if found < 0 {
		return -1, fmt.Errorf("no key has the fingerprint %q", fingerprint)
	}
	return found, nil
}

// Fingerprint identifies a key without revealing it.
func Fingerprint(key []byte) string {
	sum := sha256.Sum256(append([]byte("shoal gossip key "), key...))
	return hex.EncodeToString(sum[:8])
}

// KeyInfo describes one gossip key.
type KeyInfo struct {
	Fingerprint string
	Holders     []string // IDs of members that have it
	Primary     []string // IDs of members that encrypt with it
}

// KeyList describes the keys of all members.
type KeyList struct {
	Keys        []KeyInfo        // ordered by fingerprint
	Unreachable map[string]error // errors of the members that did not respond, by ID
}

// Keyring rotates the gossip keys of the whole cluster: Install a new key, Use it, and Remove the old key.
// Each step is sent to every member over a stream and confirmed, so the outcome is known for each member. An
// unreachable member is updated when it returns.
type Keyring struct {
	c    *Cluster
	keys *memberlist.Keyring // nil if gossip is unencrypted
	gen  atomic.Int64        // generation of the ring

	opMu sync.Mutex // serializes cluster-wide operations

	saveMu sync.Mutex // serializes calls to Options.SaveKeys

	mu   sync.Mutex // guards ring; only methods of keys are called while it is held
	ring ring
}

func newKeyring(keys [][]byte) (*Keyring, error) {
	k := &Keyring{}
	if len(keys) == 0 {
		return k, nil
	}
	for _, key := range keys {
		if !slices.ContainsFunc(k.ring.Keys, func(o []byte) bool { return bytes.Equal(o, key) }) {
			k.ring.Keys = append(k.ring.Keys, bytes.Clone(key))
		}
	}
	if len(k.ring.Keys) > maxKeys {
		return nil, fmt.Errorf("there are %d gossip keys, the limit is %d", len(k.ring.Keys), maxKeys)
	}
	var err error
	k.keys, err = memberlist.NewKeyring(k.ring.Keys, k.ring.primary())
	return k, err
}

// current returns a copy of the ring.
func (k *Keyring) current() ring {
	k.mu.Lock()
	defer k.mu.Unlock()
	r := k.ring
	r.Keys = slices.Clone(r.Keys)
	return r
}

// adopt replaces the ring with r if r is newer, and reports whether it did.
func (k *Keyring) adopt(r ring) (changed bool, err error) {
	if len(r.Keys) == 0 || len(r.Keys) > maxKeys || r.Primary < 0 || r.Primary >= len(r.Keys) {
		return false, errors.New("the keyring is invalid")
	}
	for _, key := range r.Keys {
		if err := memberlist.ValidateKey(key); err != nil {
			return false, err
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if r.Generation <= k.ring.Generation {
		return false, nil
	}
	return true, k.set(r)
}

// Replace sets the keys of this node only. The first key is the primary key. It is meant for keys that each
// member derives locally, for example from the cluster password.
func (k *Keyring) Replace(keys [][]byte) error {
	if k.keys == nil {
		return ErrPlaintext
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.set(ring{Generation: k.ring.Generation, Keys: slices.Clone(keys)})
}

// set replaces the ring with r. The caller holds mu.
func (k *Keyring) set(r ring) error {
	// Add the new keys, switch the primary key, then remove the old keys, so that decryption never has a gap.
	for _, key := range r.Keys {
		if err := k.keys.AddKey(key); err != nil {
			return err
		}
	}
	if err := k.keys.UseKey(r.primary()); err != nil {
		return err
	}
	for _, key := range k.keys.GetKeys() {
		if !slices.ContainsFunc(r.Keys, func(o []byte) bool { return bytes.Equal(o, key) }) {
			if err := k.keys.RemoveKey(key); err != nil {
				return err
			}
		}
	}
	k.ring = r
	k.gen.Store(r.Generation)
	return nil
}

// next returns a copy of the ring with change applied and a new generation.
func (k *Keyring) next(change func(*ring) error) (ring, error) {
	r := k.current()
	if err := change(&r); err != nil {
		return r, err
	}
	r.Generation = max(time.Now().UnixMilli(), r.Generation+1)
	return r, nil
}

// Keys returns the keys of this node, the primary key first.
func (k *Keyring) Keys() [][]byte {
	r := k.current()
	if len(r.Keys) == 0 {
		return nil
	}
	list := [][]byte{r.primary()}
	for i, key := range r.Keys {
		if i != r.Primary {
			list = append(list, key)
		}
	}
	return list
}

// List asks all members which keys they have.
func (k *Keyring) List(ctx context.Context) (*KeyList, error) {
	if k.keys == nil {
		return nil, ErrPlaintext
	}
	list := &KeyList{Unreachable: make(map[string]error)}
	byPrint := make(map[string]*KeyInfo)
	note := func(id string, prints []string, primary int) {
		for i, fp := range prints {
			info := byPrint[fp]
			if info == nil {
				info = &KeyInfo{Fingerprint: fp}
				byPrint[fp] = info
			}
			info.Holders = append(info.Holders, id)
			if i == primary {
				info.Primary = append(info.Primary, id)
			}
		}
	}
	r := k.current()
	note(k.c.o.ID, fingerprints(&r), r.Primary)
	replies := k.c.offerAll(ctx, k.others(false), offer{})
	for id, a := range replies {
		if a.err != nil {
			list.Unreachable[id] = a.err
			continue
		}
		note(id, a.Keys, a.Primary)
	}
	for _, info := range byPrint {
		slices.Sort(info.Holders)
		slices.Sort(info.Primary)
		list.Keys = append(list.Keys, *info)
	}
	slices.SortFunc(list.Keys, func(a, b KeyInfo) int { return strings.Compare(a.Fingerprint, b.Fingerprint) })
	return list, nil
}

func fingerprints(r *ring) []string {
	list := make([]string, len(r.Keys))
	for i, key := range r.Keys {
		list[i] = Fingerprint(key)
	}
	return list
}

// Install adds a key for decryption on all members. An error lists the members that were not reached. The key
// stays installed, and they receive it when they return.
func (k *Keyring) Install(ctx context.Context, key []byte) error {
	if err := memberlist.ValidateKey(key); err != nil {
		return fmt.Errorf("the key is %d bytes long; it must be 16, 24 or 32", len(key))
	}
	return k.change(ctx, func(r *ring) error {
		switch {
		case slices.ContainsFunc(r.Keys, func(o []byte) bool { return bytes.Equal(o, key) }):
			return nil // send the ring again, for members that missed it
		case len(r.Keys) >= maxKeys:
			return fmt.Errorf("there are %d keys already, remove one", len(r.Keys))
		}
		r.Keys = append(r.Keys, bytes.Clone(key))
		return nil
	})
}

// Use selects the primary key on all members by its fingerprint or a prefix of it. It fails unless every live
// member confirms that it has the key.
func (k *Keyring) Use(ctx context.Context, fingerprint string) error {
	return k.changeConfirmed(ctx, false, func(r *ring) error {
		i, err := r.find(fingerprint)
		r.Primary = i
		return err
	})
}

// Remove deletes a key on all members by its fingerprint or a prefix of it. It fails unless every live or
// failed member confirms the current primary key, because a member without that key could not rejoin. Use
// [Cluster.Forget] for a member that will not return.
func (k *Keyring) Remove(ctx context.Context, fingerprint string) error {
	return k.changeConfirmed(ctx, true, func(r *ring) error {
		i, err := r.find(fingerprint)
		if err != nil {
			return err
		}
		if i == r.Primary {
			return errors.New("that key is in use, use another one first")
		}
		r.Keys = slices.Delete(r.Keys, i, i+1)
		if r.Primary > i {
			r.Primary--
		}
		return nil
	})
}

// RotateTo rotates the cluster to exactly these keys, with the first as the primary key. It calls Install, Use
// and Remove, so no member is locked out. It does nothing if this node already has exactly these keys.
func (k *Keyring) RotateTo(ctx context.Context, keys [][]byte) error {
	if len(keys) == 0 || slices.EqualFunc(keys, k.Keys(), bytes.Equal) {
		return nil
	}
	for _, key := range keys {
		if !slices.ContainsFunc(k.Keys(), func(o []byte) bool { return bytes.Equal(o, key) }) {
			if err := k.Install(ctx, key); err != nil {
				return err
			}
		}
	}
	if !bytes.Equal(k.Keys()[0], keys[0]) {
		if err := k.Use(ctx, Fingerprint(keys[0])); err != nil {
			return err
		}
	}
	for _, old := range k.Keys() {
		if !slices.ContainsFunc(keys, func(o []byte) bool { return bytes.Equal(o, old) }) {
			if err := k.Remove(ctx, Fingerprint(old)); err != nil {
				return err
			}
		}
	}
	return nil
}

// changeConfirmed changes the ring after all members have confirmed the current ring.
func (k *Keyring) changeConfirmed(ctx context.Context, failedToo bool, change func(*ring) error) error {
	if k.keys == nil {
		return ErrPlaintext
	}
	k.opMu.Lock()
	defer k.opMu.Unlock()
	if _, err := k.next(change); err != nil {
		return err
	}
	if k.gen.Load() == 0 {
		// The members' initial keys may differ. Give the ring a generation, so that they can confirm it.
		same, err := k.next(func(*ring) error { return nil })
		if err == nil {
			_, err = k.adopt(same)
		}
		if err != nil {
			return err
		}
		k.publish()
	}
	if err := k.confirm(ctx, k.current(), k.others(failedToo)); err != nil {
		return fmt.Errorf("refused, because not every member has confirmed the current keys: %w", err)
	}
	return k.apply(ctx, change)
}

// change changes the ring on all members.
func (k *Keyring) change(ctx context.Context, change func(*ring) error) error {
	if k.keys == nil {
		return ErrPlaintext
	}
	k.opMu.Lock()
	defer k.opMu.Unlock()
	return k.apply(ctx, change)
}

// apply changes the ring on all members. The caller holds opMu.
func (k *Keyring) apply(ctx context.Context, change func(*ring) error) error {
	if err := k.c.checkRunning(); err != nil {
		return err
	}
	r, err := k.next(change)
	if err != nil {
		return err
	}
	if _, err := k.adopt(r); err != nil {
		return err
	}
	k.publish()
	if err := k.confirm(ctx, r, k.others(false)); err != nil {
		return fmt.Errorf("done, but not everywhere yet: %w", err)
	}
	return nil
}

// publish saves the keys for the next start and gossips the ring's generation.
func (k *Keyring) publish() {
	if k.c.o.SaveKeys != nil {
		k.saveMu.Lock()
		err := k.c.o.SaveKeys(k.Keys())
		k.saveMu.Unlock()
		if err != nil {
			k.c.o.Logger.Error("Cannot save the gossip keys; configure them before the next start", "error", err)
		}
	}
	_ = k.c.setTags(map[string]string{tagRing: strconv.FormatInt(k.gen.Load(), 36)})
}

// others returns the other live members, and the failed members too if failedToo is set.
func (k *Keyring) others(failedToo bool) []Member {
	var list []Member
	for _, m := range k.c.Members() {
		if !m.Self && (m.IsLive() || failedToo && m.Liveness == Failed) {
			list = append(list, m)
		}
	}
	return list
}

// confirm sends r to members. The error lists each member that did not confirm r or a newer ring.
func (k *Keyring) confirm(ctx context.Context, r ring, members []Member) error {
	var errs []error
	replies := k.c.offerAll(ctx, members, offer{Ring: &r})
	for _, m := range members {
		a := replies[m.ID]
		switch {
		case a.err != nil:
			errs = append(errs, fmt.Errorf("%s: %w", m.describe(), a.err))
		case a.Generation < r.Generation:
			errs = append(errs, fmt.Errorf("%s has kept other keys", m.describe()))
		}
	}
	return errors.Join(errs...)
}

// catchUp sends the ring to members that have an older one. Only the up-to-date member with the lowest ID
// does so.
func (k *Keyring) catchUp(ctx context.Context, tried map[string]time.Time, now time.Time) {
	gen := k.gen.Load()
	if gen == 0 {
		return
	}
	var behind []Member
	for _, m := range k.c.view.members() {
		switch g := m.ring; {
		case m.Self, m.Liveness == Left:
		case g > gen, g == gen && m.IsLive() && m.ID < k.c.o.ID:
			return
		case g < gen && now.Sub(tried[m.ID]) >= offerRetryInterval:
			tried[m.ID] = now
			behind = append(behind, m)
		}
	}
	if len(behind) == 0 {
		return
	}
	if len(tried) > maxMembers {
		clear(tried)
	}
	r := k.current()
	for id, a := range k.c.offerAll(ctx, behind, offer{Ring: &r}) {
		if a.err == nil && a.changed {
			k.c.o.Logger.Info("Sent a member the gossip keys that it had missed", "id", id)
		}
	}
}
