package precheck

import (
	"fmt"
	"hash/crc32"
	"regexp"
	"strings"
)

// shellToken matches a comment, a separator, a redirection or a word. shellQuoting matches the quoted parts of a word.
var (
	shellToken   = regexp.MustCompile(`(?s)#[^\n]*|[;&|\n]|\d?[<>]+&? *[^\s;&|]*|(?:'[^']*'|"(?:\\.|[^"\\])*"|\\.|[^\s;&|<>])+`)
	shellWord    = regexp.MustCompile(`(?s)(?:'[^']*'|"(?:\\.|[^"\\])*"|\\.|\S)+`)
	shellQuoting = regexp.MustCompile(`(?s)'[^']*'|"(?:\\.|[^"\\])*"|\\.`)
)

// splitWords splits a command as compose does: with the quotes of a shell, but without its operators.
func splitWords(command string) []string {
	words := shellWord.FindAllString(strings.ReplaceAll(command, "\\\n", " "), -1)
	for i := range words {
		words[i] = unquote(words[i])
	}
	return words
}

// splitScript returns the words of each simple command in a shell script, from the program's name on.
func splitScript(script string) (commands [][]string) {
	var words []string
	for _, token := range append(shellToken.FindAllString(strings.ReplaceAll(script, "\\\n", " "), -1), ";") {
		switch {
		case strings.Contains(";&|\n", token):
			if len(words) > 0 {
				commands, words = append(commands, words), nil
			}
		case notAWord.MatchString(token), len(words) == 0 && beforeProgram.MatchString(token):
		default:
			words = append(words, unquote(token))
		}
	}
	return commands
}

var (
	notAWord      = regexp.MustCompile(`^(#|\d?[<>])`)
	beforeProgram = regexp.MustCompile(`^(\w+=|(exec|if|then|else|do)$)`)
)

func unquote(word string) string {
	return shellQuoting.ReplaceAllStringFunc(word, func(part string) string {
		switch part[0] {
		case '\\':
			return part[1:]
		case '"':
			return strings.NewReplacer(`\"`, `"`, `\\`, `\`).Replace(part[1 : len(part)-1])
		}
		return part[1 : len(part)-1]
	})
}

// expansion matches an escaped dollar sign, $NAME, ${NAME} and ${NAME:-default} with its relatives.
var expansion = regexp.MustCompile(`\$\$|\$([A-Za-z_]\w*)|\$\{(\w+)(?:(:?)([-?+])((?:[^{}]|\{[^{}]*\})*))?\}`)

// expand replaces the variables in text. It calls unset for each one without a value, and inserts a stand-in.
func expand(text string, env map[string]string, unset func(name string)) string {
	return expansion.ReplaceAllStringFunc(text, func(found string) string {
		m := expansion.FindStringSubmatch(found)
		name, operator := m[1]+m[2], m[4]
		value, set := env[name]
		set = set && (value != "" || m[3] == "")
		switch {
		case name == "":
			return "$"
		case operator == "-" && !set, operator == "+" && set:
			return expand(m[5], env, unset)
		case set, operator == "+":
			return value
		}
		unset(name)
		return fmt.Sprint(firstStandIn + crc32.ChecksumIEEE([]byte(name))%1000)
	})
}

// firstStandIn begins the range of numbers that replace unset variables. A number is valid as a port, a name,
// a password and a part of a URL.
const firstStandIn = 63000

var isStandIn = regexp.MustCompile(`^63\d{3}$`).MatchString

// readEnvFile adds the variables in a file of NAME=value lines to env, if the file exists.
func readEnvFile(path string, env map[string]string) {
	f := localFile(path)
	if f == nil {
		return
	}
	for line := range strings.Lines(f.text) {
		if name, value, ok := strings.Cut(strings.TrimPrefix(line, "export "), "="); ok {
			value, _, _ = strings.Cut(value, " #")
			env[strings.TrimSpace(name)] = unquote(strings.TrimSpace(value))
		}
	}
}
