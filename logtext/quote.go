package logtext

import (
	"strconv"
	"unicode/utf8"
)

// appendEscaped appends text without quotes. It escapes characters that could break the line or mislead a
// reader: control bytes, terminal escapes, and invisible or bidirectional characters.
func appendEscaped(line []byte, text string) []byte {
	if isPlain(text) {
		return append(line, text...)
	}
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		if isSafe(r, size) {
			line = append(line, text[:size]...)
		} else {
			// Use Quote's escape sequence without the surrounding quotes.
			quoted := strconv.Quote(text[:size])
			line = append(line, quoted[1:len(quoted)-1]...)
		}
		text = text[size:]
	}
	return line
}

// appendQuoted appends a key or a value, with quotes if it would otherwise be ambiguous.
func appendQuoted(line []byte, text string) []byte {
	if needsQuotes(text) {
		return strconv.AppendQuote(line, text)
	}
	return append(line, text...)
}

func needsQuotes(text string) bool {
	if text == "" {
		return true
	}
	for i := 0; i < len(text); i++ {
		if c := text[i]; c == ' ' || c == '=' || c == '"' {
			return true
		}
	}
	return !isPlain(text)
}

// isPlain reports whether text has nothing that must be escaped.
func isPlain(text string) bool {
	for i := 0; i < len(text); {
		if c := text[i]; c < utf8.RuneSelf {
			if c < ' ' || c == 0x7f {
				return false
			}
			i++
			continue
		}
		r, size := utf8.DecodeRuneInString(text[i:])
		if !isSafe(r, size) {
			return false
		}
		i += size
	}
	return true
}

func isSafe(r rune, size int) bool {
	invalid := r == utf8.RuneError && size == 1
	return !invalid && strconv.IsPrint(r)
}
