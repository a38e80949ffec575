package msgtrace

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"

	"shoal/wire"
)

// parentHeader carries the context of a distributed trace, see https://www.w3.org/TR/trace-context. Its name
// is case-insensitive.
const parentHeader = "traceparent"

// Policy says how an account traces messages with a traceparent header.
type Policy struct {
	Dest     string // the subject for reports; empty turns them off
	Sampling int    // the percentage of messages; 0 means 100
}

// Validate returns an error if a field is invalid.
func (p *Policy) Validate() error {
	switch {
	case p.Dest != "" && !isValidDest(p.Dest):
		return fmt.Errorf("messages cannot be traced to %q: it is not a literal subject", p.Dest)
	case p.Sampling < 0 || p.Sampling > 100:
		return fmt.Errorf("%d percent of the messages cannot be traced, use 1 to 100", p.Sampling)
	}
	return nil
}

// sample decides at random whether a message is traced.
func (p *Policy) sample() bool { return p.Sampling == 0 || rand.IntN(100) < p.Sampling }

// hasParent reports whether a header block contains parentHeader.
func hasParent(block []byte) bool {
	const n = len(parentHeader)
	for line := range bytes.Lines(block) {
		if len(line) > n && line[n] == ':' && bytes.EqualFold(line[:n], []byte(parentHeader)) {
			return true
		}
	}
	return false
}

// isParentSampled reports whether parentHeader has the sampled flag, the lowest bit of its last part.
func isParentSampled(headers map[string][]string) bool {
	for name, values := range headers {
		if !strings.EqualFold(name, parentHeader) {
			continue
		}
		for _, value := range values {
			parts := strings.Split(value, "-")
			flags, err := strconv.ParseUint(parts[len(parts)-1], 16, 8)
			if len(parts) == 4 && len(parts[3]) == 2 && err == nil && flags&1 == 1 {
				return true
			}
		}
	}
	return false
}

// parentDest returns the subject for the report on a message with parentHeader, or "". Only the first server
// samples. It marks a skipped message, so that other servers skip it too.
func (p *Policy) parentDest(kind int, headers map[string][]string, op *wire.Op) string {
	if p.Dest == "" || !isParentSampled(headers) {
		return ""
	}
	if kind == Client && !p.sample() {
		op.SetHeader(DestHeader, Disabled)
		return ""
	}
	return p.Dest
}
