package script

import (
	"fmt"
	"slices"
	"strings"
)

// Transcript holds the ops that each connection received during a replay.
type Transcript struct {
	conns []string
	ops   map[string][]string
}

// Mismatch is the error for an op that the script does not expect.
type Mismatch struct {
	file     string
	line     int
	conn     string
	expected string
	got      []string
}

func (m *Mismatch) Error() string {
	got := "nothing more"
	if len(m.got) > 0 {
		got = strings.Join(describe(m.got), "\n  ")
	}
	where := fmt.Sprintf("%s:%d", m.file, m.line)
	if m.line == 0 {
		where = m.file
	}
	return fmt.Sprintf("%s: %s expected\n  %s\nbut got\n  %s", where, m.conn, m.expected, got)
}

// mismatch returns an error that lists the unread ops of c, after a short wait for more. A nil c stands for
// the pool.
func (p *player) mismatch(line int, c *conn, expected string) error {
	p.wait(mismatchDelay, func() bool { return false })
	m := &Mismatch{file: p.script.File, line: line, conn: "pool", expected: expected}
	if c != nil {
		m.conn, m.got = c.name, c.unread()
	}
	return m
}

// transcript returns the received ops in canonical order.
func (p *player) transcript() Transcript {
	t := Transcript{ops: map[string][]string{}}
	for _, c := range p.conns {
		ops := c.all()
		if c.closed {
			ops = ops[:c.seen]
		}
		t.conns = append(t.conns, c.name)
		t.ops[c.name] = p.script.canonical(ops)
	}
	if p.pool != nil {
		p.poolMutex.Lock()
		t.ops["pool"] = slices.Sorted(slices.Values(p.pool))
		p.poolMutex.Unlock()
		t.conns = append(t.conns, "pool")
	}
	return t
}

// invalidPublish is an error that nats-server sends twice if the payload arrives in a later read than the
// control line. That depends on timing, so scripts with the option free count it once.
const invalidPublish = "-ERR 'Invalid Publish Subject'"

// noResponders identifies a status message, which may go to any subscription that matches the reply subject.
const noResponders = "\r\nNATS/1.0 503\r\n"

// canonical removes the differences in order and subscription ID that the script's options allow.
func (s *Script) canonical(ops []string) []string {
	if !s.options["unordered"] && !s.options["anysid"] {
		return ops
	}
	ops = slices.Clone(ops)
	if s.options["free"] {
		ops = slices.CompactFunc(ops, func(a, b string) bool { return a == b && a == invalidPublish })
		for i, op := range ops {
			if isMessage(op) && strings.Contains(op, noResponders) {
				ops[i] = anySID(op)
			}
		}
	}
	for i := 0; i < len(ops); {
		end := i
		for ; end < len(ops) && (isMessage(ops[end]) || isInterest(ops[end])); end++ {
			if s.options["anysid"] && isMessage(ops[end]) {
				ops[end] = anySID(ops[end])
			}
		}
		if s.options["unordered"] {
			slices.Sort(ops[i:end])
		}
		i = max(end, i+1)
	}
	return ops
}

// Diff describes how other differs from t. It returns "" if they are equal.
func (t Transcript) Diff(other Transcript) string {
	var out strings.Builder
	for _, name := range t.conns {
		if !slices.Equal(t.ops[name], other.ops[name]) {
			fmt.Fprintf(&out, "%s received\n  %s\ninstead of\n  %s\n", name,
				strings.Join(describe(other.ops[name]), "\n  "), strings.Join(describe(t.ops[name]), "\n  "))
		}
	}
	return out.String()
}

// String shows all of the transcript.
func (t Transcript) String() string {
	var out strings.Builder
	for _, name := range t.conns {
		for _, op := range describe(t.ops[name]) {
			fmt.Fprintf(&out, "%s< %s\n", name, op)
		}
	}
	return out.String()
}

// describe formats ops as script lines and merges consecutive equal ops into one line.
func describe(ops []string) []string {
	var lines []string
	for i := 0; i < len(ops); {
		end := i + 1
		for end < len(ops) && ops[end] == ops[i] {
			end++
		}
		op := ops[i]
		if strings.HasPrefix(op, "INFO ") {
			op = shortInfo(op)
		}
		line := escape([]byte(op))
		if end-i > 1 {
			line = fmt.Sprintf("%dx %s", end-i, line)
		}
		lines = append(lines, line)
		i = end
	}
	return lines
}
