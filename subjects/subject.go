package subjects

// Valid reports whether s is a valid subscription subject: no token is empty, and only the last token may be
// ">".
func Valid[T string | []byte](s T) bool {
	for more := true; more; {
		var token T
		token, s, more = cut(s)
		if len(token) == 0 || more && string(token) == ">" {
			return false
		}
	}
	return true
}

// Publishable reports whether s has no empty token. Otherwise a message published to s matches nothing.
func Publishable[T string | []byte](s T) bool {
	last := byte('.')
	for i := range len(s) {
		if s[i] == '.' && last == '.' {
			return false
		}
		last = s[i]
	}
	return last != '.'
}

// HasWildcard reports whether some token of s is "*" or ">".
func HasWildcard[T string | []byte](s T) bool {
	for more := true; more; {
		var token T
		token, s, more = cut(s)
		if string(token) == "*" || string(token) == ">" {
			return true
		}
	}
	return false
}

// NumTokens returns the number of tokens of s.
func NumTokens[T string | []byte](s T) int {
	n := 1
	for i := range len(s) {
		if s[i] == '.' {
			n++
		}
	}
	return n
}

// Match reports whether subject matches pattern. It returns false if pattern is not [Valid] or subject is not
// [Publishable].
func Match[P, S string | []byte](pattern P, subject S) bool {
	if !Valid(pattern) || !Publishable(subject) {
		return false
	}
	for {
		p, patternRest, patternMore := cut(pattern)
		if string(p) == ">" {
			return true
		}
		s, subjectRest, subjectMore := cut(subject)
		if string(p) != "*" && string(p) != string(s) {
			return false
		}
		if !patternMore || !subjectMore {
			return patternMore == subjectMore
		}
		pattern, subject = patternRest, subjectRest
	}
}

// cut splits s after its first token. more reports whether another token follows, even an empty one.
func cut[T string | []byte](s T) (token, rest T, more bool) {
	for i := range len(s) {
		if s[i] == '.' {
			return s[:i], s[i+1:], true
		}
	}
	return s, s[len(s):], false
}
