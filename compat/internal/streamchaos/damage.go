package streamchaos

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// fileKind is a kind of file that both servers have.
type fileKind struct {
	name, description string
	// pattern matches paths in the stores of shoal and nats-server.
	pattern *regexp.Regexp
}

var fileKinds = []fileKind{
	{"data", "a file of messages", regexp.MustCompile(`\.data$|/streams/.*\.blk$`)},
	{"log", "a file of its raft log", regexp.MustCompile(`/journal-\d+$|/_js_/S-.*\.blk$`)},
	{"state", "its snapshot", regexp.MustCompile(`\.state$|/_js_/S-.*/snapshots/snap`)},
}

// damage is a change to a file.
type damage struct {
	name, description string
	apply             func(path string, content []byte, offset int) error
}

var damages = []damage{
	{"flip", "a flipped bit in %s", func(path string, content []byte, offset int) error {
		content[offset] ^= 4
		return os.WriteFile(path, content, 0)
	}},
	{"cut", "%s cut short", func(path string, _ []byte, offset int) error { return os.Truncate(path, int64(offset)) }},
	{"missing", "%s missing", func(path string, _ []byte, _ int) error { return os.Remove(path) }},
}

// damage hits an acknowledged message in the log, because parts of a log are not in use. In other files, it hits the
// middle of the largest.
func (r *run) damage(d damage, kind fileKind) {
	n := r.leader()
	r.await("a file to damage", func() (err error) {
		_, _, _, err = findTarget(r.store(n.Name), kind.pattern, nil)
		return err
	})
	var marker []byte
	if kind.name == "log" {
		marker = label(r.load.progress.latestID())
		r.sleep(loadTime / 4)
	}
	r.kill(n)
	path, content, offset, err := findTarget(r.store(n.Name), kind.pattern, marker)
	r.step(fmt.Sprintf("%s %s at byte %d of %d", d.name, path, offset, len(content)), func() error {
		if err != nil {
			return err
		}
		return d.apply(path, content, offset)
	})
	r.start(n)
}

// findTarget returns the position of marker in the matching files, or else the middle of the largest of them.
func findTarget(store string, pattern *regexp.Regexp, marker []byte) (path string, content []byte, offset int, err error) {
	err = filepath.WalkDir(store, func(name string, _ os.DirEntry, err error) error {
		if err != nil || !pattern.MatchString(strings.TrimPrefix(name, store)) {
			return err
		}
		data, err := os.ReadFile(name)
		if i := bytes.Index(data, marker); i > 0 {
			path, content, offset = name, data, i
			return filepath.SkipAll
		}
		if len(data) > len(content) {
			path, content, offset = name, data, len(data)/2
		}
		return err
	})
	if err == nil && path == "" {
		err = fmt.Errorf("%w: no file matches %v", ErrSetup, pattern)
	}
	return path, content, offset, err
}
