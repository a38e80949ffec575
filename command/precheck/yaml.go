package precheck

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// tree is a YAML mapping. Its values are trees, lists ([]any) and scalars. Its methods take paths with dots, and
// return the zero value if the path is missing or has another type.
type tree map[string]any

var yamlLine = regexp.MustCompile(`line \d+`)

// parseYAML returns the documents that are mappings. Its error quotes nothing, because the text may be a secret.
func parseYAML(text string) (documents []tree, _ error) {
	for d := yaml.NewDecoder(strings.NewReader(text)); ; {
		var document any
		err := d.Decode(&document)
		switch {
		case err == io.EOF:
			return documents, nil
		case err != nil && yamlLine.MatchString(err.Error()):
			return nil, errors.New("is not valid YAML, see " + yamlLine.FindString(err.Error()))
		case err != nil:
			return nil, errors.New("is not valid YAML")
		}
		if t := asTree(clone(document)); t != nil {
			documents = append(documents, t)
		}
	}
}

// clone returns a deep copy in which all mappings are trees.
func clone(v any) any {
	t := tree{}
	switch v := v.(type) {
	case tree:
		return clone(map[string]any(v))
	case map[string]any:
		for key, value := range v {
			t[key] = clone(value)
		}
	case map[any]any:
		for key, value := range v {
			t[asText(key)] = clone(value)
		}
	case []any:
		list := make([]any, len(v))
		for i := range v {
			list[i] = clone(v[i])
		}
		return list
	default:
		return v
	}
	return t
}

func asTree(v any) tree {
	t, _ := v.(tree)
	return t
}

func asText(v any) string {
	switch v.(type) {
	case nil, tree, []any:
		return ""
	}
	return fmt.Sprint(v)
}

func (t tree) get(path string) any {
	if key, rest, ok := strings.Cut(path, "."); ok {
		return asTree(t[key]).get(rest)
	}
	return t[path]
}

func (t tree) tree(path string) tree    { return asTree(t.get(path)) }
func (t tree) text(path string) string  { return asText(t.get(path)) }
func (t tree) enabled(path string) bool { return t.text(path+".enabled") == "true" }
func (t tree) keys() []string           { return slices.Sorted(maps.Keys(t)) }

// list returns a list. A single value counts as a list of one.
func (t tree) list(path string) []any {
	switch v := t.get(path).(type) {
	case nil:
		return nil
	case []any:
		return v
	default:
		return []any{v}
	}
}

// merge copies other into t, descends into the mappings that both have, and returns t.
func (t tree) merge(other tree) tree {
	for key, value := range other {
		if ours, theirs := asTree(t[key]), asTree(value); ours != nil && theirs != nil {
			ours.merge(theirs)
		} else {
			t[key] = clone(value)
		}
	}
	return t
}
