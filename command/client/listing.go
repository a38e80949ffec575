package client

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"shoal/command/console"
)

// rows is a table whose columns are aligned when it is printed.
type rows [][]string

func (r *rows) add(cells ...string) { *r = append(*r, cells) }

// field adds a named value, unless the value is empty.
func (r *rows) field(name, value string) {
	if value != "" {
		r.add(name, value)
	}
}

// print writes the table or, with --json, the details.
func (s *session) print(table rows, details any) error {
	var b bytes.Buffer
	if s.json {
		e := json.NewEncoder(&b)
		e.SetIndent("", "  ")
		e.SetEscapeHTML(false)
		if err := e.Encode(details); err != nil {
			return err
		}
		return s.write(b.Bytes())
	}
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for _, cells := range table {
		for i := range cells {
			cells[i] = escape(cells[i])
		}
		fmt.Fprintln(w, strings.Join(cells, "\t"))
	}
	w.Flush()
	return s.write(b.Bytes())
}

// printList is like print for a table with a heading. If the table has nothing else, it prints the notice instead.
func (s *session) printList(table rows, details any, notice string) error {
	if len(table) == 1 && !s.json {
		s.notice("%s", notice)
		return nil
	}
	return s.print(table, details)
}

func (s *session) write(data []byte) error {
	if _, err := s.Out.Write(data); err != nil {
		return fmt.Errorf("cannot write to standard output: %w", console.Cause(err))
	}
	return nil
}

const day = 24 * time.Hour

// formatPeriod formats d as a flag accepts it, without trailing zero units.
func formatPeriod(d time.Duration) string {
	switch {
	case d == 0 || d%time.Minute != 0:
		return d.String()
	case d%day == 0:
		return fmt.Sprintf("%dd", d/day)
	case d%time.Hour == 0:
		return fmt.Sprintf("%dh", d/time.Hour)
	}
	return strings.TrimSuffix(d.String(), "0s")
}

// formatAge returns the approximate time since t.
func formatAge(t time.Time) string {
	if t.Unix() <= 0 {
		return "never"
	}
	age, unit := max(time.Since(t), 0), time.Second
	for _, larger := range []time.Duration{time.Minute, time.Hour, day} {
		if age >= 2*larger {
			unit = larger
		}
	}
	return formatPeriod(age.Truncate(unit)) + " ago"
}

// formatLimit formats a limit, or returns "" if there is none.
func formatLimit[N ~int | ~int64, F ~uint64 | ~int64](limit N, format func(F) string) string {
	if limit <= 0 {
		return ""
	}
	return format(F(limit))
}
