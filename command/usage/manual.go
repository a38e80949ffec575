package usage

import (
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"
)

const manualHead = `.TH SHOAL 1 "" "shoal %s" "User Commands"
.nh
.ad l
.SH NAME
shoal \- %s
.SH SYNOPSIS
.B shoal
[FLAGS]
.br
.B shoal
COMMAND [FLAGS] ARGUMENTS
.SH DESCRIPTION
Without a command, shoal runs a server.
The commands talk to a running server.
Through a link named
.BR nats\-server ,
shoal takes the place of that program in scripts.
.PP
%s
`

const manualTail = `.SH FILES
.TP
.I /etc/shoal/shoal.conf
the configuration of the service
.TP
.I /var/lib/shoal
the streams of the service
.TP
.I /usr/share/doc/shoal
the documentation
.SH EXIT STATUS
A command that fails prints the reason and exits with status 1.
`

// manual returns the manual page in the format of man(7).
func manual(app *cli.App) string {
	var b strings.Builder
	fmt.Fprintf(&b, manualHead, app.Version, app.Usage, notation)
	b.WriteString(".SH SERVER FLAGS\n")
	category := ""
	for _, f := range visibleFlags(app.Flags) {
		if f.GetCategory() != category {
			category = f.GetCategory()
			fmt.Fprintf(&b, ".SS %s\n", roff(category))
		}
		b.WriteString(manualFlag(f))
	}
	b.WriteString(".SH COMMANDS\n")
	described := make(map[string]string)
	for _, c := range app.VisibleCommands() {
		manualCommand(&b, "shoal", c, described)
	}
	return b.String() + manualTail
}

// manualCommand writes the sections of a command and its actions. Many commands share a category of flags, so
// described maps the text of a category to the first command that has it.
func manualCommand(b *strings.Builder, parent string, c *cli.Command, described map[string]string) {
	name := parent + " " + c.Name
	fmt.Fprintf(b, ".SS %s\n%s\n", roff(name+" "+c.ArgsUsage), roff(c.Usage))
	for text := range strings.Lines(c.Description) {
		fmt.Fprintf(b, ".PP\n%s\n", roff(text))
	}
	for flags := visibleFlags(c.Flags); len(flags) > 0; {
		category, text := flags[0].GetCategory(), ""
		for ; len(flags) > 0 && flags[0].GetCategory() == category; flags = flags[1:] {
			text += manualFlag(flags[0])
		}
		if first, ok := described[text]; ok && category != "" {
			fmt.Fprintf(b, ".PP\n%s flags: as for \\fB%s\\fR.\n", roff(category), roff(first))
			continue
		}
		described[text] = name
		b.WriteString(text)
	}
	for _, action := range c.VisibleCommands() {
		manualCommand(b, name, action, described)
	}
}

func manualFlag(f documentedFlag) string {
	name, text := describeFlag(f)
	return fmt.Sprintf(".TP\n\\fB%s\\fR\n%s\n", roff(name), roff(text))
}

// roff escapes one line of text.
func roff(text string) string {
	text = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, `"`, `\(dq`, "~", `\(ti`).Replace(strings.TrimSpace(text))
	if strings.HasPrefix(text, ".") {
		return `\&` + text
	}
	return text
}
