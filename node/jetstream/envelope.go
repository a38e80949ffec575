package jetstream

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"shoal/wire"
)

// messageKind tells what a message to the API is.
type messageKind uint8

const (
	kindAck     messageKind = iota // an acknowledgement or a flow control response
	kindPull                       // a pull request
	kindDirect                     // a direct get
	kindRead                       // a call that changes nothing
	kindWrite                      // any other call
	kindCreated                    // a call whose stream the entry node has just added to the catalog
	kindDelete                     // STREAM.DELETE, after which the stream may have another leader
	numKinds
)

// message is a message to the API on its way to the leader of a stream.
type message struct {
	kind                    messageKind
	subject, reply, payload []byte
	headerLen               int
	deadline                time.Time // for finding a leader; it is not encoded
}

func newMessage(kind messageKind, op *wire.Op) message {
	b := slices.Concat(op.Subject, op.Reply, op.Payload)
	i, j := len(op.Subject), len(op.Subject)+len(op.Reply)
	return message{kind, b[:i], b[i:j], b[j:], op.HeaderLen, time.Now().Add(leaderTimeout)}
}

func (m *message) op() *wire.Op {
	return &wire.Op{Subject: m.subject, Reply: m.reply, Payload: m.payload, HeaderLen: m.headerLen}
}

func (m *message) size() int {
	const overhead = 112
	return overhead + len(m.subject) + len(m.reply) + len(m.payload)
}

// isRequest reports whether the message is executed in a lane, and not by a consumer.
func (m *message) isRequest() bool { return m.kind >= kindDirect }

// envelope is the body of a call between nodes. Each string is encoded with its length before it.
type envelope struct {
	server          string // the ID of the sender
	account, stream string
	messages        []message
}

var errEnvelope = errors.New("the forwarded JetStream requests are malformed")

func appendField[T string | []byte](b []byte, field T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(field))), field...)
}

func (e *envelope) encode() []byte {
	b := make([]byte, 0, 128+96*len(e.messages))
	b = appendField(appendField(appendField(b, e.server), e.account), e.stream)
	for _, m := range e.messages {
		b = binary.AppendUvarint(append(b, byte(m.kind)), uint64(m.headerLen))
		b = appendField(appendField(appendField(b, m.subject), m.reply), m.payload)
	}
	return b
}

// decodeEnvelope returns an envelope whose messages refer to b.
func decodeEnvelope(b []byte) (e envelope, err error) {
	number := func() int { // no number exceeds that of the bytes after it
		n, size := binary.Uvarint(b)
		if size <= 0 || n > uint64(len(b)-size) {
			b, err = nil, errEnvelope
			return 0
		}
		b = b[size:]
		return int(n)
	}
	field := func() (f []byte) {
		n := number()
		f, b = b[:n:n], b[n:]
		return f
	}
	e.server, e.account, e.stream = string(field()), string(field()), string(field())
	for len(b) > 0 {
		m := message{kind: messageKind(b[0])}
		b = b[1:]
		m.headerLen, m.subject, m.reply, m.payload = number(), field(), field(), field()
		if m.kind >= numKinds || m.headerLen > len(m.payload) {
			return e, errEnvelope
		}
		e.messages = append(e.messages, m)
	}
	return e, err
}
