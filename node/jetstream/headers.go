package jetstream

import (
	"slices"
	"strconv"
	"time"

	"shoal/streams"
	"shoal/streams/api"
)

// Headers of direct gets and republished messages.
const (
	headerStream     = "Nats-Stream"
	headerSubject    = "Nats-Subject"
	headerSeq        = "Nats-Sequence"
	headerTime       = "Nats-Time-Stamp"
	headerLastSeq    = "Nats-Last-Sequence"
	headerNumPending = "Nats-Num-Pending"
	headerUpToSeq    = "Nats-UpTo-Sequence"
	headerMsgSize    = "Nats-Msg-Size"
)

// headerRequestInfo is added by the broker to a request from another account.
const headerRequestInfo = "Nats-Request-Info"

// originHeader returns the header of m with the fields that say where it is stored. They replace any that m has
// from an earlier stream, because clients read the first value.
func originHeader(stream string, m *streams.Msg) []byte {
	h := make([]byte, 0, len(m.Header)+len(stream)+len(m.Subject)+192)
	h = appendHeadersExcept(h, m.Header, headerStream, headerSubject, headerSeq, headerTime, headerLastSeq)
	h = api.AppendHeader(h, headerStream, stream)
	h = api.AppendHeader(h, headerSubject, m.Subject)
	h = appendNumberHeader(h, headerSeq, m.Seq)
	return api.AppendHeader(h, headerTime, time.Unix(0, m.Time).UTC().AppendFormat(make([]byte, 0, 32), time.RFC3339Nano))
}

func appendNumberHeader(header []byte, name string, n uint64) []byte {
	return api.AppendHeader(header, name, strconv.AppendUint(make([]byte, 0, 20), n, 10))
}

// appendHeadersExcept copies the fields of the block src to the block dst, except those with the given names.
func appendHeadersExcept(dst, src []byte, names ...string) []byte {
	for name, value := range api.Headers(src) {
		if !slices.Contains(names, string(name)) {
			dst = api.AppendHeader(dst, name, value)
		}
	}
	return dst
}
