package script

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// replies holds the reply subjects that a server generates for requests across accounts. Scripts call them
// @reply(1), @reply(2) and so on, in order of appearance.
type replies struct {
	mutex sync.Mutex
	known []string
}

// replyInterest matches the wildcard interest in all replies to an account.
var replyInterest = regexp.MustCompile(`_R_\.[-\w]+\.>`)

var replyPattern = regexp.MustCompile(`@reply\((\d+)\)`)

// hide replaces generated subjects with placeholders. It learns new subjects from the reply field of
// messages.
func (r *replies) hide(op string) string {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	line, _, _ := strings.Cut(op, "\r\n")
	fields := strings.Fields(line)
	if isInterest(op) {
		return replyInterest.ReplaceAllString(op, "_R_.*.>")
	}
	for i := 3; i < len(fields) && i <= 4 && isMessage(op); i++ {
		if strings.HasPrefix(fields[i], "_R_.") && !slices.Contains(r.known, fields[i]) {
			r.known = append(r.known, fields[i])
		}
	}
	for i, subject := range r.known {
		op = strings.ReplaceAll(op, subject, fmt.Sprintf("@reply(%d)", i+1))
	}
	return op
}

// fill replaces placeholders with the generated subjects.
func (r *replies) fill(data []byte) []byte {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	return replyPattern.ReplaceAllFunc(data, func(name []byte) []byte {
		i, err := strconv.Atoi(string(replyPattern.FindSubmatch(name)[1]))
		if err != nil || i < 1 || i > len(r.known) {
			return name
		}
		return []byte(r.known[i-1])
	})
}
