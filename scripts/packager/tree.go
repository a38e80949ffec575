package main

import (
	"archive/tar"
	"archive/zip"
	"compress/gzip"
	"errors"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"time"
)

// A tree holds files in memory by their relative paths. It knows nothing of the machine that builds it, so its
// archives are reproducible. Parent directories are implied.
type tree map[string]file

// file is a regular file, a symbolic link or a directory.
type file struct {
	data  []byte
	link  string
	dir   bool
	mode  int64
	owner int // ID of the user and of the group
}

func regular(data []byte) file { return file{data: data, mode: 0o644} }

func symlink(target string) file { return file{link: target, mode: 0o777} }

// read adds a file from the disk.
func (t tree) read(name, source string, mode int64) error {
	data, err := os.ReadFile(source)
	t[name] = file{data: data, mode: mode}
	return err
}

// add adds the files of other below dir, and returns t.
func (t tree) add(dir string, other tree) tree {
	for name, f := range other {
		t[path.Join(dir, name)] = f
	}
	return t
}

func (t tree) names() []string { return slices.Sorted(maps.Keys(t)) }

func (t tree) writeTar(w io.Writer, date time.Time) error {
	all := tree{}
	for name := range t {
		for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
			all[dir] = file{dir: true, mode: 0o755}
		}
	}
	archive := tar.NewWriter(w)
	for _, name := range all.add("", t).names() {
		f := all[name]
		h := &tar.Header{Name: name, Linkname: f.link, Size: int64(len(f.data)), Mode: f.mode, Uid: f.owner, Gid: f.owner, ModTime: date}
		switch {
		case f.dir:
			h.Typeflag, h.Name = tar.TypeDir, name+"/"
		case f.link != "":
			h.Typeflag = tar.TypeSymlink
		}
		if err := archive.WriteHeader(h); err != nil {
			return err
		}
		if _, err := archive.Write(f.data); err != nil {
			return err
		}
	}
	return archive.Close()
}

func (t tree) writeTarGzip(w io.Writer, date time.Time) error {
	z := gzip.NewWriter(w)
	return errors.Join(t.writeTar(z, date), z.Close())
}

// writeZip writes a tree of regular files.
func (t tree) writeZip(w io.Writer, date time.Time) error {
	archive := zip.NewWriter(w)
	for _, name := range t.names() {
		entry, err := archive.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: date})
		if err != nil {
			return err
		}
		if _, err := entry.Write(t[name].data); err != nil {
			return err
		}
	}
	return archive.Close()
}

// readTar returns the regular files of an archive.
func readTar(r io.Reader) (tree, error) {
	t := tree{}
	for archive := tar.NewReader(r); ; {
		h, err := archive.Next()
		if err == io.EOF {
			return t, nil
		}
		if err != nil {
			return nil, err
		}
		if h.Typeflag == tar.TypeReg {
			data, err := io.ReadAll(archive)
			if err != nil {
				return nil, err
			}
			t[path.Clean(h.Name)] = file{data: data, mode: h.Mode}
		}
	}
}
