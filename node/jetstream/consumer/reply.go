package consumer

import (
	"bytes"
	"math"
)

// Prefixes of the reply subjects of messages and of flow control requests. The long forms have the domain and a hash
// of the account before the stream.
//
//	$JS.ACK.<stream>.<consumer>.<deliveries>.<stream seq>.<consumer seq>.<time>.<pending>
//	$JS.FC.<stream>.<consumer>.<id>
const (
	AckPrefix  = "$JS.ACK."
	FlowPrefix = "$JS.FC."
)

// appendAddress appends the part of a reply subject that names the consumer.
func (c *Consumer) appendAddress(b []byte, prefix string) []byte {
	b = append(b, prefix...)
	if domain, long := c.account.host.Domain(); long {
		b = c.account.appendScope(b, domain)
	}
	return append(append(append(append(b, c.stream.Name()...), '.'), c.name...), '.')
}

// SplitReply splits a subject that begins with [AckPrefix] or [FlowPrefix]. The results are empty if it is malformed,
// or names another domain or account.
func (a *Account) SplitReply(subject []byte) (stream, consumer, rest []byte) {
	dot, shortDots := []byte{'.'}, 6
	rest, ok := bytes.CutPrefix(subject, []byte(AckPrefix))
	if !ok {
		rest, ok = bytes.CutPrefix(subject, []byte(FlowPrefix))
		shortDots = 2
	}
	if dots := bytes.Count(rest, dot); ok && dots != shortDots {
		domain, _ := a.host.Domain()
		rest, ok = bytes.CutPrefix(rest, a.appendScope(make([]byte, 0, 64), domain))
		ok = ok && dots >= shortDots+2
	}
	if !ok {
		return nil, nil, nil
	}
	stream, rest, _ = bytes.Cut(rest, dot)
	consumer, rest, _ = bytes.Cut(rest, dot)
	return stream, consumer, rest
}

// delivery identifies one delivery of a message.
type delivery struct{ count, seq, consumerSeq uint64 }

// parseDelivery reads the tokens that follow the consumer in an acknowledgement subject.
func parseDelivery(b []byte) (d delivery, ok bool) {
	var numbers [3]uint64
	i, n := 0, uint64(0)
	for _, c := range b {
		switch {
		case c == '.':
			numbers[i], n = n, 0
			if i++; i == len(numbers) {
				return delivery{numbers[0], numbers[1], numbers[2]}, true
			}
		case c-'0' > 9 || n > math.MaxUint64/10 || n*10+uint64(c-'0') < n:
			return d, false
		default:
			n = n*10 + uint64(c-'0')
		}
	}
	return d, false
}
