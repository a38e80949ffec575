package precheck

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

func isServer(program string) bool { return path.Base(program) == "nats-server" }
func isShell(program string) bool {
	return slices.Contains([]string{"sh", "ash", "bash"}, path.Base(program))
}

// readCommand finds the server's flags in the entry point and the command.
func (c *container) readCommand() {
	p := c.project
	words := slices.Concat(p.words(c.service["entrypoint"]), p.words(c.service["command"]))
	if len(words) > 0 && words[0] == "docker-entrypoint.sh" {
		words = words[1:]
	}
	switch {
	case len(words) == 0:
		c.useImageConfig()
	case strings.HasPrefix(words[0], "-"), isStandIn(words[0]):
		c.args = words
	case isServer(words[0]):
		c.args = words[1:]
		p.needsShell = p.needsShell || c.service["entrypoint"] == nil
	default:
		p.needsShell = true
		if !c.readScript(c.script(words)) {
			p.report.addGap("A command that starts the server in an unknown way", c.name)
		}
	}
}

// useImageConfig selects the file that the image reads by default. A mount may replace it.
func (c *container) useImageConfig() {
	c.args = []string{"-c", imageConfigs[0]}
	for _, name := range imageConfigs {
		if c.inline[name] != nil || c.mounted(name) != "" {
			c.args = []string{"-c", name}
			if strings.Contains(name, "bitnami") {
				c.project.report.add(fails, "shoal does not read "+name+" by default", c.name).advice = "Add command: -c " + name
			}
			return
		}
	}
}

// script returns the text of the shell script that a command runs, or "".
func (c *container) script(words []string) string {
	inline := false
	if isShell(words[0]) {
		for words = words[1:]; len(words) > 0 && strings.HasPrefix(words[0], "-"); words = words[1:] {
			inline = inline || strings.Contains(words[0], "c")
		}
	}
	if len(words) == 0 {
		return ""
	}
	if inline {
		return words[0]
	}
	if f := c.find(c.abs(words[0])); f != nil {
		return strings.ReplaceAll(f.text, `"$@"`, strings.Join(words[1:], " "))
	}
	return ""
}

// hereDocument matches the line that begins to write a file, with the redirections in either order.
var hereDocument = regexp.MustCompile(`cat *(?:> *(\S+) *)?<<-? *(['"]?)(\w+)['"]?(?: *> *(\S+))? *\n`)

// readScript takes the flags and the here-documents from a script. It reports whether the script starts the server.
func (c *container) readScript(script string) bool {
	substitute := func(text string) string { return expand(strings.ReplaceAll(text, `\$`, "$$"), c.env, c.project.unset) }
	for m := hereDocument.FindStringSubmatch(script); m != nil; m = hereDocument.FindStringSubmatch(script) {
		before, rest, _ := strings.Cut(script, m[0])
		text, after, _ := strings.Cut(rest, "\n"+m[3]+"\n")
		if m[2] == "" {
			text = substitute(text)
		}
		name := c.abs(unquote(m[1] + m[4]))
		c.inline[name], script = &file{name: name, text: text}, before+"\n"+after
	}
	for _, words := range slices.Backward(splitScript(substitute(script))) {
		if isServer(words[0]) {
			c.args = words[1:]
			return true
		}
	}
	return false
}

// readBitnamiVariables reports the variables that the scripts in Bitnami's image turn into settings.
func (c *container) readBitnamiVariables() {
	for name, flag := range map[string]string{
		"BIND_ADDRESS": "--addr", "CLIENT_PORT_NUMBER": "--port", "HTTP_PORT_NUMBER": "-m", "HTTPS_PORT_NUMBER": "-ms",
		"CONF_FILE": "-c", "FILENAME": "-c", "LOG_FILE": "--log", "PID_FILE": "--pid",
		"USERNAME": "--user", "PASSWORD": "--pass", "TOKEN": "--auth", "ENABLE_TLS": "--tlscert and --tlskey",
		"ENABLE_CLUSTER": "--cluster", "CLUSTER_PORT_NUMBER": "--cluster", "CLUSTER_USERNAME": "--cluster", "CLUSTER_PASSWORD": "--cluster",
		"CLUSTER_TOKEN": "a password in --cluster", "CLUSTER_ROUTES": "--routes", "CLUSTER_SEED_NODE": "--routes", "EXTRA_ARGS": "as they are",
	} {
		name = "NATS_" + name
		if value := c.env[name] + c.env[name+"_FILE"]; !slices.Contains([]string{"", "no", "false"}, value) {
			c.project.report.add(fails, "shoal ignores the variables of Bitnami's image. Move them to the command", name+" ("+flag+")")
		}
	}
	c.args = append(c.args, splitWords(c.env["NATS_EXTRA_ARGS"])...)
}

// checkHealthCommand finds out which image has the programs that the health check runs.
func (c *container) checkHealthCommand() {
	p, test := c.project, c.service.get("healthcheck.test")
	words := []string{"CMD-SHELL", p.peek(test)}
	if _, ok := test.([]any); ok {
		words = p.words(test)
	}
	if len(words) < 2 || words[1] == "" || c.service.text("healthcheck.disable") == "true" {
		return
	}
	commands := [][]string{words[1:]}
	if words[0] == "CMD-SHELL" {
		commands[0] = []string{"sh", "-c", words[1]}
	}
	if isShell(commands[0][0]) {
		commands = append(commands, splitScript(c.script(commands[0]))...)
	}
	for _, command := range commands {
		program := path.Base(command[0])
		if program == "nc" && slices.ContainsFunc(command, func(arg string) bool { return strings.HasPrefix(arg, "-") && strings.Contains(arg, "z") }) {
			program = "nc -z"
		}
		if slices.Contains([]string{"curl", "nats", "bash", "jq", "pgrep", "nc -z"}, program) {
			p.report.add(fails, "The health check runs "+program+", which no shoal image has", c.name).advice =
				`Use test: ["CMD", "shoal", "health"]`
			return
		}
	}
	p.needsShell = p.needsShell || !isServer(commands[0][0])
}
