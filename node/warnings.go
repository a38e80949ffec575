package node

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"
)

// Warning is a problem of the server or its machine that lasts until an operator fixes it. The cluster
// overview shows the warnings of all servers.
type Warning struct {
	Kind string `json:"kind"` // one of WarningKinds; each kind has at most one warning
	Text string `json:"text"` // the problem and its remedy, without a final period
}

// Kinds of warnings.
const (
	WarnClientCertificate    = "client_certificate"
	WarnRouteCertificate     = "route_certificate"
	WarnWebSocketCertificate = "websocket_certificate"
	WarnOpenFiles            = "open_files"
	WarnLogFile              = "log_file"
	WarnStateDir             = "state_dir"
	WarnStreams              = "streams"
)

// WarningKinds returns all kinds of warnings.
func WarningKinds() []string {
	return []string{
		WarnClientCertificate, WarnRouteCertificate, WarnWebSocketCertificate, WarnOpenFiles, WarnLogFile, WarnStateDir, WarnStreams,
	}
}

const (
	// reminderInterval is how often an active warning is logged again.
	reminderInterval = 24 * time.Hour
	// checkInterval is how often the node checks for problems such as expiring certificates.
	checkInterval = time.Minute
)

// warnings holds the active warnings, sorted by kind. The zero value is ready to use.
type warnings struct {
	mu   sync.Mutex // guards list
	list []loggedWarning
}

type loggedWarning struct {
	Warning
	logged time.Time
}

// Warn sets a warning until [Node.EndWarning] is called with the same kind. It may be called repeatedly. The
// warning is logged when it is new, when its text changes, after a reload, and once a day.
func (n *Node) Warn(kind, text string) { n.warn(Warning{kind, text}, time.Now()) }

func (n *Node) warn(w Warning, now time.Time) {
	if n.warnings.set(w, now) {
		n.log.Warn(w.Text)
	}
}

// EndWarning removes the warning of a kind. If there was one, it logs message.
func (n *Node) EndWarning(kind, message string) {
	if n.warnings.end(kind) {
		n.log.Info(message)
	}
}

// Warnings returns the active warnings.
func (n *Node) Warnings() []Warning {
	n.warnings.mu.Lock()
	defer n.warnings.mu.Unlock()
	var all []Warning
	for _, w := range n.warnings.list {
		all = append(all, w.Warning)
	}
	return all
}

// set adds or replaces a warning, and reports whether to log it.
func (l *warnings) set(w Warning, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	i, found := slices.BinarySearchFunc(l.list, w.Kind, func(w loggedWarning, kind string) int { return cmp.Compare(w.Kind, kind) })
	if !found {
		l.list = slices.Insert(l.list, i, loggedWarning{})
	}
	if l.list[i].Warning == w && now.Sub(l.list[i].logged) < reminderInterval {
		return false
	}
	l.list[i] = loggedWarning{w, now}
	return true
}

// end removes the warning of a kind, and reports whether there was one.
func (l *warnings) end(kind string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := len(l.list)
	l.list = slices.DeleteFunc(l.list, func(w loggedWarning) bool { return w.Kind == kind })
	return len(l.list) < before
}

// remind makes all warnings due, so that the next check logs them again.
func (l *warnings) remind() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.list {
		l.list[i].logged = time.Time{}
	}
}

// takeDue returns the texts that are due for a reminder, and marks them as logged.
func (l *warnings) takeDue(now time.Time) (texts []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.list {
		if w := &l.list[i]; now.Sub(w.logged) >= reminderInterval {
			w.logged = now
			texts = append(texts, w.Text)
		}
	}
	return texts
}

// watchWarnings calls checkWarnings periodically until ctx ends.
func (n *Node) watchWarnings(ctx context.Context) {
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			n.checkWarnings(now)
		}
	}
}

// checkWarnings updates the warnings about certificates and files, and logs the reminders that are due.
func (n *Node) checkWarnings(now time.Time) {
	n.checkCertificates(now)
	n.checkFiles()
	for _, text := range n.warnings.takeDue(now) {
		n.log.Warn(text)
	}
}
