package pages

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// command is a command on a page.
type command struct {
	line    int
	chapter string // the last heading of the second level
	machine string
	text    string
	output  []string
}

var (
	prompt       = regexp.MustCompile(`^([a-z][\w-]*)?[$#] (.*)`)
	hereDocument = regexp.MustCompile(`<<'?(\w+)'?(\n|$)`)
	// looksTyped recognizes commands in the first line of a block that names no language.
	looksTyped = regexp.MustCompile(`^([\w-]*\$ |[\w-]+# |scripts/|\./|([A-Z_]+=\S* )*(bin/shoal|shoal|nats|nats-server|go|curl|docker|kubectl|helm|systemctl|sudo|apt|export|cd)( \S|$))`)
)

// commandsOf returns the commands in the fenced and the indented code blocks of a page.
func commandsOf(page string) (commands []command) {
	lines, chapter := strings.Split(page, "\n"), ""
	for i := 0; i < len(lines); i++ {
		text := strings.TrimLeft(lines[i], " ")
		indent := lines[i][:len(lines[i])-len(text)]
		language, fenced := strings.CutPrefix(text, "```")
		first := i
		switch {
		case fenced:
			first++
			for i++; i < len(lines) && strings.TrimSpace(lines[i]) != "```"; {
				i++
			}
		case len(indent) >= 4 && i > 0 && lines[i-1] == "":
			for language = ""; i < len(lines) && strings.HasPrefix(lines[i], indent); {
				i++
			}
		case strings.HasPrefix(lines[i], "## "):
			chapter = text[3:]
		}
		var block []string
		for _, line := range lines[first:i] {
			block = append(block, strings.TrimPrefix(line, indent))
		}
		for _, c := range parseBlock(language, block) {
			c.line, c.chapter = first+c.line+1, chapter
			commands = append(commands, c)
		}
	}
	return commands
}

// parseBlock returns the commands of a block. In a block with prompts, the other lines are output.
func parseBlock(language string, lines []string) (commands []command) {
	isShell := slices.Contains([]string{"console", "sh", "bash", "shell"}, language)
	if len(lines) == 0 || !isShell && (language != "" && language != "text" || !looksTyped.MatchString(lines[0])) {
		return nil
	}
	prompts := prompt.MatchString(lines[0]) && (language == "console" || lines[0][0] != '#')
	for i, line := range lines {
		m, last := prompt.FindStringSubmatch(line), len(commands)-1
		switch {
		case last >= 0 && continues(commands[last].text):
			commands[last].text += "\n" + line
		case prompts && m != nil:
			commands = append(commands, command{line: i, machine: cmp.Or(m[1], "a"), text: m[2]})
		case strings.TrimSpace(line) == "":
		case prompts:
			commands[last].output = append(commands[last].output, line)
		case line[0] != '#':
			commands = append(commands, command{line: i, machine: "a", text: line})
		}
	}
	return commands
}

func continues(text string) bool {
	m := hereDocument.FindStringSubmatch(text)
	return strings.HasSuffix(text, `\`) || m != nil && !strings.HasSuffix(text, "\n"+m[1])
}

// figure matches a number, a time, an address or a duration.
var figure = regexp.MustCompile(`\d(?:[\d.,:/]*\d)?(?:[hm]\d+)*(?: ?[nµum]?s\b|[hkmM]\b)?`)

// missingLine returns the first shown line that is not in the output, in order, or "". An ellipsis matches any
// text, and spacing does not matter. Figures may differ, except for single digits unless anyFigure is set.
func missingLine(shown []string, output string, anyFigure bool) string {
	rest := strings.Split(output, "\n")
	for _, line := range shown {
		pattern := strings.Join(strings.Fields(line), " ")
		if pattern == "…" || pattern == "..." {
			continue
		}
		pattern = figure.ReplaceAllStringFunc(pattern, func(f string) string {
			if len(f) == 1 && !anyFigure {
				return f
			}
			return "\x00"
		})
		pattern = strings.NewReplacer("…", ".*", "\x00", figure.String()).Replace(regexp.QuoteMeta(pattern))
		matches := regexp.MustCompile(`^(\[\d+\] \S+ \S+ )?` + pattern + `$`).MatchString // a page may omit the start of a log line
		i := slices.IndexFunc(rest, func(got string) bool { return matches(strings.Join(strings.Fields(got), " ")) })
		if i < 0 {
			return line
		}
		rest = rest[i+1:]
	}
	return ""
}

func TestCommandsOf(t *testing.T) {
	for page, want := range map[string]string{
		"## A\n~console\nb$ x \\\n y\nout\n# z\n~":  "[{3 A b x \\\n y [out]} {6 A a z []}]",
		"~console\n$ cat <<'E'\n# no\nE\n~":         "[{2  a cat <<'E'\n# no\nE []}]",
		"  ~sh\n  # comment\n  x\n  ~":              "[{3  a x []}]",
		"text\n\n    shoal pub\n    x\n\n~\n$ y\n~": "[{3  a shoal pub []} {4  a x []} {7  a y []}]",
		"~\n# comment\nport: 1\n~\n~go\ngo f()\n~":  "[]",
	} {
		if got := fmt.Sprint(commandsOf(strings.ReplaceAll(page, "~", "```"))); got != want {
			t.Errorf("%q has %q, want %q", page, got, want)
		}
	}
}

func TestMissingLine(t *testing.T) {
	for shown, want := range map[string]string{
		"1 sent  in 1m02s\n...\nby …": "", "2 sent in 3 ms": "2 sent in 3 ms", "by you\n1 …": "1 …", "by": "by",
	} {
		if got := missingLine(strings.Split(shown, "\n"), "1 sent in 3 ms\nby you\n", false); got != want {
			t.Errorf("%q lacks %q, want %q", shown, got, want)
		}
	}
}
