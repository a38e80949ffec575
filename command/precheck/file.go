package precheck

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"shoal/command/console"
)

// maxFileSize is far above the size of any configuration.
const maxFileSize = 16 << 20

// file is a file that a server would read.
type file struct {
	name      string // for the report
	text      string
	local     bool // name is its path on this machine
	generated bool // its line numbers mean nothing to the user
}

// localFile reads a regular file of this machine. It returns nil if that fails.
func localFile(path string) *file {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || info.Size() > maxFileSize {
		return nil
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return nil
	}
	return &file{name: path, text: string(data), local: true}
}

// readInput reads the file that the user has named, which may be a pipe.
func readInput(path string, stdin io.Reader) (*file, error) {
	name, in := "standard input", stdin
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return nil, fmt.Errorf("%s: cannot be read: %w", path, console.Cause(err))
		}
		defer f.Close()
		name, in = path, f
	}
	data, err := io.ReadAll(io.LimitReader(in, maxFileSize+1))
	text := string(data)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: cannot be read: %w", name, console.Cause(err))
	case len(text) > maxFileSize || strings.Contains(text, "\x00"):
		return nil, noConfiguration(name, "it is not a text file, or too large")
	}
	return &file{name: name, text: text}, nil
}

// noConfiguration returns the error for a file of an unknown kind.
func noConfiguration(name, reason string) error {
	return fmt.Errorf("%s: %s. The check needs a server configuration with a key such as port or jetstream, a compose file "+
		"with services, or Helm values with config or nats", name, reason)
}

// installation is what a file describes.
type installation struct {
	kind            string
	servers         []*server
	replace, beside string // see [report.addSteps]
}

// The ways to go on for servers that run directly on machines.
const (
	replaceServers = "Replace one server at a time: shoal takes the same file and flags, and joins the same cluster (docs/service.md)"
	besideServers  = "Start shoal beside the old servers, outside their cluster"
)

// checkFile checks the servers that a file describes.
func checkFile(r *report, parser Parser, path string, stdin io.Reader) error {
	f, err := readInput(path, stdin)
	if err != nil {
		return err
	}
	in, err := describe(r, f)
	if err != nil {
		return err
	}
	r.subject = f.name + ": " + in.kind
	for _, s := range in.servers {
		if err := s.check(r, parser); err != nil {
			return err
		}
	}
	r.addSteps(in.replace, in.beside)
	return nil
}

// describe recognizes the kind of a file by its content. Many server configurations are valid YAML as well.
func describe(r *report, f *file) (*installation, error) {
	documents, err := parseYAML(f.text)
	if len(documents) > 0 {
		switch top := documents[0]; {
		case top.tree("services") != nil && top.tree("nats") == nil:
			return describeCompose(r, f, top)
		case top.text("kind") != "":
			return describeManifests(r, f, documents)
		default:
			if in, err := describeHelm(r, f, top); !errors.Is(err, errNoValues) {
				return in, err
			}
		}
	}
	if ext := filepath.Ext(f.name); ext == ".yml" || ext == ".yaml" {
		if err != nil {
			return nil, fmt.Errorf("%s: %w%s", f.name, err, templateHint(f))
		}
		return nil, noConfiguration(f.name, "it has no settings of a NATS server")
	}
	dir, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	s := &server{name: f.name, args: []string{"-c", f.name}, dir: dir, input: f}
	s.open = func(path string) *file {
		if path == s.abs(f.name) {
			return f
		}
		return localFile(strings.TrimPrefix(path, dir+string(filepath.Separator)))
	}
	return &installation{"a server configuration", []*server{s}, replaceServers, besideServers}, nil
}

// templateHint returns advice for a file that cannot be parsed, if it looks like a template.
func templateHint(f *file) string {
	if strings.Contains(f.text, "{{") || strings.Contains(f.text, "${") || strings.Contains(f.text, "<%") {
		return " (if it is a template, render it first)"
	}
	return ""
}
