package wire

import (
	"bytes"
	"strconv"
)

// headersBegin is the first line of a header block without a status.
const headersBegin = "NATS/1.0\r\n"

// SetHeader sets a header of a message from a client or a peer. It replaces all headers of that name,
// ignoring case. It builds a new payload and leaves the original bytes unchanged.
func (o *Op) SetHeader(name, value string) {
	block, body := []byte(nil), o.Payload
	if o.HasHeaders() {
		block, body = body[:o.HeaderLen], body[o.HeaderLen:]
	} else {
		o.Verb = HPub
	}
	payload := appendWithout(make([]byte, 0, len(o.Payload)+len(name)+len(value)+32), block, name)
	payload = append(payload, name+": "+value+"\r\n\r\n"...)
	o.HeaderLen = len(payload)
	o.HeaderText = sizeText(len(payload))
	o.Payload = append(payload, body...)
	o.SizeText, o.Tail = sizeText(len(o.Payload)), nil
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
func (o *Op) AppendTail(b []byte, headers bool) []byte {
	if len(o.Reply) > 0 {
		b = append(b, o.Reply...)
		b = append(b, ' ')
	}
	if headers {
		b = append(b, o.HeaderText...)
		b = append(b, ' ')
	}
	b = append(b, o.SizeText...)
	b = append(b, CRLF...)
	b = append(b, o.Payload...)
	return append(b, CRLF...)
}

// AppendStrippedTail is like AppendTail, but removes the headers from the message.
func (o *Op) AppendStrippedTail(b []byte) []byte {
	if len(o.Reply) > 0 {
		b = append(b, o.Reply...)
		b = append(b, ' ')
	}
	body := o.Payload[o.HeaderLen:]
	b = strconv.AppendInt(b, int64(len(body)), 10)
	b = append(b, CRLF...)
	b = append(b, body...)
	return append(b, CRLF...)
}
