package main

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/blakesmith/ar"
	"github.com/ulikunitz/xz"
)

// debianPackage is a file on Debian's mirrors, pinned by its checksum.
type debianPackage struct{ path, sha256 string }

// unpack returns the regular files of the package. It downloads the package unless the directory cache has it.
func (p debianPackage) unpack(cache string) (tree, error) {
	name := filepath.Join(cache, filepath.Base(p.path))
	if _, err := os.Stat(name); err != nil {
		if err := p.download(name); err != nil {
			return nil, fmt.Errorf("cannot get %s from Debian: %w\nSet DEBIAN_MIRROR to a mirror or a snapshot that has it, "+
				"put it in %s, or pin a newer version in scripts/packager/busybox.go", filepath.Base(name), err, cache)
		}
	}
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	if sum := fmt.Sprintf("%x", sha256.Sum256(data)); sum != p.sha256 {
		return nil, fmt.Errorf("%s has the checksum %s instead of %s; remove it to download it again", name, sum, p.sha256)
	}
	for archive := ar.NewReader(bytes.NewReader(data)); ; {
		h, err := archive.Next()
		if err != nil {
			return nil, fmt.Errorf("%s has no data.tar.xz: %w", name, err)
		}
		if h.Name == "data.tar.xz" {
			content, err := xz.NewReader(archive)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			return readTar(content)
		}
	}
}

// download stores the package as name. It uses apt, which knows the mirror and the proxy of this machine.
func (p debianPackage) download(name string) error {
	mirror, err := debianMirror()
	if err != nil {
		return err
	}
	url := strings.TrimSuffix(mirror, "/") + "/" + p.path
	if _, err := output(exec.Command("/usr/lib/apt/apt-helper", "download-file", url, name+".part", "SHA256:"+p.sha256)); err != nil {
		return err
	}
	return os.Rename(name+".part", name)
}

func debianMirror() (string, error) {
	if mirror := os.Getenv("DEBIAN_MIRROR"); mirror != "" {
		return mirror, nil
	}
	sources, err := output(exec.Command("apt-get", "indextargets", "--no-release-info", "--format", "$(REPO_URI)", "Component: main"))
	if err != nil {
		return "", err
	}
	for source := range strings.FieldsSeq(string(sources)) {
		if strings.HasSuffix(source, "/debian/") {
			return source, nil
		}
	}
	return "", errors.New("apt knows no Debian mirror")
}
