package usage

import (
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"shoal/command/cmdline"
	"shoal/command/console"
)

// completionCommand is `shoal completion`.
func completionCommand(std console.Streams) *cli.Command {
	return &cli.Command{
		Name:      "completion",
		Usage:     "print tab completion for bash, zsh or fish",
		ArgsUsage: "SHELL",
		Description: "The .deb and .rpm packages install the completions. Without them, add a line to the shell's start file:\n" +
			"bash: eval \"$(shoal completion bash)\"\n" +
			"zsh, after compinit: eval \"$(shoal completion zsh)\"\n" +
			"fish: shoal completion fish | source",
		Action: func(c *cli.Context) error {
			if err := cmdline.ExactArgs(c, 1); err != nil {
				return err
			}
			script := map[string]func([]menu) string{"bash": bashScript, "zsh": zshScript, "fish": fishScript}[c.Args().First()]
			if script == nil {
				return fmt.Errorf("%q is not a known shell, use bash, zsh or fish", c.Args().First())
			}
			_, err := io.WriteString(std.Out, script(menus(c.App, "", c.App.Flags, c.App.Commands)))
			return err
		},
	}
}

// A menu is what may follow a command. Where it offers nothing, the shell completes file names.
type menu struct {
	path  string   // the command and its action, each followed by a space; empty for the server
	words []choice // valid directly after path
	flags []choice // valid anywhere after path
}

type choice struct{ word, usage string }

// menus returns the menus of the commands below path, and then that of path. The shell takes the first that matches.
func menus(app *cli.App, path string, flags []cli.Flag, commands []*cli.Command) (all []menu) {
	m := menu{path: path}
	for _, c := range commands {
		if !c.Hidden {
			all = append(all, menus(app, path+c.Name+" ", c.Flags, c.Subcommands)...)
			m.words = append(m.words, choice{c.Name, c.Usage})
		}
	}
	switch path {
	case "help ":
		m.words = []choice{{allHelp, "all server flags"}}
		for _, c := range app.VisibleCommands() {
			m.words = append(m.words, choice{c.Name, c.Usage})
		}
	case "completion ":
		m.words = []choice{{word: "bash"}, {word: "zsh"}, {word: "fish"}}
	}
	for _, f := range visibleFlags(flags) {
		text, _ := splitUsage(f.GetUsage())
		text, _, _ = strings.Cut(text, ";")
		for _, name := range f.Names() {
			m.flags = append(m.flags, choice{Dashed(name), text})
		}
	}
	m.flags = append(m.flags, choice{"--help", "show help"})
	return append(all, m)
}

// cases writes each menu with a layout that takes the path, the words and the flags.
func cases(menus []menu, layout string, format func(choice) string) string {
	list := func(choices []choice) string {
		var texts []string
		for _, c := range choices {
			texts = append(texts, format(c))
		}
		return strings.Join(texts, " ")
	}
	var b strings.Builder
	for _, m := range menus {
		fmt.Fprintf(&b, layout, m.path, list(m.words), list(m.flags))
	}
	return b.String()
}

func bashScript(menus []menu) string {
	return `_shoal() {
	local typed= word next= flags= current=${COMP_WORDS[COMP_CWORD]}
	for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do typed+="$word "; done
	case $typed in
` + cases(menus, "\t'%[1]s'*) [[ $typed == '%[1]s' ]] && next='%s'; flags='%s' ;;\n", func(c choice) string { return c.word }) + `	esac
	[[ $current == -* ]] && next=$flags
	COMPREPLY=($(compgen -W "$next" -- "$current"))
}
complete -o default -F _shoal shoal
`
}

func zshScript(menus []menu) string {
	format := func(c choice) string { return "'" + c.word + ":" + strings.ReplaceAll(c.usage, "'", `'\''`) + "'" }
	return `#compdef shoal
_shoal() {
	local typed= word
	local -a next flags
	for word in ${words[2,CURRENT-1]}; do typed+="$word "; done
	case $typed in
` + cases(menus, "\t'%[1]s'*) [[ $typed == '%[1]s' ]] && next=(%s); flags=(%s) ;;\n", format) + `	esac
	[[ $PREFIX == -* ]] && next=($flags)
	if (($#next)); then _describe shoal next; else _files; fi
}
if [[ $funcstack[1] == _shoal ]]; then _shoal; else compdef _shoal shoal; fi
`
}

func fishScript(menus []menu) string {
	escape := strings.NewReplacer(`\`, `\\`, "'", `\'`)
	format := func(c choice) string { return c.word + `\t'` + escape.Replace(c.usage) + "'" }
	return `function __shoal_choices
	set -l words (commandline -opc)
	set -e words[1]
	set -l typed (string join ' ' -- $words '')
	set -l next
	set -l flags
	switch "$typed"
` + cases(menus, "\tcase '%[1]s*'; test \"$typed\" = '%[1]s'; and set next %s; set flags %s\n", format) + `	end
	string match -q -- '-*' (commandline -ct); and set next $flags
	set -q next[1]; and printf '%s\n' $next
end
complete -c shoal -f -n '__shoal_choices >/dev/null' -a '(__shoal_choices)'
`
}
