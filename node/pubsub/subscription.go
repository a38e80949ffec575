package pubsub

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"shoal/node/auth"
	"shoal/node/pubsub/pings"
	"shoal/subjects"
)

// subscription is a client's SUB, a peer's interest, or a shadow.
type subscription struct {
	session *Session
	account atomic.Pointer[account] // changes when the client moves
	subject string
	queue   string
	sid     string
	// delivered counts the messages since SUB. Publishers update it once per batch, or per message if there
	// is a limit.
	delivered atomic.Int64
	// limit is the number of messages after which the subscription ends; 0 is no limit.
	limit atomic.Int64
	// weight is the number of queue members that a peer's subscription stands for.
	weight atomic.Int32
	// leaf is set if the peer has the interest from a leaf node.
	leaf bool
	// private, noImports and noUnpack come from [LocalSubscription].
	private, noImports, noUnpack bool
	// extras is nil for most subscriptions. Its value is immutable, and is replaced as a whole.
	extras atomic.Pointer[extras]
}

// extras holds the rarely used fields of a subscription. They share one pointer, because a second one would
// move every subscription to a larger size class.
type extras struct {
	filter *auth.Filter // matching subjects that the permissions deny
	fence  pings.Fence
	// oldAccount still contains the subscription while its client moves.
	oldAccount *account
	// shadows are the subscription's copies in exporting accounts.
	shadows  []*subscription
	imported // zero unless the subscription is a shadow
}

// imported links a shadow to the subscription that gets its messages.
type imported struct {
	origin  *subscription
	parent  *subscription       // the shadow in the importing account, or nil if origin is there
	toLocal *subjects.Transform // gives the subject in the importing account
	trace   bool                // traces may continue into the importing account
}

// setFilter restricts the subscription to the subjects that rules allow. nil allows all. The caller holds the
// reload lock, unless the subscription is in no account yet.
func (s *subscription) setFilter(rules *auth.Rules) {
	x := s.copyExtras()
	x.filter = nil
	if rules != nil {
		x.filter = rules.Filter(s.subject, s.queue)
	}
	s.setExtras(x)
}

// copyExtras returns a copy of the extras, to be changed and passed to setExtras.
func (s *subscription) copyExtras() extras {
	if x := s.extras.Load(); x != nil {
		return *x
	}
	return extras{}
}

// setExtras replaces the extras of a subscription that is not a shadow.
func (s *subscription) setExtras(x extras) {
	if x.filter == nil && x.fence == nil && x.oldAccount == nil && len(x.shadows) == 0 {
		s.extras.Store(nil)
		return
	}
	kept := x // keeps x from escaping, so the common case does not allocate
	s.extras.Store(&kept)
}

// claim reserves one delivery of a limited subscription. It reports whether there was one left and
// whether it was the last.
func (s *subscription) claim() (ok, last bool) {
	for {
		n, limit := s.delivered.Load(), s.limit.Load()
		if n >= limit {
			return false, false
		}
		if s.delivered.CompareAndSwap(n, n+1) {
			return true, n+1 == limit
		}
	}
}

// isExhausted reports whether the subscription has reached its limit.
func (s *subscription) isExhausted() bool {
	limit := s.limit.Load()
	return limit > 0 && s.delivered.Load() >= limit
}

// subscriptions is the table of one session's subscriptions.
type subscriptions struct {
	mu      sync.Mutex // guards the rest
	bySID   map[string]*subscription
	changed map[string]*subscription // see takeChanges; nil without a tracker
}

func (t *subscriptions) len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.bySID)
}

// has reports whether a subscription has that ID.
func (t *subscriptions) has(sid []byte) bool { return t.get(sid) != nil }

// get returns the subscription with that ID, or nil.
func (t *subscriptions) get(sid []byte) *subscription {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.bySID[string(sid)]
}

func (t *subscriptions) add(s *subscription) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.bySID == nil {
		t.bySID = make(map[string]*subscription)
	}
	t.bySID[s.sid] = s
	t.noteChange(s.sid, s)
}

// remove deletes s and reports whether it was present, so that only one of several callers ends it.
func (t *subscriptions) remove(s *subscription) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.bySID[s.sid] != s {
		return false
	}
	delete(t.bySID, s.sid)
	t.noteChange(s.sid, nil)
	return true
}

// removeAll empties the table and returns its contents.
func (t *subscriptions) removeAll() map[string]*subscription {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := t.bySID
	t.bySID = nil
	for sid := range all {
		t.noteChange(sid, nil)
	}
	return all
}

// all returns the subscriptions, in no particular order.
func (t *subscriptions) all() []*subscription {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Values(t.bySID))
}

func (t *subscriptions) noteChange(sid string, s *subscription) {
	if t.changed != nil {
		t.changed[sid] = s
	}
}

// takeChanges returns the SIDs that were added or removed since the last call, each with its subscription or nil. The
// first call returns all.
func (t *subscriptions) takeChanges() map[string]*subscription {
	t.mu.Lock()
	defer t.mu.Unlock()
	changed := t.changed
	if changed == nil {
		changed = maps.Clone(t.bySID)
	} else if len(changed) == 0 {
		return nil
	}
	t.changed = make(map[string]*subscription)
	return changed
}

func (t *subscriptions) stopTracking() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.changed = nil
}
