package precheck

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"

	"shoal/node/certs"
	"shoal/node/config"
)

// maxFiles limits the files of one configuration, because links can make a chain of includes endless.
const maxFiles = 10_000

// trial runs the parser on private copies of a server's files. Stand-ins replace the includes, variables and
// certificates that exist only where the server runs.
type trial struct {
	*server
	report *report
	parser Parser

	root      string           // the temporary directory that stands for the server's root
	main      string           // the copy of the configuration file, if there is one
	files     map[string]*file // the originals, by the paths of their copies
	lacksFile bool
	variables []*variable
	settings  *config.Settings // as far as they could be read
}

// prepare copies the configuration file, unless path is empty, and finds its variables.
func (t *trial) prepare(path string) error {
	if err := writeCertificate(t.certificate()); err != nil {
		return fmt.Errorf("create a stand-in certificate: %w", err)
	}
	if path == "" {
		return nil
	}
	t.main = filepath.Join(t.root, t.abs(path))
	if err := t.copyFile(t.abs(path)); err != nil {
		return err
	}
	return t.findVariables()
}

// copyFile copies a file and its includes. The copy of a missing file is empty.
func (t *trial) copyFile(path string) error {
	to := filepath.Join(t.root, path)
	if t.files[to] != nil || len(t.files) == maxFiles {
		return nil
	}
	f := t.open(path)
	if f == nil {
		f, t.lacksFile = &file{name: path}, true
		t.report.addGap("Configuration files that cannot be read here", path)
	}
	t.files[to] = f
	if err := t.write(to); err != nil {
		return err
	}
	for _, name := range config.Includes(f.text) {
		if err := t.copyFile(filepath.Join(filepath.Dir(path), name)); err != nil {
			return err
		}
	}
	return nil
}

// write writes a copy with the current values of its variables.
func (t *trial) write(path string) error {
	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if err == nil {
		err = os.WriteFile(path, []byte(t.substitute(path)), 0o600)
	}
	if err != nil {
		return fmt.Errorf("copy %s: %w", t.files[path].name, err)
	}
	return nil
}

// result is the parser's answer.
type result struct {
	warnings []config.Warning
	err      error
}

func (t *trial) run() result {
	warnings, err := t.parser.Validate(t.main, t.args, func(s *config.Settings) {
		t.settings = s
		for _, f := range []*certs.Files{s.TLS, s.ClusterTLS, s.WebSocketTLS} {
			if f == nil {
				continue
			}
			t.findCertificate(&f.CertFile, &f.KeyFile)
			t.findCertificate(&f.CAFile)
			for i := range f.Certs {
				t.findCertificate(&f.Certs[i].CertFile, &f.Certs[i].KeyFile)
			}
		}
		if s.ClusterTLS != nil && s.ClusterTLS.CertFile == t.certificate() {
			t.report.add(unchecked, missingCertificates).advice = "The one for routes must be valid for both server and client use."
		}
	})
	return result{warnings, err}
}

const missingCertificates = "Certificates that cannot be read here"

// findCertificate changes paths that belong together to local ones, or all of them to the stand-in.
func (t *trial) findCertificate(paths ...*string) {
	name, found := *paths[0], true
	for _, p := range paths {
		if *p == "" {
			return
		}
		if f := t.open(t.abs(*p)); f != nil && f.local {
			*p = f.name
		} else {
			found = false
		}
	}
	if found {
		return
	}
	if f := t.report.add(unchecked, missingCertificates); certificatePath.MatchString(name) {
		f.names[name] = true
	}
	for _, p := range paths {
		*p = t.certificate()
	}
}

// certificatePath matches the usual file names, but neither a guess nor a key that was pasted in place of a name.
var certificatePath = regexp.MustCompile(`^\S+\.[a-z]+$`)

func (t *trial) certificate() string { return filepath.Join(t.root, "stand-in.pem") }

// writeCertificate writes a new certificate and its key to one file.
func writeCertificate(path string) error {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return err
	}
	certificate, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
	if err != nil {
		return err
	}
	key, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return err
	}
	return os.WriteFile(path, slices.Concat(
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})), 0o600)
}

// place converts a position in a copy to one that the user knows.
func (t *trial) place(at config.Position) string {
	switch f := t.files[at.File]; {
	case f == nil:
		return t.name
	case f.generated:
		return f.name
	default:
		return config.Position{File: f.name, Line: at.Line}.String()
	}
}

// withUserPaths converts all positions in a message.
func (t *trial) withUserPaths(text string) string {
	position := regexp.MustCompile(`(` + regexp.QuoteMeta(t.root) + `[^:,]*)(?::(\d+))?(?::\d+)?`)
	return position.ReplaceAllStringFunc(text, func(found string) string {
		m := position.FindStringSubmatch(found)
		line, _ := strconv.Atoi(m[2])
		return t.place(config.Position{File: m[1], Line: line})
	})
}
