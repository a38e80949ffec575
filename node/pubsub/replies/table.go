package replies

import (
	"container/list"
	"crypto/rand"
	"encoding/base64"
	"sync"
	"sync/atomic"
	"time"

	"shoal/node/transport"
)

const (
	// Prefix begins the reply subjects of all tables.
	Prefix = "_R_."
	// maxPending limits the pending replies per requesting account, to about 40 MiB. Only a service that does not
	// respond has more. The account then loses its oldest reply, and other accounts are not affected.
	maxPending = 1 << 17
	// pruneInterval is how often expired replies are removed.
	pruneInterval = 15 * time.Second
)

// Reply describes an expected response.
type Reply struct {
	// Subject is the reply subject in the service's account. To is the reply subject in the requesting Account.
	Subject string `state:"1"`
	Account string `state:"2"`
	To      string `state:"3"`
	// Once is set if there is only one response. Otherwise each response restarts the timeout Threshold.
	Once      bool          `state:"4"`
	Threshold time.Duration `state:"5"`
	Expires   time.Time     `state:"6"`
}

// Table holds the pending replies of one account's services. All its subjects share a prefix, so peers need only
// one announcement of interest. It is safe for concurrent use.
type Table struct {
	prefix    atomic.Pointer[string] // _R_.xxxxxxxx.
	alarms    *transport.Alarms
	subscribe func(pattern string)

	mu        sync.Mutex               // guards the rest
	bySubject map[string]*list.Element // nil before the first reply
	byAccount map[string]*list.List    // of *Reply, the oldest first
	alarm     transport.Alarm
	changed   map[string]bool // the subjects for the next call of Changes, true if they are new; nil before the first call
}

// Init sets up a zero Table. The first reply calls subscribe with a pattern for all subjects of the table.
func (t *Table) Init(alarms *transport.Alarms, subscribe func(pattern string)) {
	t.prefix.Store(new(Prefix + randomToken(6) + "."))
	t.alarms, t.subscribe, t.alarm.Fire = alarms, subscribe, t.prune
}

// randomToken encodes n unguessable bytes as a token of a subject.
func randomToken(n int) string {
	b := make([]byte, n)
	rand.Read(b)
	return base64.RawURLEncoding.EncodeToString(b)
}

// Prefix returns the prefix of the table's subjects.
func (t *Table) Prefix() string { return *t.prefix.Load() }

// Expect gives r a Subject and an expiry, and adds it. first reports that it has called subscribe.
func (t *Table) Expect(r Reply) (subject string, first bool) {
	now := time.Now()
	subject = t.Prefix() + randomToken(9)
	r.Subject, r.Expires = subject, now.Add(r.Threshold)
	return subject, t.add(&r, now)
}

func (t *Table) add(r *Reply, now time.Time) (first bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if first = t.bySubject == nil; first {
		t.bySubject, t.byAccount = make(map[string]*list.Element), make(map[string]*list.List)
		t.subscribe(t.Prefix() + ">")
	}
	if len(t.bySubject) == 0 {
		t.alarms.Set(&t.alarm, now.Add(pruneInterval))
	}
	queue := t.byAccount[r.Account]
	if queue == nil {
		queue = list.New()
		t.byAccount[r.Account] = queue
	}
	if queue.Len() == maxPending {
		t.remove(queue.Front())
	}
	t.bySubject[r.Subject] = queue.PushBack(r)
	if t.changed != nil {
		t.changed[r.Subject] = true
	}
	return first
}

// Take consumes one response to subject. It reports false if none is expected.
func (t *Table) Take(subject string) (Reply, bool) {
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.bySubject[subject]
	if e == nil {
		return Reply{}, false
	}
	r := e.Value.(*Reply)
	expired := now.After(r.Expires)
	if r.Once || expired {
		t.remove(e)
	} else {
		r.Expires = now.Add(r.Threshold)
		t.markChanged(r.Subject)
	}
	return *r, !expired
}

// Peek is like Take, but consumes nothing.
func (t *Table) Peek(subject string) (Reply, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.bySubject[subject]; e != nil {
		r := e.Value.(*Reply)
		return *r, !time.Now().After(r.Expires)
	}
	return Reply{}, false
}

// Drop removes a reply, if it is pending.
func (t *Table) Drop(subject string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.bySubject[subject]; e != nil {
		t.remove(e)
	}
}

// remove deletes a reply. The caller holds mu.
func (t *Table) remove(e *list.Element) {
	r := e.Value.(*Reply)
	delete(t.bySubject, r.Subject)
	if t.markChanged(r.Subject); t.changed[r.Subject] {
		delete(t.changed, r.Subject) // the copy has never had it
	}
	queue := t.byAccount[r.Account]
	if queue.Remove(e); queue.Len() == 0 {
		delete(t.byAccount, r.Account)
	}
}

// prune is the alarm's callback. It removes expired replies.
func (t *Table) prune(now time.Time) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range t.bySubject {
		if now.After(e.Value.(*Reply).Expires) {
			t.remove(e)
		}
	}
	if len(t.bySubject) == 0 {
		return time.Time{}
	}
	return now.Add(pruneInterval)
}

// markChanged records a subject for the next call of Changes. The caller holds mu.
func (t *Table) markChanged(subject string) {
	if t.changed != nil && !t.changed[subject] {
		t.changed[subject] = false
	}
}

// Changes returns the replies that are new or renewed since the last call, and the subjects of those that have ended.
// The first call returns all replies. [Table.StopTracking] must follow.
func (t *Table) Changes() (open []Reply, ended []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.changed == nil {
		open = make([]Reply, 0, len(t.bySubject))
		for _, queue := range t.byAccount {
			for e := queue.Front(); e != nil; e = e.Next() {
				open = append(open, *e.Value.(*Reply))
			}
		}
	}
	for subject := range t.changed {
		if e := t.bySubject[subject]; e != nil {
			open = append(open, *e.Value.(*Reply))
		} else {
			ended = append(ended, subject)
		}
	}
	t.changed = make(map[string]bool)
	return open, ended
}

// StopTracking makes the next call of Changes a first one.
func (t *Table) StopTracking() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.changed = nil
}

// Restore gives a table that is not in use yet the prefix and the changes of another one.
func (t *Table) Restore(prefix string, open []Reply, ended []string) {
	t.prefix.Store(&prefix)
	for _, subject := range ended {
		t.Drop(subject)
	}
	now := time.Now()
	for _, r := range open {
		t.Drop(r.Subject)
		t.add(&r, now)
	}
}
