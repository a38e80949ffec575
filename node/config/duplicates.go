package config

import (
	"fmt"
	"regexp"
	"strings"
)

// Patterns for scanning text that the parser has already accepted.
var (
	separatorPattern = regexp.MustCompile(`^(?:[\s,;]+|#[^\n]*|//[^\n]*)*`)
	keyPattern       = regexp.MustCompile(`^(?:"([^"]*)"|'([^']*)'|([^\s=:]+))(\s*[=:])?\s*`)
	valuePattern     = regexp.MustCompile(`^(?:"(?:\\[\s\S]|[^"\\])*"|'[^']*'|\([\s\S]*?\n\)|[^\s,;\]}]+)`)
)

// rawKey is one occurrence of a key in the text. The parser keeps only the last occurrence in each block.
type rawKey struct {
	name     string
	at       int // byte offset in the text
	previous int // offset of the previous occurrence in the same block, or -1
}

// keysOf returns all keys in text, in order.
func keysOf(text string) (keys []rawKey) {
	blocks := []map[string]int{{}} // key offsets of each open block; nil for a list
	for rest := text; ; {
		rest = rest[len(separatorPattern.FindString(rest)):]
		if rest == "" {
			return keys
		}
		block := blocks[len(blocks)-1]
		if rest[0] == '}' || rest[0] == ']' {
			blocks, rest = blocks[:max(1, len(blocks)-1)], rest[1:]
			continue
		}
		if m := keyPattern.FindStringSubmatch(rest); m != nil && block != nil && rest[0] != '{' {
			k := rawKey{name: m[1] + m[2] + m[3], at: len(text) - len(rest), previous: -1}
			if m[4] != "" || !strings.EqualFold(k.name, "include") {
				if first, ok := block[k.name]; ok {
					k.previous = first
				}
				block[k.name] = k.at
				keys = append(keys, k)
			}
			rest = rest[len(m[0]):]
		}
		switch {
		case strings.HasPrefix(rest, "{"):
			blocks, rest = append(blocks, map[string]int{}), rest[1:]
		case strings.HasPrefix(rest, "["):
			blocks, rest = append(blocks, nil), rest[1:]
		default:
			rest = rest[len(valuePattern.FindString(rest)):]
		}
	}
}

// duplicateKeys returns a warning for each key that overrides an earlier one in the same block.
func duplicateKeys(path, text string) (warnings []Warning) {
	for _, k := range keysOf(text) {
		if k.previous < 0 || !isWord(k.name) {
			continue
		}
		at := Position{path, lineOf(text, k.at), k.at - strings.LastIndex(text[:k.at], "\n")}
		warnings = append(warnings, Warning{Position: at, Text: fmt.Sprintf(
			"%s: overrides the same key in line %d; merge them or remove one", k.name, lineOf(text, k.previous))})
	}
	return warnings
}

// lineOf returns the line number of a byte offset.
func lineOf(text string, at int) int { return 1 + strings.Count(text[:at], "\n") }
