package catalog

import "strings"

// treeDepth bounds the memory that a long subject takes.
const treeDepth = 6

// subjectTree indexes streams by the first tokens of their subjects, so that a new stream is compared with few others.
type subjectTree struct {
	children map[string]*subjectTree
	streams  map[string]bool // those whose subject, or its indexed part, ends here
}

func newSubjectTree() *subjectTree { return &subjectTree{map[string]*subjectTree{}, map[string]bool{}} }

// update adds or removes a subject of a stream.
func (t *subjectTree) update(subject string, depth int, stream string, add bool) {
	token, rest, _ := strings.Cut(subject, ".")
	if subject == "" || token == ">" || depth == treeDepth {
		set(t.streams, stream, true, add)
		return
	}
	child := t.children[token]
	if child == nil {
		child = newSubjectTree()
	}
	child.update(rest, depth+1, stream, add)
	set(t.children, token, child, len(child.children)+len(child.streams) > 0)
}

// collect adds the streams that may overlap with a subject to found.
func (t *subjectTree) collect(subject string, found map[string]bool) {
	if t == nil {
		return
	}
	for stream := range t.streams {
		found[stream] = true
	}
	switch token, rest, _ := strings.Cut(subject, "."); token {
	case "":
	case ">":
		rest = ">"
		fallthrough
	case "*":
		for _, child := range t.children {
			child.collect(rest, found)
		}
	default:
		t.children[token].collect(rest, found)
		t.children["*"].collect(rest, found)
	}
}
