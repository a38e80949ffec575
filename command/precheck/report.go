package precheck

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"shoal/command/console"
)

// section is a part of the report, named by its heading.
type section string

const (
	fails     section = "Does not work"
	differs   section = "Works differently"
	unchecked section = "Not checked"
	next      section = "Next"
)

// maxNames is the number of names that a finding shows without --all.
const maxNames = 5

// finding is one item of the report.
type finding struct {
	section section
	text    string
	names   map[string]bool // the places, clients or streams that it is about
	advice  string
}

// report collects the result of a check.
type report struct {
	subject    string // what was checked
	works      []string
	findings   []*finding
	streams    bool // streams have to be imported
	incomplete bool // a whole file or server was out of reach
	all        bool // show all names
}

// add adds a finding. If there is one with the same text, it only adds the names.
func (r *report) add(s section, text string, names ...string) *finding {
	i := slices.IndexFunc(r.findings, func(f *finding) bool { return f.section == s && f.text == text })
	if i < 0 {
		i = len(r.findings)
		r.findings = append(r.findings, &finding{section: s, text: text, names: make(map[string]bool)})
	}
	for _, name := range names {
		r.findings[i].names[name] = true
	}
	return r.findings[i]
}

// addGap records something unchecked that may hide any feature.
func (r *report) addGap(text string, names ...string) {
	r.incomplete = true
	r.add(unchecked, text, names...)
}

// addWorking lists a feature that works, if it is used.
func (r *report) addWorking(feature string, used bool) {
	if used && !slices.Contains(r.works, feature) {
		r.works = append(r.works, feature)
	}
}

// Missing features that have advice, in the words of package config.
const (
	leafNodes = "leaf nodes"
	gateways  = "gateways"
	mqtt      = "MQTT"
	operators = "operators and their JWTs"
	callouts  = "callouts"
)

// addMissing records the users of a feature that shoal lacks.
func (r *report) addMissing(feature string, names ...string) {
	var advice string
	switch feature {
	case leafNodes:
		advice = "A nats-server without JetStream can stay in the cluster to serve them."
	case gateways:
		advice = "Make one cluster of all servers, or stay with nats-server."
	case mqtt:
		advice = "Keep a separate nats-server for these clients."
	case operators, "account resolver", "JWTs":
		feature, advice = operators, "Define the accounts and users in the file instead. A server without users admits everybody."
	case callouts:
		feature, advice = "auth callouts", "Define the users in the file instead."
	}
	r.add(fails, "shoal has no "+feature, names...).advice = advice
}

// addSteps says how to go on. replace is the way for servers without streams, and beside starts shoal next to
// servers with streams.
func (r *report) addSteps(replace, beside string) {
	if r.count(fails) > 0 {
		r.add(next, "Remove or replace what does not work, and check again")
	}
	if !r.streams {
		r.add(next, replace)
		return
	}
	r.add(differs, "Streams sync before each acknowledgement, so a publisher that waits for each one is slower")
	r.add(next, "shoal does not read the stream files of nats-server. "+beside+
		", and copy the streams with shoal stream import (docs/migration.md)")
}

func (r *report) count(s section) (n int) {
	for _, f := range r.findings {
		if f.section == s {
			n++
		}
	}
	return n
}

// err returns the error that sets the exit status.
func (r *report) err() error {
	switch {
	case r.count(fails) > 0:
		return ErrUnsupported
	case r.incomplete:
		return errors.New("the check is incomplete, see what was not checked")
	}
	return nil
}

func (r *report) verdict() string {
	switch n := r.count(fails); {
	case n == 1:
		return "1 thing does not work with shoal."
	case n > 1:
		return fmt.Sprintf("%d things do not work with shoal.", n)
	case r.incomplete:
		return "Too much is missing to tell whether it works with shoal."
	case r.count(unchecked) > 0:
		return "Everything that was checked works with shoal."
	}
	return "Everything works with shoal."
}

// String lays the report out for a terminal.
func (r *report) String() string {
	var b strings.Builder
	console.Paragraph(&b, "", 0, printable(r.subject)+".")
	b.WriteString(r.verdict() + "\n\n")
	if len(r.works) > 0 {
		console.Paragraph(&b, "Works:", len("Works: "), strings.Join(r.works, ", ")+".")
	}
	for _, s := range []section{fails, differs, unchecked, next} {
		if r.count(s) > 0 {
			b.WriteString(string(s) + ":\n")
		}
		for _, f := range r.findings {
			if f.section == s {
				console.Paragraph(&b, "  -", 4, printable(f.sentence(r.all)))
			}
		}
	}
	return b.String()
}

func (f *finding) sentence(all bool) string {
	text, names := f.text, slices.Sorted(maps.Keys(f.names))
	switch {
	case len(names) > maxNames && !all:
		text += fmt.Sprintf(": %s and %d more (see --all)", strings.Join(names[:maxNames], ", "), len(names)-maxNames)
	case len(names) > 0:
		text += ": " + strings.Join(names, ", ")
	}
	if !strings.HasSuffix(text, "?") {
		text += "."
	}
	return text + " " + f.advice
}

// printable replaces control characters, because clients choose their own names.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, text)
}
