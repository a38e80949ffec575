package console

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Width is the number of columns that text is wrapped to.
const Width = 80

// Plural formats a count with its noun, as in "1 reply" or "2 replies".
func Plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	if strings.HasSuffix(noun, "y") {
		return strconv.Itoa(n) + " " + strings.TrimSuffix(noun, "y") + "ies"
	}
	return strconv.Itoa(n) + " " + noun + "s"
}

// OneLine joins the lines of text.
func OneLine(text string) string {
	return strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == '\r' }), "; ")
}

// Cause returns the system error inside err, if there is one, so that a message does not repeat the path or
// address.
func Cause(err error) error {
	var errno syscall.Errno
	if errors.As(err, &errno) {
		return errno
	}
	return err
}

// Quote quotes user input for an error message, unless it is a number.
func Quote(text string) string {
	if _, err := strconv.ParseFloat(text, 64); err == nil {
		return text
	}
	return strconv.Quote(text)
}

// FormatRTT formats a round-trip time without false precision. It returns "" for an unknown time.
func FormatRTT(d time.Duration) string {
	switch {
	case d <= 0:
		return ""
	case d < time.Millisecond:
		return d.Round(time.Microsecond).String()
	}
	return d.Round(10 * time.Microsecond).String()
}

// Paragraph writes text indented to column and wrapped to the terminal width. lead fills the indentation of
// the first line.
func Paragraph(b *strings.Builder, lead string, column int, text string) {
	line := lead + strings.Repeat(" ", column-len(lead))
	separator := ""
	for word := range strings.FieldsSeq(text) {
		if separator != "" && len(line)+len(separator)+len(word) > Width {
			b.WriteString(line + "\n")
			line, separator = strings.Repeat(" ", column), ""
		}
		line += separator + word
		separator = " "
	}
	b.WriteString(line + "\n")
}

// FormatBytes formats a size with a binary unit.
func FormatBytes(n uint64) string {
	if n < 1024 {
		return fmt.Sprintf("%d B", n)
	}
	value, units := float64(n)/1024, "KMGTPE"
	for value >= 1024 {
		value, units = value/1024, units[1:]
	}
	return fmt.Sprintf("%.1f %ciB", value, units[0])
}
