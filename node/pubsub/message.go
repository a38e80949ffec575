package pubsub

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"shoal/wire"
)

// Message is a message to or from a [Local].
type Message struct {
	Subject, Reply string
	// Header is a header block from its version line to the empty line, or nil.
	Header  []byte
	Payload []byte
}

// validate rejects a message that would break the protocol for its receivers.
func (m *Message) validate(maxLine int) error {
	switch size := len(m.Header) + len(m.Payload); {
	case !isWord(m.Subject):
		return fmt.Errorf("pubsub: Subject %.128q is not valid", m.Subject)
	case strings.ContainsAny(m.Reply, blanks):
		return fmt.Errorf("pubsub: Reply %.128q is not valid", m.Reply)
	case len(m.Subject)+len(m.Reply) > maxLine:
		return fmt.Errorf("pubsub: Subject %.128q and its Reply are too long", m.Subject)
	case len(m.Header) > 0 && !(hasPrefix(m.Header, "NATS/1.0") && bytes.HasSuffix(m.Header, []byte("\r\n\r\n"))):
		return errors.New("pubsub: Header must begin with NATS/1.0 and end with an empty line")
	case size > MaxRoutedPayload: // peers would close the route
		return fmt.Errorf("pubsub: a message of %d bytes to %.128q is too long to be sent", size, m.Subject)
	}
	return nil
}

// fill makes op the PUB or HPUB of m. Its fields point into scratch, which is returned for reuse.
func (m *Message) fill(op *wire.Op, scratch []byte) []byte {
	take := func(grown []byte) []byte {
		field := grown[len(scratch):len(grown):len(grown)]
		scratch = grown
		return field
	}
	*op = wire.Op{Verb: wire.Pub, Payload: m.Payload}
	op.Subject = take(append(scratch, m.Subject...))
	op.Reply = take(append(scratch, m.Reply...))
	if len(m.Header) > 0 {
		op.Verb, op.HeaderLen = wire.HPub, len(m.Header)
		op.HeaderText = take(strconv.AppendInt(scratch, int64(len(m.Header)), 10))
		op.Payload = take(append(append(scratch, m.Header...), m.Payload...))
	}
	op.SizeText = take(strconv.AppendInt(scratch, int64(len(op.Payload)), 10))
	return scratch
}

// blanks are the bytes that end a word of the protocol.
const blanks = " \t\r\n"

// isWord reports whether s can be one argument of a protocol line.
func isWord(s string) bool {
	for i := range len(s) {
		if s[i] <= ' ' && strings.IndexByte(blanks, s[i]) >= 0 {
			return false
		}
	}
	return s != ""
}
