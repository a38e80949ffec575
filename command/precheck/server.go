package precheck

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"shoal/node"
	"shoal/node/auth"
	"shoal/node/config"
)

// Parser reads flags and files with the code that starts a server.
type Parser interface {
	// ParseFlags returns the configuration file that args name, and the arguments that follow the flags.
	ParseFlags(args []string) (file string, rest []string, err error)
	// Validate checks a file and flags as `shoal -t --ignore_unsupported` does. file may be empty. Validate calls
	// adapt before it opens the files that the settings name.
	Validate(file string, args []string, adapt func(*config.Settings)) ([]config.Warning, error)
}

// server describes how one nats-server is started.
type server struct {
	name  string
	args  []string
	env   map[string]string
	dir   string                  // the working directory
	open  func(path string) *file // finds a file by its absolute path on the server, or returns nil
	input *file                   // set if the user has named the configuration file itself
}

// abs returns an absolute path on the server.
func (s *server) abs(path string) string {
	if filepath.IsAbs(path) {
		return filepath.Clean(path)
	}
	return filepath.Join(cmp.Or(s.dir, "/"), path)
}

// check adds to r what shoal would make of the server's flags and files.
func (s *server) check(r *report, parser Parser) error {
	path, err := s.parseFlags(parser)
	if err != nil {
		r.add(fails, s.name+": "+err.Error())
		r.addGap("The remaining settings", s.name)
		return nil
	}
	dir, err := os.MkdirTemp("", "shoal-check-")
	if err != nil {
		return fmt.Errorf("the check needs a temporary directory, set TMPDIR: %w", err)
	}
	defer os.RemoveAll(dir)
	t := &trial{server: s, report: r, parser: parser, root: dir, files: make(map[string]*file)}
	if err := t.prepare(path); err != nil {
		return err
	}
	result, err := t.runWithGuesses()
	if err != nil {
		return err
	}
	t.reportWarnings(result.warnings)
	t.reportErrors(result.err)
	if t.settings != nil {
		reportFeatures(r, t.settings)
	}
	return nil
}

// parseFlags returns the path of the configuration file. It drops unset variables that stand for further flags.
func (s *server) parseFlags(parser Parser) (string, error) {
	for {
		path, rest, err := parser.ParseFlags(s.args)
		if err != nil || len(rest) == 0 {
			return path, err
		}
		i := len(s.args) - len(rest)
		if !isStandIn(rest[0]) {
			return "", fmt.Errorf("argument %d is neither a flag nor the value of one", i+1) // it may be a secret
		}
		s.args = slices.Delete(s.args, i, i+1)
	}
}

func (t *trial) reportWarnings(warnings []config.Warning) {
	for _, w := range warnings {
		_, feature, isFeature := strings.Cut(w.Unsupported, ": shoal has no ")
		switch {
		case isFeature:
			t.report.addMissing(feature, t.place(w.Position))
		case w.Unsupported != "":
			t.report.add(fails, t.place(w.Position)+": "+w.Unsupported)
		case !t.hasGuess(w.Position):
			t.report.add(differs, t.place(w.Position)+": "+w.Text)
		}
	}
}

func (t *trial) reportErrors(err error) {
	if err == nil {
		return
	}
	for _, line := range strings.Split(err.Error(), "\n") {
		text := t.withUserPaths(line)
		if !strings.HasPrefix(line, t.root) {
			text = t.name + ": " + text
		}
		if strings.Contains(text, "system_account") && t.settings != nil {
			if _, inJWT := t.settings.Position("operator"); inJWT {
				continue
			}
		}
		if t.lacksFile && (strings.Contains(text, "there is no") || strings.Contains(text, "system_account")) {
			t.report.add(unchecked, text).advice = "A file that is missing here may define it."
			continue
		}
		if f := t.report.add(fails, text); strings.HasSuffix(text, "64MB, not a string") && strings.HasSuffix(t.main, chartConfig) {
			f.advice = "In the values, write it like << 64MB >>."
		}
	}
}

var templateValue = regexp.MustCompile(`[:=] *\{\{`)

// checkInput returns an error if the file that the user has named is not a configuration at all. keys and err
// come from [config.Inspect].
func (t *trial) checkInput(keys int, err error) error {
	var syntax *config.Error
	switch {
	case t.input == nil:
	case errors.As(err, &syntax):
		return noConfiguration(t.place(syntax.Position), t.withUserPaths(syntax.Text)+templateHint(t.input))
	case err != nil && templateValue.MatchString(t.input.text):
		return fmt.Errorf("%s: is a template, render it first", t.name)
	case keys == 0 && !t.lacksFile:
		return noConfiguration(t.name, "it has no settings of a NATS server")
	}
	return nil
}

// reportFeatures lists the features in use, and those entries of docs/differences.md that can lock clients out
// although the parser has no objection.
func reportFeatures(r *report, s *config.Settings) {
	o := &s.Node
	r.streams = r.streams || o.JetStream.Enabled
	r.addWorking("core NATS", true)
	r.addWorking("clustering", o.Cluster.Port != 0)
	r.addWorking("JetStream", o.JetStream.Enabled)
	r.addWorking("TLS", s.TLS != nil || s.ClusterTLS != nil || s.WebSocketTLS != nil)
	r.addWorking("WebSocket", o.WebSocket != nil)
	r.addWorking("logins", s.HasAuth())
	r.addWorking("permissions", slices.ContainsFunc(s.Auth.Users, func(u auth.User) bool { return u.Permissions != nil }))
	_, accounts := s.Position("accounts")
	r.addWorking("accounts", accounts)
	r.addWorking("monitoring", !s.Monitor.Optional && (s.Monitor.Port != 0 || s.Monitor.HTTPSPort != 0))

	if o.WebSocket != nil && o.WebSocket.Host == "" && o.Host != node.DefaultHost {
		r.add(differs, "WebSocket listens on the host for clients, not on all addresses; websocket { host } changes that")
	}
	if s.Auth.MapCertificates {
		r.add(differs, "With verify_and_map, a user who is named by a certificate's subject needs all attributes of that subject")
	}
	for _, u := range s.Auth.Users {
		if u.Permissions != nil && slices.ContainsFunc(u.Permissions.Subscribe.Allow, func(p string) bool { return strings.HasSuffix(p, "*") }) {
			r.add(differs, `The permission "a.*" does not allow a subscription to "a.>". Users with such a permission`, cmp.Or(u.Name, u.NKey))
		}
	}
}
