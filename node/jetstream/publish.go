package jetstream

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"shoal/node/jetstream/fastbatch"
	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/api"
	"shoal/wire"
)

// publish copies a message into the engine's queue. It runs in the intake.
func (st *stream) publish(op *wire.Op) {
	p := streams.Pub{Subject: op.Subject, Reply: op.Reply, Header: op.Payload[:op.HeaderLen], Payload: op.Payload[op.HeaderLen:]}
	if len(p.Header) > 0 && bytes.Contains(p.Header, []byte(headerRequestInfo)) {
		p.Header = appendHeadersExcept(nil, p.Header, headerRequestInfo)
	}
	if len(p.Reply) == 0 || st.Config().NoAck {
		p.Reply = nil
		defer st.unacked.Add(1) // only once the message is queued, so that a barrier comes after it
	}
	var err *api.Error
	if bytes.HasSuffix(p.Reply, []byte(fastbatch.Suffix)) {
		err = st.account.fast.Publish(st.Stream, &p)
	} else {
		err = st.account.publisher.Add(st.Stream, &p)
	}
	if err != nil {
		st.refusePublish(p.Reply, err)
	}
}

func (st *stream) refusePublish(reply []byte, err *api.Error) {
	a := st.account
	if err.Code == api.CodeTooManyRequests {
		a.service.noteOverload(st)
	}
	if len(reply) == 0 || a.mustWithhold(err) || a.service.Cluster() != nil && !st.IsLeader() {
		return
	}
	m := pubsub.Message{Subject: string(reply), Payload: appendPubAck(nil, "", &streams.Result{Stream: st.Stream, Err: err})}
	if err.Code == api.CodeTooManyRequests {
		m.Header = statusHeader(string(statusTooManyRequests))
	}
	a.lanes.refuse(m)
}

// mustWithhold reports whether the result of a publish says that this node has lost the lead. The new leader may
// store and acknowledge the same message, so an error would make the client publish it twice.
func (a *account) mustWithhold(err *api.Error) bool {
	return err != nil && err.Code == api.CodeUnavailable && a.service.Cluster() != nil
}

// noteOverload logs refused publishes now and then. A publisher that asks for no acknowledgement cannot see them.
func (s *Service) noteOverload(st *stream) {
	const interval = 10 // seconds
	if now := time.Now().Unix() / interval; s.overloadLogged.Swap(now) != now {
		s.log.Warn("Publishes are refused because they arrive faster than the disk takes them; publishers should wait for acknowledgements",
			"account", st.account.name, "stream", st.Name())
	}
}

// ackBuffer is the reusable memory for one batch of acknowledgements.
type ackBuffer struct {
	messages []pubsub.Message
	payloads []byte
}

// acknowledge sends the results of one write. It runs in a goroutine of the engine.
func (a *account) acknowledge(results []streams.Result) {
	b, _ := a.service.ackBuffers.Get().(*ackBuffer)
	if b == nil {
		b = new(ackBuffer)
	}
	size := 0
	for i := range results {
		size += len(results[i].Reply)
	}
	var replies strings.Builder // one allocation for all subjects
	replies.Grow(size)
	domain := a.service.options().Domain
	for i := range results {
		r := &results[i]
		if a.mustWithhold(r.Err) {
			continue
		}
		replyStart, payloadStart := replies.Len(), len(b.payloads)
		replies.Write(r.Reply)
		if !r.Staged {
			b.payloads = appendPubAck(b.payloads, domain, r)
		}
		b.messages = append(b.messages, pubsub.Message{Subject: replies.String()[replyStart:], Payload: b.payloads[payloadStart:]})
	}
	a.service.send(a.acks, b.messages...)
	b.messages, b.payloads = b.messages[:0], b.payloads[:0]
	a.service.ackBuffers.Put(b)
}

// appendPubAck appends the JSON of an [api.PubAck].
func appendPubAck(b []byte, domain string, r *streams.Result) []byte {
	if r.Err != nil {
		text, _ := json.Marshal(api.PubAck{Error: r.Err, Stream: r.Stream.Name()}) // strings and numbers cannot fail
		return append(b, text...)
	}
	b = appendJSONString(append(b, `{"stream":`...), r.Stream.Name())
	if domain != "" {
		b = appendJSONString(append(b, `,"domain":`...), domain)
	}
	b = strconv.AppendUint(append(b, `,"seq":`...), r.Seq, 10)
	if r.Duplicate {
		b = append(b, `,"duplicate": true`...)
	}
	if r.Value != "" {
		b = appendJSONString(append(b, `,"val":`...), r.Value)
	}
	if r.Batch != "" {
		b = appendJSONString(append(b, `,"batch":`...), r.Batch)
		b = strconv.AppendUint(append(b, `,"count":`...), r.Count, 10)
	}
	return append(b, '}')
}

func appendJSONString(b []byte, s string) []byte {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c > '~' || c == '"' || c == '\\' {
			text, _ := json.Marshal(s) // a string cannot fail
			return append(b, text...)
		}
	}
	return append(append(append(b, '"'), s...), '"')
}
