package warnings

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

// Warning is a problem of the server or its machine that lasts until an operator fixes it. The cluster
// overview shows the warnings of all servers.
type Warning struct {
	Kind string `json:"kind"` // each kind has at most one warning
	Text string `json:"text"` // the problem and its remedy, without a final period
}

// ReminderInterval is how often an active warning is logged again.
const ReminderInterval = 24 * time.Hour

// List holds the active warnings, sorted by kind. The zero value is ready to use.
type List struct {
	mu   sync.Mutex // guards list
	list []loggedWarning
}

type loggedWarning struct {
	Warning
	logged time.Time
}

// All returns the active warnings.
func (l *List) All() []Warning {
	l.mu.Lock()
	defer l.mu.Unlock()
	var all []Warning
	for _, w := range l.list {
		all = append(all, w.Warning)
	}
	return all
}

// Set adds or replaces a warning, and reports whether to log it.
func (l *List) Set(w Warning, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	i, found := slices.BinarySearchFunc(l.list, w.Kind, func(w loggedWarning, kind string) int { return cmp.Compare(w.Kind, kind) })
	if !found {
		l.list = slices.Insert(l.list, i, loggedWarning{})
	}
	if l.list[i].Warning == w && now.Sub(l.list[i].logged) < ReminderInterval {
		return false
	}
	l.list[i] = loggedWarning{w, now}
	return true
}

// End removes the warning of a kind, and reports whether there was one.
func (l *List) End(kind string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := len(l.list)
	l.list = slices.DeleteFunc(l.list, func(w loggedWarning) bool { return w.Kind == kind })
	return len(l.list) < before
}

// Remind makes all warnings due, so that the next check logs them again.
func (l *List) Remind() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.list {
		l.list[i].logged = time.Time{}
	}
}

// TakeDue returns the texts that are due for a reminder, and marks them as logged.
func (l *List) TakeDue(now time.Time) (texts []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.list {
		if w := &l.list[i]; now.Sub(w.logged) >= ReminderInterval {
			w.logged = now
			texts = append(texts, w.Text)
		}
	}
	return texts
}
