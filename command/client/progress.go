package client

import (
	"fmt"
	"io"
	"time"

	"shoal/loadtest"
)

// progressBar shows progress on one terminal line, which it overwrites.
type progressBar struct {
	out   io.Writer // nil if the bar is off
	style style
	drawn time.Time
}

const (
	progressWidth = 30
	// redrawInterval is short enough to show activity and long enough to read the line.
	redrawInterval = 200 * time.Millisecond
)

func newProgressBar(out io.Writer, off bool) *progressBar {
	style := styleOf(out)
	if off || !style.unicode {
		out = nil
	}
	return &progressBar{out: out, style: style}
}

func (b *progressBar) show(p loadtest.Progress) {
	if b.out == nil || time.Since(b.drawn) < redrawInterval {
		return
	}
	b.drawn = time.Now()
	rate := ""
	if p.PerSecond >= 1 {
		rate = withCommas(uint64(p.PerSecond)) + " msg/s"
	}
	// Pad the phase so that the bar does not move. The frame makes an empty bar visible.
	fmt.Fprintf(b.out, "\r%-11s ▕%s▏ %3.0f %%  %s\x1b[K", p.Phase, b.style.paint(cyan, b.style.bar(p.Done, progressWidth)), 100*p.Done, rate)
}

// erase removes the line.
func (b *progressBar) erase() {
	if b.out != nil && !b.drawn.IsZero() {
		fmt.Fprint(b.out, "\r\x1b[K")
	}
}
