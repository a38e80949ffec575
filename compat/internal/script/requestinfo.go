package script

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// rttPattern matches the requester's round-trip time in the Nats-Request-Info header.
var rttPattern = regexp.MustCompile(`(Nats-Request-Info: \{.*)"rtt":\d+`)

// hideRTT sets the round-trip time to 0 and adjusts the sizes of the message.
func hideRTT(op string) string {
	line, rest, _ := strings.Cut(op, "\r\n")
	hidden := rttPattern.ReplaceAllString(rest, `$1"rtt":0`)
	if hidden == rest || !strings.HasPrefix(line, "HMSG ") {
		return op
	}
	fields := strings.Fields(line)
	for i := len(fields) - 2; i < len(fields); i++ {
		size, err := strconv.Atoi(fields[i])
		if err != nil {
			return op
		}
		fields[i] = fmt.Sprint(size - len(rest) + len(hidden))
	}
	return strings.Join(fields, " ") + "\r\n" + hidden
}
