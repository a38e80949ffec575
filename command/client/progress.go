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
	rate := ""
	if p.PerSecond >= 1 {
		rate = withCommas(uint64(p.PerSecond)) + " msg/s"
	}
	b.draw(p.Phase, p.Done, rate)
}

// draw shows that a share from 0 to 1 is done, unless the bar was drawn a moment ago.
func (b *progressBar) draw(label string, share float64, note string) {
	if b.out == nil || time.Since(b.drawn) < redrawInterval {
		return
	}
	b.drawn = time.Now()
	// Pad the label so that the bar does not move. The frame makes an empty bar visible.
	fmt.Fprintf(b.out, "\r%-11s ▕%s▏ %3.0f %%  %s\x1b[K", label, b.style.paint(cyan, b.style.bar(share, progressWidth)), 100*share, note)
}

// erase removes the line.
func (b *progressBar) erase() {
	if b.out != nil && !b.drawn.IsZero() {
		fmt.Fprint(b.out, "\r\x1b[K")
	}
}
