package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"
)

// streamReport holds the statistics of the streams for each step.
type streamReport []streamStep

type streamStep struct {
	title        string
	acknowledged int
	lost         int // acknowledged, but not stored at that sequence
	doubled      int
	errors       int // returned by the library
	slowest      time.Duration
	pause        time.Duration // the longest time in which one client got no acknowledgement from one stream
}

// reportStreams compares the publishes, in the order in which they ended, with the stored messages. A pause belongs
// to the step in which it ended.
func reportStreams(steps *steps, publishes []streamPublish, stored map[int][]uint64, end time.Time) (r streamReport) {
	for _, title := range steps.list() {
		r = append(r, streamStep{title: title})
	}
	if r == nil {
		return nil
	}
	at := func(t time.Time) *streamStep { return &r[max(steps.at(t), 0)] }
	pause := func(from, to time.Time) { at(to).pause = max(at(to).pause, to.Sub(from)) }
	last := map[[2]int]time.Time{}
	for _, p := range publishes {
		s, pair := at(p.sent), [2]int{p.client, p.stream}
		s.errors += p.errors
		s.doubled += max(len(stored[p.id])-1, 0)
		s.slowest = max(s.slowest, p.done.Sub(p.sent))
		if last[pair] = cmp.Or(last[pair], p.sent); p.seq == 0 {
			continue
		}
		if s.acknowledged++; !slices.Contains(stored[p.id], p.seq) {
			s.lost++
		}
		if p.done.Before(end) {
			pause(last[pair], p.done)
			last[pair] = p.done
		}
	}
	for _, t := range last {
		pause(t, end)
	}
	return r
}

func (r streamReport) write(out io.Writer) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "STREAMS\tACKNOWLEDGED\tLOST\tTWICE\tERRORS\tSLOWEST\tLONGEST PAUSE\t")
	for _, s := range r {
		fmt.Fprintf(w, "%s\t%s\t%d\t%d\t%d\t%s\t%s\t\n", s.title, withCommas(s.acknowledged), s.lost, s.doubled, s.errors, milliseconds(s.slowest), milliseconds(s.pause))
	}
	w.Flush()
	fmt.Fprintln(out)
}

func (r streamReport) verdict(maxPause time.Duration) (err error) {
	for _, s := range r {
		if s.lost+s.doubled > 0 {
			err = errors.Join(err, fmt.Errorf("%s: streams lost %d acknowledged messages and stored %d twice", s.title, s.lost, s.doubled))
		}
		if s.pause > maxPause {
			err = errors.Join(err, fmt.Errorf("%s: a client could not publish to a stream for %s; --max_pause is %v", s.title, milliseconds(s.pause), maxPause))
		}
	}
	return err
}
