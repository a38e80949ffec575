package httpapi

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"shoal/subjects"
)

// The default and the limit for the time that a request waits for its reply.
const defaultTimeout, maxTimeout = 5 * time.Second, 5 * time.Minute

// call holds the subject and the parameters of a URL.
type call struct {
	subject string
	queue   string
	count   uint64 // messages after which a subscription ends; 0 is no limit
	inbox   string // prefix of the reply subject
	timeout time.Duration
}

// parse checks the subject and the query of a URL.
func (e *endpoint) parse(subject, query string) (*call, error) {
	c := &call{subject: subject, inbox: "_INBOX", timeout: defaultTimeout}
	values, err := url.ParseQuery(query)
	switch {
	case err != nil:
		return nil, fmt.Errorf("the query is not valid: %w", err)
	case !isSubject(subject):
		return nil, fmt.Errorf("%.80q is not a subject; try %s", subject, e.example)
	case e.method == http.MethodPost && subjects.HasWildcard(subject):
		return nil, fmt.Errorf("%.80q has a wildcard, which only /sub accepts", subject)
	}
	for name := range values {
		v := values.Get(name)
		switch {
		case !slices.Contains(e.parameters, name):
			return nil, fmt.Errorf("unknown parameter %.40q; this path takes %s", name, cmp.Or(strings.Join(e.parameters, " and "), "none"))
		case name == "count":
			if c.count, err = strconv.ParseUint(v, 10, 31); err != nil || c.count == 0 {
				return nil, fmt.Errorf("count: %.40q is not a positive number", v)
			}
		case name == "timeout":
			if c.timeout, err = time.ParseDuration(v); err != nil || c.timeout <= 0 || c.timeout > maxTimeout {
				return nil, fmt.Errorf("timeout: %.40q is not a time such as 500ms or 30s, of at most 5m", v)
			}
		case !isSubject(v) || subjects.HasWildcard(v):
			return nil, fmt.Errorf("%s: %.80q is not a name without spaces and wildcards", name, v)
		case name == "queue":
			c.queue = v
		default:
			c.inbox = v
		}
	}
	return c, nil
}

// isSubject reports whether s is a valid subject that cannot alter a protocol line.
func isSubject(s string) bool {
	return subjects.Valid(s) && !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' })
}
