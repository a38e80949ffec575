package interest

import (
	"slices"
	"sync"
	"unique"

	"shoal/node/auth"
	"shoal/node/transport"
	"shoal/wire"
)

// Topic identifies the interest in a subject. Queue is empty outside of queue groups.
type Topic struct {
	Account        unique.Handle[string] // half the size of a string
	Subject, Queue string
}

// Table is the interest of one server. It is safe for concurrent use.
type Table struct {
	// Engine provides buffers. It is nil for a server that cannot have peers; the table then counts nothing.
	Engine *transport.Engine

	mu      sync.Mutex // guards the next fields and all entries; never held while sending
	entries map[Topic]*entry
	dirty   []*entry
	rules   *auth.Rules   // see Restrict
	changed map[Topic]int // the weights announced since the last call of Changes; nil before the first

	// sending guards the rest. It is held while lines are rendered and sent, so that all peers get them in the order
	// of the changes. It is taken before mu.
	sending sync.Mutex
	scopes  []*scopeRoutes
	paused  bool
}

type entry struct {
	Topic
	members   int  // the number of subscriptions
	announced int  // the weight that peers know, or 0
	hidden    bool // the rules deny the subject
	withdrawn bool // peers should choose queue members on other servers
	dirty     bool
}

// scopeRoutes holds the routes with the same scope, which get the same lines.
type scopeRoutes struct {
	Scope
	routes []*transport.Conn
	lines  transport.Buffer
}

// weight returns the weight that peers should know.
func (e *entry) weight() int {
	switch {
	case e.hidden:
		return 0
	case e.Queue == "":
		return min(e.members, 1)
	case e.withdrawn:
		return 0
	}
	return e.members
}

// Add changes the number of subscriptions to a topic by n. A subscription must be in the index while it is counted.
func (t *Table) Add(topic Topic, n int) {
	if t.Engine == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.entry(topic)
	e.members += n
	t.markDirty(e)
}

// entry returns the entry of a topic, and creates it if necessary. The caller holds mu.
func (t *Table) entry(topic Topic) *entry {
	e := t.entries[topic]
	if e == nil {
		if t.entries == nil {
			t.entries = make(map[Topic]*entry)
		}
		e = &entry{Topic: topic, hidden: t.isHidden(topic.Subject)}
		t.entries[topic] = e
	}
	return e
}

// isHidden reports whether the rules deny a subject. The caller holds mu.
func (t *Table) isHidden(subject string) bool { return t.rules != nil && !t.rules.MayPublish(subject) }

// markDirty queues e if it must be announced or deleted. The caller holds mu.
func (t *Table) markDirty(e *entry) {
	if !e.dirty && (e.weight() != e.announced || e.members == 0) {
		e.dirty = true
		t.dirty = append(t.dirty, e)
	}
}

// Announce sends the changes to all routes. When it returns, every earlier Add is written or queued.
func (t *Table) Announce() {
	if t.Engine == nil {
		return
	}
	t.sending.Lock()
	defer t.sending.Unlock()
	t.announce()
}

// announce is Announce for a caller that holds sending.
func (t *Table) announce() {
	if t.paused {
		return
	}
	t.mu.Lock()
	for _, e := range t.dirty {
		e.dirty = false
		if weight := e.weight(); weight != e.announced {
			e.announced = weight
			if t.changed != nil {
				t.changed[e.Topic] = weight
			}
			for _, s := range t.scopes {
				t.render(s, e.Topic, weight)
			}
		}
		if e.members == 0 {
			delete(t.entries, e.Topic)
		}
	}
	clear(t.dirty)
	t.dirty = t.dirty[:0]
	t.mu.Unlock()
	for _, s := range t.scopes {
		t.send(s, s.routes...)
	}
}

// render appends RS+ to the lines of s, or RS- if weight is 0. It ignores topics outside the scope.
func (t *Table) render(s *scopeRoutes, topic Topic, weight int) {
	if !s.Includes(topic.Account.Value()) {
		return
	}
	op := wire.Op{Verb: wire.RSub, Subject: []byte(topic.Subject), Queue: []byte(topic.Queue), Max: weight}
	if !s.IsDedicated() {
		op.Account = []byte(topic.Account.Value())
	}
	if weight == 0 {
		op.Verb = wire.RUnsub
	}
	s.lines.AddLine(t.Engine, op.Append(nil))
}

// send writes the lines of s to routes, and frees them.
func (t *Table) send(s *scopeRoutes, routes ...*transport.Conn) {
	for _, r := range routes {
		r.Send(&s.lines)
	}
	s.lines.Reset(t.Engine)
}

// announced iterates over the topics and weights that peers know. It holds mu meanwhile.
func (t *Table) announced(yield func(Topic, int) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range t.entries {
		if e.announced > 0 && !yield(e.Topic, e.announced) {
			return
		}
	}
}

// Attach sends r the interest within scope, and from then on every change. A route that is attached
// during a pause is inherited, and knows the announced interest already.
func (t *Table) Attach(r *transport.Conn, scope Scope) {
	t.sending.Lock()
	defer t.sending.Unlock()
	t.announce()
	i := slices.IndexFunc(t.scopes, func(s *scopeRoutes) bool { return s.Scope == scope })
	if i < 0 {
		i = len(t.scopes)
		t.scopes = append(t.scopes, &scopeRoutes{Scope: scope})
	}
	s := t.scopes[i]
	if !t.paused {
		for topic, weight := range t.announced {
			t.render(s, topic, weight)
		}
		t.send(s, r)
	}
	s.routes = append(s.routes, r)
}

// Detach stops the announcements to r.
func (t *Table) Detach(r *transport.Conn) {
	t.sending.Lock()
	defer t.sending.Unlock()
	s := t.scopeOf(r)
	if s == nil {
		return
	}
	s.routes = slices.DeleteFunc(s.routes, func(other *transport.Conn) bool { return other == r })
	t.scopes = slices.DeleteFunc(t.scopes, func(s *scopeRoutes) bool { return len(s.routes) == 0 })
}

// scopeOf returns the scope of r, or nil if r is not attached. The caller holds sending.
func (t *Table) scopeOf(r *transport.Conn) *scopeRoutes {
	for _, s := range t.scopes {
		if slices.Contains(s.routes, r) {
			return s
		}
	}
	return nil
}

// Resend sends r all announced interest again, except subjects that skip allows. A nil skip leaves out nothing.
func (t *Table) Resend(r *transport.Conn, skip *auth.Rules) {
	t.sending.Lock()
	defer t.sending.Unlock()
	t.announce()
	s := t.scopeOf(r)
	if s == nil {
		return
	}
	for topic, weight := range t.announced {
		if skip == nil || !skip.MaySubscribe(topic.Subject, "") {
			t.render(s, topic, weight)
		}
	}
	t.send(s, r)
}

// Restrict limits the announced interest to subjects on which rules allow publishing. nil allows all.
func (t *Table) Restrict(rules *auth.Rules) {
	t.mu.Lock()
	t.rules = rules
	for _, e := range t.entries {
		e.hidden = t.isHidden(e.Subject)
		t.markDirty(e)
	}
	t.mu.Unlock()
	t.Announce()
}

// WithdrawQueues withdraws the queue groups for which withdraw reports true, and announces all others.
func (t *Table) WithdrawQueues(withdraw func(Topic) bool) {
	t.mu.Lock()
	for _, e := range t.entries {
		if e.Queue != "" {
			e.withdrawn = withdraw(e.Topic)
			t.markDirty(e)
		}
	}
	t.mu.Unlock()
	t.Announce()
}

// WithdrawQueue is like WithdrawQueues for one group.
func (t *Table) WithdrawQueue(topic Topic, withdraw func(Topic) bool) {
	t.mu.Lock()
	if e := t.entries[topic]; e != nil {
		e.withdrawn = withdraw(topic)
		t.markDirty(e)
	}
	t.mu.Unlock()
	t.Announce()
}

// Announcement is the weight that the peers know for a topic, or 0 if they know none.
type Announcement struct {
	Account string `state:"1"`
	Subject string `state:"2"`
	Queue   string `state:"3"`
	Weight  int    `state:"4"`
}

// SetPaused stops all announcements during an upgrade, or catches up with them.
func (t *Table) SetPaused(on bool) {
	t.sending.Lock()
	defer t.sending.Unlock()
	t.paused = on
	t.announce()
}

// Changes returns what was announced since the last call. The first call returns all announced interest, and
// [Table.StopTracking] must follow it.
func (t *Table) Changes() (list []Announcement) {
	t.mu.Lock()
	defer t.mu.Unlock()
	add := func(topic Topic, weight int) {
		list = append(list, Announcement{topic.Account.Value(), topic.Subject, topic.Queue, weight})
	}
	if t.changed == nil {
		list = make([]Announcement, 0, len(t.entries))
		for _, e := range t.entries {
			add(e.Topic, e.announced)
		}
	}
	for topic, weight := range t.changed {
		add(topic, weight)
	}
	t.changed = make(map[Topic]int)
	return list
}

// StopTracking makes the next call of Changes the first.
func (t *Table) StopTracking() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.changed = nil
}

// Inherit records in a paused table what another process has announced. Only the difference is sent after the pause.
func (t *Table) Inherit(list []Announcement) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, a := range list {
		e := t.entry(Topic{unique.Make(a.Account), a.Subject, a.Queue})
		e.announced = a.Weight
		t.markDirty(e)
	}
	t.dirty = slices.DeleteFunc(t.dirty, func(e *entry) bool { // leaves little for the end of the pause
		e.dirty = e.weight() != e.announced || e.members == 0
		return !e.dirty
	})
}
