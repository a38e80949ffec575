package mesh

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"
)

// peerEvents are log lines about peers that are written together.
type peerEvents []peerLine

// peerLine is the log line for one event.
type peerLine struct {
	level      slog.Level
	name, text string
	many       string // the format for many such events; it takes their number and the names
}

// maxPeerLines limits the separate lines for one kind of event. More events share one line.
const maxPeerLines = 3

// connected adds the line for a new peer.
func (e *peerEvents) connected(p *knownPeer) {
	*e = append(*e, peerLine{slog.LevelInfo, p.name, "Connected to server " + p.name + " (" + p.addr + ")", "Connected to %d servers: %s"})
}

// changed adds the line for a peer's new state.
func (e *peerEvents) changed(p *knownPeer, state peerState, silence time.Duration) {
	l := peerLine{slog.LevelInfo, p.name, "Server " + p.name, ""}
	switch state {
	case peerHealthy:
		l.text += " is back after " + formatDuration(silence)
		l.many = "%d servers are back: %s"
	case peerSilent:
		l.level = slog.LevelWarn
		l.text += " does not answer (" + p.addr + ")"
		l.many = "%d servers do not answer: %s"
	case peerFailed:
		l.level = slog.LevelError
		what := "failed"
		if p.foreign {
			l.level = slog.LevelWarn // a nats-server without clients stops without a goodbye
			what = "stopped or failed"
		}
		l.text += " has " + what + " (" + p.addr + "), no answer for " + formatDuration(silence)
		l.many = "%d servers have " + what + ": %s"
	case peerLeft:
		l.text += " has left"
		l.many = "%d servers have left: %s"
	}
	*e = append(*e, l)
}

// restarted adds the line for a restarted peer. If it did not say goodbye, it crashed.
func (e *peerEvents) restarted(old *knownPeer, away time.Duration) {
	l := peerLine{slog.LevelInfo, old.name, "Server " + old.name, ""}
	switch {
	case old.leaving || old.logged == peerLeft:
		l.text += " was restarted, after " + formatDuration(away)
		l.many = "%d servers were restarted: %s"
	case old.logged == peerFailed || old.foreign:
		e.changed(old, peerHealthy, away)
		return
	default:
		l.level = slog.LevelWarn
		l.text += " has crashed and was started again, after " + formatDuration(away)
		l.many = "%d servers have crashed and were started again: %s"
	}
	*e = append(*e, l)
}

// log writes the lines, grouped by kind.
func (e peerEvents) log(log *slog.Logger) {
	slices.SortFunc(e, func(a, b peerLine) int { return cmp.Or(cmp.Compare(a.many, b.many), cmp.Compare(a.name, b.name)) })
	for len(e) > 0 {
		same := 1
		for same < len(e) && e[same].many == e[0].many {
			same++
		}
		if same > maxPeerLines {
			names := make([]string, same)
			for i := range names {
				names[i] = e[i].name
			}
			log.Log(context.Background(), e[0].level, fmt.Sprintf(e[0].many, same, strings.Join(names, ", ")))
		} else {
			for _, l := range e[:same] {
				log.Log(context.Background(), l.level, l.text)
			}
		}
		e = e[same:]
	}
}

// formatDuration rounds a duration for the log.
func formatDuration(d time.Duration) string {
	switch {
	case d < 10*time.Second:
		return fmt.Sprintf("%.1f s", d.Seconds())
	case d < 2*time.Minute:
		return fmt.Sprintf("%.0f s", d.Seconds())
	}
	return strings.TrimSuffix(d.Round(time.Minute).String(), "0s")
}
