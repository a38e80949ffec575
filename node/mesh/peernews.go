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

// peerNews are the lines about other servers that are logged together.
type peerNews []peerLine

// peerLine is what has happened to a server, alone or with others.
type peerLine struct {
	level      slog.Level
	name, text string
	many       string // what it is called if it has happened to many: a format for their number and names
}

// maxPeerLines is how many servers that the same has happened to have a line each. More share one.
const maxPeerLines = 3

// connected notes that there is a route to a server for the first time.
func (n *peerNews) connected(p *knownPeer) {
	*n = append(*n, peerLine{slog.LevelInfo, p.name, "Connected to server " + p.name + " (" + p.addr + ")", "Connected to %d servers: %s"})
}

// changed notes how a server is now, and for how long it had not answered.
func (n *peerNews) changed(p *knownPeer, state peerState, silence time.Duration) {
	l := peerLine{slog.LevelInfo, p.name, "Server " + p.name, ""}
	switch state {
	case peerAnswers:
		l.text += " is back after " + roughly(silence)
		l.many = "%d servers are back: %s"
	case peerSilent:
		l.level = slog.LevelWarn
		l.text += " does not answer (" + p.addr + ")"
		l.many = "%d servers do not answer: %s"
	case peerFailed:
		l.level = slog.LevelError
		what := "failed"
		if p.foreign {
			l.level = slog.LevelWarn // a nats-server without clients stops without a word
			what = "stopped or failed"
		}
		l.text += " has " + what + " (" + p.addr + "), no answer for " + roughly(silence)
		l.many = "%d servers have " + what + ": %s"
	case peerLeft:
		l.text += " has left"
		l.many = "%d servers have left: %s"
	}
	*n = append(*n, l)
}

// startedAgain notes that a server was started again, whose goodbye tells whether it had crashed, and how long it was away.
func (n *peerNews) startedAgain(old *knownPeer, away time.Duration) {
	l := peerLine{slog.LevelInfo, old.name, "Server " + old.name, ""}
	switch {
	case old.leaves || old.told == peerLeft:
		l.text += " was restarted, after " + roughly(away)
		l.many = "%d servers were restarted: %s"
	case old.told == peerFailed || old.foreign:
		n.changed(old, peerAnswers, away)
		return
	default:
		l.level = slog.LevelWarn
		l.text += " has crashed and was started again, after " + roughly(away)
		l.many = "%d servers have crashed and were started again: %s"
	}
	*n = append(*n, l)
}

// log writes the lines, those of one kind together.
func (n peerNews) log(log *slog.Logger) {
	slices.SortFunc(n, func(a, b peerLine) int { return cmp.Or(cmp.Compare(a.many, b.many), cmp.Compare(a.name, b.name)) })
	for len(n) > 0 {
		same := 1
		for same < len(n) && n[same].many == n[0].many {
			same++
		}
		if same > maxPeerLines {
			names := make([]string, same)
			for i := range names {
				names[i] = n[i].name
			}
			log.Log(context.Background(), n[0].level, fmt.Sprintf(n[0].many, same, strings.Join(names, ", ")))
		} else {
			for _, l := range n[:same] {
				log.Log(context.Background(), l.level, l.text)
			}
		}
		n = n[same:]
	}
}

// roughly writes a duration as precisely as people want to know it.
func roughly(d time.Duration) string {
	switch {
	case d < 10*time.Second:
		return fmt.Sprintf("%.1f s", d.Seconds())
	case d < 2*time.Minute:
		return fmt.Sprintf("%.0f s", d.Seconds())
	}
	return strings.TrimSuffix(d.Round(time.Minute).String(), "0s")
}
