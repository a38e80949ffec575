package client

import (
	"bufio"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/nats-io/nats.go"

	"shoal/command/console"
)

// printer prints messages in readable form or, with raw, only their payloads.
type printer struct {
	w   *bufio.Writer
	raw bool
	n   int // messages printed
}

func newPrinter(w io.Writer, raw bool) *printer {
	return &printer{w: bufio.NewWriterSize(w, 64<<10), raw: raw}
}

const (
	timeFormat = "15:04:05.000"
	// margin is the column of the subject and the payload: the time, a space, a counter of seven columns and
	// two spaces.
	margin = len(timeFormat) + 1 + 7 + 2
	// maxDump limits the hex dump of a binary payload to one screen.
	maxDump = 256
)

// show prints a message:
//
//	14:03:22.123      #1  orders.new  (5 bytes, reply to _INBOX.x)
//	                      Trace-Id: 42
//
//	                      hello
//
// Without a subject, the first line has only the size and the notes.
func (p *printer) show(at time.Time, msg *nats.Msg, subject string, notes ...string) {
	p.showNumbered(at, uint64(p.n+1), msg, subject, notes...)
}

func (p *printer) showNumbered(at time.Time, number uint64, msg *nats.Msg, subject string, notes ...string) {
	p.n++
	if p.raw {
		p.w.Write(msg.Data)
		p.w.WriteByte('\n')
		return
	}
	title := strings.Join(append([]string{console.Plural(len(msg.Data), "byte")}, notes...), ", ")
	if subject != "" {
		title = escape(subject) + "  (" + title + ")"
	}
	fmt.Fprintf(p.w, "%s %7s  %s\n", at.Format(timeFormat), "#"+strconv.FormatUint(number, 10), title)
	for _, key := range slices.Sorted(maps.Keys(msg.Header)) {
		for _, value := range msg.Header[key] {
			p.line(escape(key) + ": " + escape(value))
		}
	}
	if len(msg.Header) > 0 && len(msg.Data) > 0 {
		p.w.WriteByte('\n')
	}
	if len(msg.Data) == 0 {
		return
	}
	if isText(msg.Data) {
		text := strings.ReplaceAll(strings.TrimRight(string(msg.Data), "\r\n"), "\r\n", "\n")
		for line := range strings.SplitSeq(text, "\n") {
			p.line(line)
		}
		return
	}
	data := msg.Data[:min(len(msg.Data), maxDump)]
	for line := range strings.Lines(hex.Dump(data)) {
		p.line(strings.TrimSuffix(line, "\n"))
	}
	if rest := len(msg.Data) - len(data); rest > 0 {
		p.line(fmt.Sprintf("... and %s more, --raw writes them all", console.Plural(rest, "byte")))
	}
}

func (p *printer) line(text string) {
	fmt.Fprintf(p.w, "%*s%s\n", margin, "", text)
}

// flush writes the buffered output.
func (p *printer) flush() error {
	if err := p.w.Flush(); err != nil {
		return fmt.Errorf("cannot write to standard output: %w", console.Cause(err))
	}
	return nil
}

// isText reports whether data is safe to print: valid UTF-8 without cursor or text direction controls.
func isText(data []byte) bool {
	if !utf8.Valid(data) {
		return false
	}
	for i, r := range string(data) {
		switch {
		case r == '\n' || r == '\t':
		case r == '\r' && i+1 < len(data) && data[i+1] == '\n':
		case r == '\r' && i+1 == len(data):
		case unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r):
			return false
		}
	}
	return true
}

// escape escapes the characters of text that are unsafe to print on one line.
func escape(text string) string {
	if isText([]byte(text)) && !strings.ContainsAny(text, "\r\n\t") {
		return text
	}
	quoted := strconv.Quote(text)
	return quoted[1 : len(quoted)-1]
}

// showStored prints a stored message. Its title has the date unless the message is from today.
func (p *printer) showStored(at time.Time, seq uint64, msg *nats.Msg, notes ...string) {
	at = at.Local()
	if date := at.Format(time.DateOnly); date != time.Now().Format(time.DateOnly) {
		notes = append(notes, "on "+date)
	}
	p.showNumbered(at, seq, msg, msg.Subject, notes...)
}
