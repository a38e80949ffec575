package node

import (
	"context"
	"time"

	"shoal/node/warnings"
)

// Warning is a lasting problem. Its kind is one of [WarningKinds].
type Warning = warnings.Warning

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

// checkInterval is how often the node checks for problems such as expiring certificates.
const checkInterval = time.Minute

// Warn sets a warning until [Node.EndWarning] is called with the same kind. It may be called repeatedly. The
// warning is logged when it is new, when its text changes, after a reload, and once a day.
func (n *Node) Warn(kind, text string) { n.warn(Warning{Kind: kind, Text: text}, time.Now()) }

func (n *Node) warn(w Warning, now time.Time) {
	if n.warnings.Set(w, now) {
		n.log.Warn(w.Text)
	}
}

// EndWarning removes the warning of a kind. If there was one, it logs message.
func (n *Node) EndWarning(kind, message string) {
	if n.warnings.End(kind) {
		n.log.Info(message)
	}
}

// Warnings returns the active warnings.
func (n *Node) Warnings() []Warning { return n.warnings.All() }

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
	for _, text := range n.warnings.TakeDue(now) {
		n.log.Warn(text)
	}
}
