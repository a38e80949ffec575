package precheck

import (
	"slices"
	"strconv"
	"strings"
)

// maxCopies limits the copy operations of a patch, because each can double the size of the document.
const maxCopies = 10

// applyPatch applies a JSON patch (RFC 6902), and reports whether all operations were possible. It skips tests.
func applyPatch(document tree, patch []any) (_ tree, complete bool) {
	root := tree{"": document} // a pointer begins with an empty token
	complete = true
	copies := 0
	for _, item := range patch {
		operation, ok := asTree(item), true
		op, value := operation.text("op"), operation["value"]
		switch op {
		case "test":
			continue
		case "copy":
			copies++
			fallthrough
		case "move":
			_, value, ok = edit(root, strings.Split(operation.text("from"), "/"), op, nil)
			op, ok = "add", ok && copies <= maxCopies
		}
		if ok {
			_, _, ok = edit(root, strings.Split(operation.text("path"), "/"), op, clone(value))
		}
		complete = complete && ok
	}
	return tree{}.merge(asTree(root[""])), complete
}

// edit applies one operation at a path below parent. It returns the new parent and the value that was at the
// path. For move and copy, the path is the origin.
func edit(parent any, path []string, op string, value any) (_, old any, ok bool) {
	token := strings.NewReplacer("~1", "/", "~0", "~").Replace(path[0])
	switch p := parent.(type) {
	case tree:
		old, ok = p[token]
		switch {
		case len(path) > 1:
			p[token], old, ok = edit(old, path[1:], op, value)
		case op == "add", op == "replace":
			p[token], ok = value, true
		case op == "remove", op == "move":
			delete(p, token)
		case op != "copy":
			ok = false
		}
	case []any:
		i, err := strconv.Atoi(token)
		if token == "-" {
			i, err = len(p), nil
		}
		switch {
		case err != nil || i < 0 || i > len(p):
		case len(path) == 1 && op == "add":
			return slices.Insert(p, i, value), nil, true
		case i == len(p):
		case len(path) > 1:
			p[i], old, ok = edit(p[i], path[1:], op, value)
		case op == "replace":
			p[i], ok = value, true
		case op == "remove", op == "move":
			return slices.Concat(p[:i], p[i+1:]), p[i], true
		case op == "copy":
			old, ok = p[i], true
		}
	}
	return parent, old, ok
}
