package errtext

import (
	"strconv"
	"strings"
)

// RedactURL quotes an unparsed URL for an error message, with user and password masked.
func RedactURL(text string) string {
	scheme, rest, ok := strings.Cut(text, "://")
	if !ok {
		scheme, rest = "", text
	} else {
		scheme += "://"
	}
	if at := strings.LastIndexByte(rest, '@'); at >= 0 {
		rest = "xxxxx" + rest[at:]
	}
	return strconv.Quote(scheme + rest)
}
