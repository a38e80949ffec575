package msgtrace

import (
	"bytes"
	"errors"
	"slices"
	"strconv"
	"strings"

	"shoal/subjects"
	"shoal/wire"
)

const (
	// DestHeader holds the subject on which servers publish their reports.
	DestHeader = "Nats-Trace-Dest"
	// Disabled as the value of DestHeader stops further tracing.
	Disabled = "trace disabled"
	// HopHeader is added by servers. A message from a through b to c has "1" at b and "1.1" at c.
	HopHeader = "Nats-Trace-Hop"
	// onlyHeader asks for a trace without delivery to clients.
	onlyHeader = "Nats-Trace-Only"
)

// destMark is the end of DestHeader. Its first letter is rare, which makes the search fast.
var destMark = []byte("Trace-Dest:")

// Trace collects the events of a message during its delivery.
type Trace struct {
	Report
	Ingress Ingress
	// Dest is the subject for the report, in the account of Ingress.
	Dest string
	// Only is set if clients must not get the message.
	Only bool
	// FromParent is set if the account's policy asked for the trace, and not the publisher.
	FromParent bool

	hop    string       // this server's hop number; empty on the first server
	nested []nestedDest // one for each service import that the message is passing through
}

type nestedDest struct {
	subject string
	hops    int // Report.Hops when the message entered the account
}

// MayApply reports whether a message may need a trace. It runs for every message with headers, so it only searches
// for a few bytes.
func (p *Policy) MayApply(op *wire.Op) bool {
	block := op.Payload[:op.HeaderLen]
	return bytes.Contains(block, destMark) || p.Dest != "" && hasParent(block)
}

// Start begins the trace of a message, or returns nil if it is not traced. maxLine limits the length of the
// destination. only reports that clients must not get the message, even if there is an error.
func (p *Policy) Start(op *wire.Op, in Ingress, maxLine int) (t *Trace, only bool, err error) {
	headers := wire.ParseHeaders(op.Payload[:op.HeaderLen])
	dest := first(headers[DestHeader])
	fromParent := dest == ""
	if fromParent {
		dest = p.parentDest(in.Kind, headers, op)
	} else {
		only = slices.Contains([]string{"1", "true", "on"}, strings.ToLower(first(headers[onlyHeader])))
	}
	switch {
	case dest == "" || dest == Disabled:
		return nil, false, nil
	case !isValidDest(dest):
		return nil, only, errors.New(DestHeader + " is not a literal subject")
	case len(dest) > maxLine: // peers would reject the line
		return nil, only, errors.New(DestHeader + " is longer than max_control_line")
	}
	in.event, in.Subject = newEvent("in"), string(op.Subject)
	t = &Trace{Ingress: in, Dest: dest, Only: only, FromParent: fromParent}
	t.Request = Request{Header: headers, Size: len(op.Payload)}
	t.add(&t.Ingress)
	if in.Kind != Client {
		t.hop = first(headers[HopHeader])
	}
	return t, only, nil
}

// isValidDest reports whether reports can be published on subject. A header may contain white space, which would
// inject text into the protocol lines of subscribers.
func isValidDest(subject string) bool {
	return subjects.Publishable(subject) && !subjects.HasWildcard(subject) && !strings.ContainsAny(subject, " \t\r\n")
}

// first returns the first value of a header, or "".
func first(values []string) string {
	if len(values) == 0 {
		return ""
	}
	return values[0]
}

func (t *Trace) add(event any) { t.Events = append(t.Events, event) }

// AddMapping records that a mapping has changed the subject.
func (t *Trace) AddMapping(to string) { t.add(&mapping{newEvent("sm"), to}) }

// AddStream records that an account imports the message under the subject to.
func (t *Trace) AddStream(account, to string) { t.add(&stream{newEvent("se"), account, to}) }

// AddService records that a request or response goes to another account.
func (t *Trace) AddService(account, from, to string) {
	t.add(&service{newEvent("si"), account, from, to})
}

// AddEgress records a receiver. For a route, it counts a hop and sets e.Hop.
func (t *Trace) AddEgress(e *Egress) {
	e.event = newEvent("eg")
	if e.Account == t.Ingress.Account {
		e.Account = ""
	}
	if e.Kind == Route {
		t.Hops++
		if e.Hop = strconv.Itoa(t.Hops); t.hop != "" {
			e.Hop = t.hop + "." + e.Hop
		}
	}
	t.add(e)
}

// CurrentDest returns the subject for reports in the account that the message has reached.
func (t *Trace) CurrentDest() string {
	if n := len(t.nested); n > 0 {
		return t.nested[n-1].subject
	}
	return t.Dest
}

// PushDest sets the subject for reports when the message enters another account.
func (t *Trace) PushDest(subject string) { t.nested = append(t.nested, nestedDest{subject, t.Hops}) }

// PopDest undoes PushDest. It returns the subject, and whether a peer was chosen that may report on it.
func (t *Trace) PopDest() (subject string, used bool) {
	d := t.nested[len(t.nested)-1]
	t.nested = t.nested[:len(t.nested)-1]
	return d.subject, d.hops != t.Hops
}
