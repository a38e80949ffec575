package command

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"shoal/command/console"
)

// portsFile lists the addresses of all listeners. Scripts read it to find a server that uses random ports.
type portsFile struct {
	path      string
	temporary *os.File
}

// portURLs is the content of a ports file. A listener that is off has no key.
type portURLs struct {
	NATS       []string `json:"nats,omitempty"`
	Monitoring []string `json:"monitoring,omitempty"`
	Cluster    []string `json:"cluster,omitempty"`
	Profile    []string `json:"profile,omitempty"`
	WebSocket  []string `json:"websocket,omitempty"`
}

// openPortsFile checks that dir is writable. The file stays hidden until [portsFile.write].
func openPortsFile(dir string) (*portsFile, error) {
	name := fmt.Sprintf("%s_%d.ports", filepath.Base(os.Args[0]), os.Getpid())
	temporary, err := os.CreateTemp(dir, "."+name+".*")
	if err != nil {
		return nil, fmt.Errorf("--ports_file_dir: cannot write to %s: %w", dir, console.Cause(err))
	}
	return &portsFile{path: filepath.Join(dir, name), temporary: temporary}, nil
}

// write stores urls atomically.
func (p *portsFile) write(urls portURLs) error {
	content, err := json.Marshal(urls)
	if err == nil {
		_, err = p.temporary.Write(content)
	}
	err = errors.Join(err, p.temporary.Chmod(0o644), p.temporary.Close())
	if err == nil {
		err = os.Rename(p.temporary.Name(), p.path)
	}
	if err != nil {
		return fmt.Errorf("--ports_file_dir: cannot write %s: %w", p.path, console.Cause(err))
	}
	return nil
}

// remove deletes the file, written or not.
func (p *portsFile) remove() {
	p.discard()
	os.Remove(p.path)
}

// discard removes the temporary file.
func (p *portsFile) discard() {
	p.temporary.Close()
	os.Remove(p.temporary.Name())
}
