package main

import (
	"bytes"
	"crypto/sha256"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"
)

const summary = "message broker that speaks the NATS protocol"

// release is one run of the packager.
type release struct {
	version, commit string
	date            time.Time // of the commit; every file has this time
	out             string    // directory for the results
	debian          string    // directory for downloaded packages
	checksums       map[string][sha256.Size]byte
}

func main() {
	r := &release{checksums: make(map[string][sha256.Size]byte)}
	flag.StringVar(&r.version, "version", "", "version of the release")
	flag.StringVar(&r.commit, "commit", "", "hash of the commit")
	flag.StringVar(&r.out, "out", "", "empty directory for the results")
	flag.StringVar(&r.debian, "debian", "", "directory for downloaded Debian packages")
	date := flag.Int64("date", 0, "time of the commit, in seconds since 1970")
	flag.Parse()
	r.date = time.Unix(*date, 0).UTC()
	if err := r.build(slices.Compact(slices.Sorted(slices.Values(flag.Args())))); err != nil {
		fmt.Fprintln(os.Stderr, "scripts/release:", err)
		os.Exit(1)
	}
}

// build writes all files for targets such as linux/amd64. Downloads come first, because compiling takes long.
func (r *release) build(targets []string) (err error) {
	busybox := make(map[string]tree)
	for _, target := range targets {
		if arch, ok := strings.CutPrefix(target, "linux/"); ok {
			if busybox[target], err = r.busybox(arch); err != nil {
				return err
			}
		}
	}
	docs, err := r.documentation()
	if err != nil {
		return err
	}
	modules := fmt.Sprintf("shoal %s, commit %s, built with %s\n", r.version, r.commit, runtime.Version())
	for _, target := range targets {
		fmt.Println(target)
		p, err := r.program(target)
		if err == nil {
			err = r.writeArchive(p, docs)
		}
		if err == nil && p.system == "linux" {
			if err = r.writePackages(p, docs); err == nil {
				err = r.writeImages(p, busybox[target])
			}
		}
		if err != nil {
			return fmt.Errorf("%s: %w", target, err)
		}
		modules += "\n" + target + "\n" + p.modules
	}
	if err := r.write("MODULES.txt", func(w io.Writer) error { _, err := io.WriteString(w, modules); return err }); err != nil {
		return err
	}
	var sums []byte
	for _, name := range slices.Sorted(maps.Keys(r.checksums)) {
		sums = fmt.Appendf(sums, "%x  %s\n", r.checksums[name], name)
	}
	return os.WriteFile(filepath.Join(r.out, "SHA256SUMS"), sums, 0o644)
}

// write creates a file of the release and records its checksum.
func (r *release) write(name string, content func(io.Writer) error) error {
	var b bytes.Buffer
	if err := content(&b); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	r.checksums[name] = sha256.Sum256(b.Bytes())
	fmt.Printf("  %5.1f MB  %s\n", float64(b.Len())/1e6, name)
	return os.WriteFile(filepath.Join(r.out, name), b.Bytes(), 0o644)
}

// output runs cmd and returns its standard output. An error includes its standard error.
func output(cmd *exec.Cmd) ([]byte, error) {
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %s: %w\n%s", cmd.Args[0], cmd.Args[1], err, bytes.TrimSpace(stderr.Bytes()))
	}
	return out, err
}
