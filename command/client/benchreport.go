package client

import (
	"fmt"
	"io"
	"strings"
	"time"

	"shoal/command/console"
	"shoal/loadtest"
)

// writeReport writes a result as text of at most 80 columns.
func writeReport(out io.Writer, r *loadtest.Result) error {
	_, err := io.WriteString(out, report(styleOf(out), r))
	return err
}

func report(style style, r *loadtest.Result) string {
	var b strings.Builder
	console.Paragraph(&b, "", 0, title(r))
	console.Paragraph(&b, "", 0, strings.Join(r.Servers, ", "))
	b.WriteString("\n" + table(style, r))
	if r.Latency.Count > 0 {
		b.WriteString("\n" + percentiles(style, r.Latency) + "\n" + chart(style, r.Histogram))
	}
	b.WriteString("\n")
	color, text := verdict(r)
	coloredParagraph(&b, style, color, text)
	color = ""
	if r.Limit.Client {
		color = yellow
	}
	coloredParagraph(&b, style, color, r.Limit.Reason)
	if r.Rate == 0 && r.Mode != loadtest.Request && r.Latency.Count > 0 {
		coloredParagraph(&b, style, "", "At full speed, latency is mostly queueing time; --rate N measures it under a steady load.")
	}
	return b.String()
}

// title describes the benchmark's parameters.
func title(r *loadtest.Result) string {
	publisher, subscriber, message := "publisher", "subscriber", "message"
	if r.Mode == loadtest.Request {
		publisher, subscriber, message = "requester", "responder", "request"
	}
	parts := []string{console.Plural(r.Publishers, publisher), console.Plural(r.Subscribers, subscriber)}
	if r.Mode == loadtest.Queue {
		parts[1] += " in a queue group"
	}
	if r.Subjects > 1 {
		parts = append(parts, console.Plural(r.Subjects, "subject"))
	}
	parts = append(parts, withCommas(uint64(r.Size))+" bytes per "+message)
	switch {
	case r.Rate > 0:
		parts = append(parts, withCommas(uint64(r.Rate))+" per second")
	case r.Mode == loadtest.Request:
		parts = append(parts, fmt.Sprintf("%d in flight each", r.InFlight))
	default:
		parts = append(parts, "full speed")
	}
	took := fmt.Sprintf("%.1f s", r.Seconds)
	if r.Seconds < 0.95 {
		took = exactTime(style{}, time.Duration(r.Seconds*1e9))
	}
	if r.Interrupted {
		took += " until interrupted"
	}
	return strings.Join(append(parts, took), ", ")
}

// table formats the throughput.
func table(style style, r *loadtest.Result) string {
	sent, got := "published", "delivered"
	if r.Mode == loadtest.Request {
		sent, got = "requests", "replies"
	}
	var b strings.Builder
	each := ""
	if r.Publishers > 1 || r.Subscribers > 1 {
		each = "   each: min / avg / max"
	}
	b.WriteString(style.paint(bold, fmt.Sprintf("  %-9s %14s %12s %9s%s", "", "messages", "msg/s", "MB/s", each)) + "\n")
	line := func(name string, t loadtest.Throughput, clients int) {
		fmt.Fprintf(&b, "  %-9s %14s %12s %9.1f", name, withCommas(t.Messages), withCommas(uint64(t.PerSecond+0.5)), t.MBPerSecond)
		if clients > 1 {
			s := t.PerClient
			fmt.Fprintf(&b, "   %s / %s / %s", compact(s.Min), compact(s.Avg), compact(s.Max))
		}
		b.WriteByte('\n')
	}
	line(sent, r.Published, r.Publishers)
	if r.Subscribers > 0 || r.Mode == loadtest.Request {
		line(got, r.Delivered, r.Subscribers)
	}
	return b.String()
}

// compact formats n in at most five columns.
func compact(n float64) string {
	for _, unit := range []struct {
		size float64
		name string
	}{{1e9, "G"}, {1e6, "M"}, {1e3, "k"}} {
		switch value := n / unit.size; {
		case value >= 99.95:
			return fmt.Sprintf("%.0f%s", value, unit.name)
		case value >= 1:
			return fmt.Sprintf("%.1f%s", value, unit.name)
		}
	}
	return fmt.Sprintf("%.0f", n)
}

func percentiles(style style, l loadtest.Latency) string {
	names := []string{"p50", "p90", "p99", "p99.9", "max"}
	values := []int64{l.P50, l.P90, l.P99, l.P999, l.Max}
	head, body := pad("", 11), "  latency  "
	for i, name := range names {
		head += pad(name, 12)
		body += pad(exactTime(style, time.Duration(values[i])), 12)
	}
	return style.paint(bold, head) + "\n" + body + "\n"
}

// verdict summarizes the delivery checks.
func verdict(r *loadtest.Result) (color, text string) {
	c := r.Checks
	switch {
	case c.Lost+c.Duplicated+c.Reordered > 0:
		color = red
		text = fmt.Sprintf("%s missing, %s delivered more than once, %s out of order.", withCommas(c.Lost), withCommas(c.Duplicated), withCommas(c.Reordered))
	case r.Error != "":
		return red, "The run ended with an error."
	case r.Mode == loadtest.Request:
		color, text = green, "Every request got one reply."
	case r.Subscribers == 0:
		text = "There were no subscribers, so delivery was not checked."
	default:
		color, text = green, "Every message arrived once and in order."
	}
	if c.Foreign > 0 {
		text += fmt.Sprintf(" %s from other publishers on the same subject were ignored.", withCommas(c.Foreign))
	}
	return color, text
}

// coloredParagraph writes a wrapped paragraph in a color.
func coloredParagraph(b *strings.Builder, style style, color, text string) {
	var plain strings.Builder
	console.Paragraph(&plain, "", 0, text)
	if color == "" {
		b.WriteString(plain.String())
		return
	}
	b.WriteString(style.paint(color, strings.TrimSuffix(plain.String(), "\n")) + "\n")
}
