package system

import "shoal/node"

// maxTraceBytes limits the approximate total size of queued traces.
const maxTraceBytes = 16 << 20

// messageTrace is one server's trace of a message.
type messageTrace struct {
	Server server `json:"server"`
	*node.MessageTrace
}

// Traced implements [node.SystemService].
func (s *Service) Traced(account, subject string, t *node.MessageTrace) {
	size := int64(t.Request.Size + 256*len(t.Events))
	if s.traceBytes.Add(size) > maxTraceBytes {
		s.traceBytes.Add(-size)
		s.events.drop()
		return
	}
	encoding := ""
	if accepted := t.Request.Header["Accept-Encoding"]; len(accepted) > 0 {
		encoding = encodingOf(accepted[0])
	}
	publish := func() {
		defer s.traceBytes.Add(-size)
		s.client.PublishIn(account, subject, encodingHeader(encoding), func() []byte {
			return compress(s.encode(messageTrace{s.self(), t}), encoding)
		})
	}
	if !s.events.push(publish) {
		s.traceBytes.Add(-size)
	}
}
