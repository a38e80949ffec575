package client

import (
	"os"

	"shoal/command/console"
)

// style describes the capabilities of an output.
type style struct {
	unicode bool
	color   bool
}

// styleOf returns the style of out, which is plain unless out is a terminal.
func styleOf(out any) style {
	if !console.IsTerminal(out) || os.Getenv("TERM") == "dumb" {
		return style{}
	}
	return style{unicode: true, color: os.Getenv("NO_COLOR") == ""}
}

// ANSI color codes.
const (
	bold   = "1"
	red    = "31"
	green  = "32"
	yellow = "33"
	cyan   = "36"
)

// paint returns text in a color.
func (s style) paint(color, text string) string {
	if !s.color || text == "" {
		return text
	}
	return "\x1b[" + color + "m" + text + "\x1b[0m"
}

// eighths holds the characters for a bar cell that is 0/8 to 8/8 full.
var eighths = []rune(" ▏▎▍▌▋▊▉█")

// bar returns a bar of width columns, filled to share (0 to 1). A nonzero share is always visible.
func (s style) bar(share float64, width int) string {
	share = min(max(share, 0), 1)
	cells := make([]rune, width)
	if !s.unicode {
		full := int(share*float64(width) + 0.5)
		for i := range cells {
			cells[i] = ' '
			if i < full {
				cells[i] = '#'
			}
		}
		if full == 0 && share > 0 && width > 0 {
			cells[0] = '.'
		}
		return string(cells)
	}
	steps := int(share*float64(8*width) + 0.5)
	if steps == 0 && share > 0 {
		steps = 1
	}
	for i := range cells {
		cells[i] = eighths[min(max(steps-8*i, 0), 8)]
	}
	return string(cells)
}
