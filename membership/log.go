package membership

import (
	"context"
	"log"
	"log/slog"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"shoal/throttle"
)

// logAdapter converts the log output of memberlist and serf into rate-limited, single-line slog records.
type logAdapter struct {
	log         *slog.Logger
	limit       *throttle.PerKey
	refused     atomic.Uint64     // number of lines about invalid input
	noUDP       func(name string) // called when a member responds over TCP but not over UDP
	probeFailed func(name string) // called when a probe of a member has failed on all paths
}

// logger returns the logger for memberlist and serf.
func (l *logAdapter) logger() *log.Logger { return log.New(l, "", 0) }

// invalidInputTexts identify lines about input that is malformed or encrypted with an unknown key.
var invalidInputTexts = []string{
	"Decrypt packet failed", "Decrypt message failed", "discarding packet", "discarding stream", "cannot decode label", "label header",
	"not supported", "Failed to decode", "Error decoding", "invalid checksum", "truncated", "failed to receive",
	"Received invalid msgType", "received invalid msgType", "Failed to read remote state", "Failed to decompress",
	"missing message type", "unknown type", "bad type prefix", "zero bytes", "Failed to receive", "protocol version(s) are wrong",
	"is not present", "decode remote state",
}

// debugTexts identify redundant or unimportant lines, which are logged at debug level.
var debugTexts = []string{
	"EventMember",               // the caller sees it in the list of members
	"Failed push/pull merge",    // admission logs the member and the reason
	"ignoring alive message",    // likewise
	"Shutdown without a Leave",  // the caller chose to
	"Binding to public address", // the caller knows the flags and gives a better warning
	"reply for non-running",     // a late response
	"query reply ID mismatch",
	"old query", "old event", "Refuting", "forgoing reconnect", "attempting reconnect",
	"Push/Pull with", "Marking", "Failed fallback", "Failed UDP ping",
	"Failed to send",                      // unresponsive members are logged anyway
	"Got ping for unexpected node",        // meant for the previous server at this address
	"timeout waiting for leave broadcast", // the peers are notified over their routes
}

var probeFailedLine = regexp.MustCompile(`memberlist: Suspect (\S+) has failed, no acks received`)

var udpBlockedLine = regexp.MustCompile(`Was able to connect to (\S+) over TCP but UDP probes failed`)

// Write implements io.Writer for one line.
func (l *logAdapter) Write(p []byte) (int, error) {
	line := strings.Join(strings.Fields(string(p)), " ")
	level := slog.LevelInfo
	if rest, ok := strings.CutPrefix(line, "["); ok {
		name, text, _ := strings.Cut(rest, "] ")
		line = text
		switch name {
		case "DEBUG", "TRACE":
			level = slog.LevelDebug
		case "WARN", "ERR", "ERROR":
			// Gossip retries after every failure, so its errors are only warnings.
			level = slog.LevelWarn
		}
	}
	if m := udpBlockedLine.FindStringSubmatch(line); m != nil {
		l.noUDP(m[1])
		return len(p), nil
	}
	if m := probeFailedLine.FindStringSubmatch(line); m != nil {
		l.probeFailed(m[1])
		level = slog.LevelDebug
	}
	if level > slog.LevelDebug {
		if containsAny(line, invalidInputTexts) {
			l.refused.Add(1)
			if ok, suppressed := l.limit.AllowCounting(time.Now(), "invalid input"); ok {
				l.log.Warn("Refused gossip that is invalid or encrypted with another key", "detail", explain(line), repeated(suppressed))
			}
			return len(p), nil
		}
		if containsAny(line, debugTexts) {
			level = slog.LevelDebug
		}
	}
	if !l.log.Enabled(context.Background(), level) {
		return len(p), nil
	}
	if ok, suppressed := l.limit.AllowCounting(time.Now(), lineKind(line)); ok {
		l.log.Log(context.Background(), level, "Gossip: "+line, repeated(suppressed))
	}
	return len(p), nil
}

// lineKind returns the rate limiter's key for a line: the first four words, which rarely contain names or
// numbers.
func lineKind(line string) string {
	words := strings.Fields(line)
	return strings.Join(words[:min(4, len(words))], " ")
}

// explanations maps parts of memberlist's messages to explanations for an operator.
var explanations = []struct{ theirs, ours string }{
	{"no installed keys could decrypt", "it uses another gossip key"},
	{"unacceptable label", "it is gossip of another program"},
	{"EOF", "the connection was closed without an answer; is it a shoal server?"},
}

// explain puts an explanation in front of a memberlist message. It keeps the message, which contains the
// addresses.
func explain(text string) string {
	for _, e := range explanations {
		if strings.Contains(text, e.theirs) {
			return e.ours + " (" + text + ")"
		}
	}
	return text
}

func containsAny(s string, parts []string) bool {
	for _, p := range parts {
		if strings.Contains(s, p) {
			return true
		}
	}
	return false
}

// repeated returns the attribute that counts the suppressed lines of the same kind. It is empty for 0.
func repeated(suppressed int) slog.Attr {
	if suppressed == 0 {
		return slog.Attr{}
	}
	return slog.Int("repeated", suppressed)
}
