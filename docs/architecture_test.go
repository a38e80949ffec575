package docs

import (
	"bytes"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	packageRow = regexp.MustCompile("(?m)^\\| `([a-z./]+)` \\|[^|\n]*\\|([^|\n]*)\\|$")
	goFile     = regexp.MustCompile("`([\\w/]+\\.go)`")
)

// goPackage describes a package without its tests, with the files for all systems.
type goPackage struct {
	imports map[string]bool // only those of shoal
	lines   int
	doc     string // the package comment in doc.go
}

// readPackages returns the packages of the server by their directories.
func readPackages(t *testing.T) map[string]*goPackage {
	t.Helper()
	root, packages := os.DirFS(".."), make(map[string]*goPackage)
	err := fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
			return err
		case d.IsDir() && (name[0] == '.' || slices.Contains([]string{"compat", "examples", "scripts", "testdata"}, d.Name())):
			return fs.SkipDir
		case path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		source, err := fs.ReadFile(root, name)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.ImportsOnly|parser.ParseComments)
		if err != nil {
			return err
		}
		p := packages[path.Dir(name)]
		if p == nil {
			p = &goPackage{imports: make(map[string]bool)}
			packages[path.Dir(name)] = p
		}
		p.lines += bytes.Count(source, []byte("\n"))
		if d.Name() == "doc.go" {
			p.doc = file.Doc.Text()
		}
		for _, i := range file.Imports {
			if dir, ok := strings.CutPrefix(strings.Trim(i.Path.Value, `"`), "shoal/"); ok {
				p.imports[dir] = true
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return packages
}

// TestImports compares the table of packages with the real imports.
func TestImports(t *testing.T) {
	packages := readPackages(t)
	for _, row := range packageRow.FindAllStringSubmatch(prose(t, "architecture.md"), -1) {
		dir, p := row[1], packages[row[1]]
		if p == nil {
			t.Errorf("architecture.md lists %s twice, or there is no such package", dir)
			continue
		}
		delete(packages, dir)
		listed := strings.FieldsFunc(row[2], func(r rune) bool { return strings.ContainsRune("`, ", r) })
		slices.Sort(listed)
		if real := slices.Sorted(maps.Keys(p.imports)); !slices.Equal(real, listed) {
			t.Errorf("%s imports %v, but architecture.md lists %v", dir, real, listed)
		}
	}
	for dir := range packages {
		t.Errorf("architecture.md has no row for %s", dir)
	}
}

func TestPackageSizes(t *testing.T) {
	for dir, p := range readPackages(t) {
		maxLines := 6500
		if dir == "node" {
			maxLines = 2500
		}
		if p.lines > maxLines {
			t.Errorf("%s has %d lines, the limit is %d: move an idea to its own package", dir, p.lines, maxLines)
		}
	}
}

// TestPackageDocs checks that each doc.go names a file to start with, and only files that exist.
func TestPackageDocs(t *testing.T) {
	fileName := regexp.MustCompile(`[\s(](\w+\.go)\b`)
	for dir, p := range readPackages(t) {
		named := fileName.FindAllStringSubmatch(strings.ReplaceAll(p.doc, "nats.go", ""), -1)
		if len(named) == 0 && dir != "." {
			t.Errorf("%s/doc.go does not name the file to start with", dir)
		}
		for _, m := range named {
			if _, err := os.Stat(path.Join("..", dir, m[1])); err != nil {
				t.Errorf("%s/doc.go: %v", dir, err)
			}
		}
	}
}

func TestArchitectureNamesRealFiles(t *testing.T) {
	for _, m := range goFile.FindAllStringSubmatch(prose(t, "architecture.md"), -1) {
		if _, err := os.Stat(path.Join("..", m[1])); err != nil && m[1] != "doc.go" {
			t.Error(err)
		}
	}
}

// TestClientNeedsNoServer checks that the program for Windows imports no package that needs Unix.
func TestClientNeedsNoServer(t *testing.T) {
	packages := readPackages(t)
	for todo := []string{"command/client", "command/usage"}; len(todo) > 0; todo = todo[1:] {
		for dir := range packages[todo[0]].imports {
			if slices.Contains([]string{"node", "node/config", "node/transport", "streams/disk", "logtext"}, dir) {
				t.Fatalf("%s is built for Windows, so it cannot import %s", todo[0], dir)
			}
			todo = append(todo, dir)
		}
	}
}
