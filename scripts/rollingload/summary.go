package main

import (
	"fmt"
	"strings"
	"time"
)

// summary returns the totals of all steps: a label, a tab and a value on each line.
func (l *load) summary(r *report, streams streamReport) string {
	var text strings.Builder
	row := func(label, value string) { fmt.Fprintf(&text, "%s\t%s\n", label, value) }
	var disconnects, lost, doubled, failed int
	var gap time.Duration
	counts := map[string]int{}
	for _, c := range l.clients() {
		disconnects += len(c.reconnects.all())
		counts[c.ConnectedUrl()]++
	}
	for _, s := range r.steps {
		for _, p := range []subscriberReport{s.moved, s.stayed} {
			lost += p.lost + p.subscriberDown + p.publisherDown
			doubled += p.duplicates
			gap = max(gap, p.gap)
		}
		failed += s.requests.cut + s.requests.failed
	}
	row(fmt.Sprintf("disconnects of %d clients", len(l.clients())), withCommas(disconnects))
	row("messages lost", withCommas(lost))
	row("messages doubled", withCommas(doubled))
	row("longest gap", milliseconds(gap))
	row("requests failed", withCommas(failed))
	if streams != nil {
		var total streamStep
		for _, s := range streams {
			total.lost += s.lost + s.doubled
			total.errors += s.errors
			total.pause = max(total.pause, s.pause)
		}
		row("streams: lost or doubled", withCommas(total.lost))
		row("streams: publishes failed", withCommas(total.errors))
		row("streams: longest pause", milliseconds(total.pause))
	}
	var spread []string
	for _, url := range l.servers {
		spread = append(spread, withCommas(counts[url]))
	}
	row("clients per server afterwards", strings.Join(spread, " / "))
	return text.String()
}
