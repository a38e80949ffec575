package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

// program is shoal, compiled for one target.
type program struct {
	system, arch string
	binary       file
	modules      string // a line with the path, version and checksum of each module in the binary
	licenses     tree
}

// goFor returns a go command for a target.
func goFor(target string, args ...string) *exec.Cmd {
	system, arch, _ := strings.Cut(target, "/")
	cmd := exec.Command("go", args...)
	cmd.Env = append(os.Environ(), "GOOS="+system, "GOARCH="+arch)
	return cmd
}

// compile builds shoal and returns its path. scripts/release has set the environment that makes it static.
func (r *release) compile(target string) (string, error) {
	path := filepath.Join("bin", target, "shoal")
	ldflags := "-ldflags=-s -w -X shoal/node.Version=" + r.version + " -X main.version=" + r.version
	_, err := output(goFor(target, "build", ldflags, "-o", path, "."))
	return path, err
}

func (r *release) program(target string) (*program, error) {
	path, err := r.compile(target)
	if err != nil {
		return nil, err
	}
	p := &program{binary: file{mode: 0o755}}
	p.system, p.arch, _ = strings.Cut(target, "/")
	if p.binary.data, err = os.ReadFile(path); err != nil {
		return nil, err
	}
	list, err := output(goFor(target, "list", "-deps", "-f",
		"{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}} {{.Sum}}\t{{.Dir}}{{end}}{{end}}", "."))
	if err != nil {
		return nil, err
	}
	notices := []byte("shoal contains these Go modules, unchanged. \"go mod download PATH@VERSION\" gets the source of each.\n" +
		"The Go runtime and standard library have the same license as the modules under golang.org/x.\n")
	for _, line := range slices.Compact(slices.Sorted(strings.Lines(string(list)))) {
		module, dir, _ := strings.Cut(strings.TrimSpace(line), "\t")
		text, err := readLicenses(dir)
		if err != nil {
			return nil, err
		}
		p.modules += "  " + module + "\n"
		notices = fmt.Appendf(notices, "\n==== %s\n\n%s", module, text)
	}
	p.licenses = tree{"THIRD-PARTY-LICENSES": regular(notices)}
	return p, p.licenses.read("LICENSE", "LICENSE", 0o644)
}

var licenseName = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice)`)

// readLicenses returns the licenses and notices of the module in dir.
func readLicenses(dir string) ([]byte, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var texts [][]byte
	for _, e := range entries {
		if licenseName.MatchString(e.Name()) && !e.IsDir() {
			text, err := os.ReadFile(filepath.Join(dir, e.Name()))
			if err != nil {
				return nil, err
			}
			texts = append(texts, text)
		}
	}
	if texts == nil {
		return nil, fmt.Errorf("%s has no license file, so it cannot be distributed", dir)
	}
	return bytes.Join(texts, []byte("\n")), nil
}

// documentation returns the files that belong under /usr/share. A shoal for this machine prints the manual page and
// the completions.
func (r *release) documentation() (tree, error) {
	fmt.Println("manual page and completions")
	shoal, err := r.compile(runtime.GOOS + "/" + runtime.GOARCH)
	if err != nil {
		return nil, err
	}
	docs := tree{}
	for name, args := range map[string][]string{
		manualPage:                             {"help", "--man"},
		"bash-completion/completions/shoal":    {"completion", "bash"},
		zshCompletion:                          {"completion", "zsh"},
		"fish/vendor_completions.d/shoal.fish": {"completion", "fish"},
	} {
		cmd := exec.Command(shoal, args...)
		cmd.Env = []string{}
		text, err := output(cmd)
		if err != nil {
			return nil, err
		}
		docs[name] = regular(text)
	}
	page := bytes.Replace(docs[manualPage].data, []byte(`.TH SHOAL 1 ""`), []byte(".TH SHOAL 1 "+r.date.Format("2006-01-02")), 1)
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	z.Write(page) // a buffer does not fail
	z.Close()
	docs[manualPage] = regular(packed.Bytes())

	pages, err := filepath.Glob("docs/*.md")
	for _, page := range append(pages, "CHANGELOG.md") {
		err = errors.Join(err, docs.read("doc/shoal/"+filepath.Base(page), page, 0o644))
	}
	return docs, errors.Join(err, docs.read("doc/shoal/examples/cluster.conf", "deploy/systemd/shoal.conf", 0o644))
}

// Paths in the documentation.
const (
	manualPage    = "man/man1/shoal.1.gz"
	zshCompletion = "zsh/site-functions/_shoal"
)

// writeArchive writes the program with its documentation. A tar file has the layout of /usr/local.
func (r *release) writeArchive(p *program, docs tree) error {
	name := fmt.Sprintf("shoal-%s-%s-%s", r.version, p.system, p.arch)
	if p.system == "windows" {
		files := tree{"shoal.exe": p.binary, "commands.md": docs["doc/shoal/commands.md"]}.add("", p.licenses)
		return r.write(name+".zip", func(w io.Writer) error { return files.writeZip(w, r.date) })
	}
	files := tree{name + "/bin/shoal": p.binary}.add(name+"/share", docs).add(name+"/share/doc/shoal", p.licenses)
	return r.write(name+".tar.gz", func(w io.Writer) error { return files.writeTarGzip(w, r.date) })
}
