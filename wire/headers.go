package wire

import (
	"bytes"
	"strconv"
)

// headersBegin is the first line of a header block without a status.
const headersBegin = "NATS/1.0\r\n"

// SetHeader sets a header of a message from a client or a peer. It replaces all headers of that name,
// ignoring case. It builds a new payload and leaves the original bytes unchanged.
func (op *Op) SetHeader(name, value string) {
	block, body := []byte(nil), op.Payload
	if op.HasHeaders() {
		block, body = body[:op.HeaderLen], body[op.HeaderLen:]
	} else {
		op.Verb = HPub
	}
	payload := appendWithout(make([]byte, 0, len(op.Payload)+len(name)+len(value)+32), block, name)
	payload = append(payload, name+": "+value+"\r\n\r\n"...)
	op.HeaderLen = len(payload)
	op.HeaderText = sizeText(len(payload))
	op.Payload = append(payload, body...)
	op.SizeText, op.Tail = sizeText(len(op.Payload)), nil
}

// appendWithout appends a header block, except for the named header and the final empty line. If block is
// empty, it starts a new one.
func appendWithout(b, block []byte, name string) []byte {
	block = bytes.TrimSuffix(block, []byte(CRLF))
	if len(block) == 0 {
		return append(b, headersBegin...)
	}
	for line := range bytes.Lines(block) {
		if key, _, ok := bytes.Cut(line, []byte(":")); !ok || !bytes.EqualFold(bytes.TrimSpace(key), []byte(name)) {
			b = append(b, line...)
		}
	}
	if !bytes.HasSuffix(b, []byte(CRLF)) {
		b = append(b, CRLF...)
	}
	return b
}

// ParseHeaders returns the non-empty headers of a block, and keeps the case of their names. It returns nil if
// the block has a status or no version line.
func ParseHeaders(block []byte) map[string][]string {
	lines, ok := bytes.CutPrefix(block, []byte(headersBegin))
	if !ok {
		return nil
	}
	headers := make(map[string][]string)
	for line := range bytes.SplitSeq(lines, []byte(CRLF)) {
		key, value, _ := bytes.Cut(line, []byte(":"))
		if value = bytes.Trim(value, " \t"); len(key) > 0 && len(value) > 0 {
			headers[string(key)] = append(headers[string(key)], string(value))
		}
	}
	return headers
}

// sizeText formats a size for a message line.
func sizeText(n int) []byte { return strconv.AppendInt(nil, int64(n), 10) }

// AppendTail appends the canonical form of [Op.Tail]: reply, sizes and payload. It includes the header size
// if headers is set.
func (op *Op) AppendTail(b []byte, headers bool) []byte {
	if len(op.Reply) > 0 {
		b = append(b, op.Reply...)
		b = append(b, ' ')
	}
	if headers {
		b = append(b, op.HeaderText...)
		b = append(b, ' ')
	}
	b = append(b, op.SizeText...)
	b = append(b, CRLF...)
	b = append(b, op.Payload...)
	return append(b, CRLF...)
}

// AppendStrippedTail is like AppendTail, but removes the headers from the message.
func (op *Op) AppendStrippedTail(b []byte) []byte {
	if len(op.Reply) > 0 {
		b = append(b, op.Reply...)
		b = append(b, ' ')
	}
	body := op.Payload[op.HeaderLen:]
	b = strconv.AppendInt(b, int64(len(body)), 10)
	b = append(b, CRLF...)
	b = append(b, body...)
	return append(b, CRLF...)
}
