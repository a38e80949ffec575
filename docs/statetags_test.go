package docs

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

var addTags = flag.Bool("add-tags", false, "add the new tags of the state to state-tags.txt")

// TestStateTags keeps a tag from changing its meaning between releases. The list only grows.
func TestStateTags(t *testing.T) {
	text, err := os.ReadFile("state-tags.txt")
	if err != nil {
		t.Fatal(err)
	}
	listed := slices.Collect(strings.Lines(string(text)))
	for _, line := range stateTags(t) {
		tag, _, _ := strings.Cut(line, ":")
		switch i := slices.IndexFunc(listed, func(l string) bool { return strings.HasPrefix(l, tag+":") }); {
		case i >= 0 && listed[i] != line:
			t.Errorf("a tag is used for another field:\n%s%s", listed[i], line)
		case i < 0 && !*addTags:
			t.Errorf("state-tags.txt lacks %s; run this test with -add-tags", tag)
		case i < 0:
			listed = append(listed, line)
		}
	}
	if slices.Sort(listed); *addTags {
		if err := os.WriteFile("state-tags.txt", []byte(strings.Join(listed, "")), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// stateTags returns a line for each tagged field in the code.
func stateTags(t *testing.T) (lines []string) {
	err := filepath.WalkDir("..", func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && path != ".." && (d.Name()[0] == '.' || d.Name() == "compat") {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		var owner *ast.Ident
		for n := range ast.Preorder(file) {
			if spec, ok := n.(*ast.TypeSpec); ok {
				owner = spec.Name
			}
			if f, ok := n.(*ast.Field); ok && f.Tag != nil {
				if tag, ok := reflect.StructTag(strings.Trim(f.Tag.Value, "`")).Lookup("state"); ok {
					field := strings.TrimSpace(strings.Trim(fmt.Sprint(f.Names), "[]") + " " + types.ExprString(f.Type))
					lines = append(lines, fmt.Sprintf("%s.%s %2s: %s\n", file.Name, owner, tag, field))
				}
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return lines
}
