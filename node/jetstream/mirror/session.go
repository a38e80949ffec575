package mirror

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"strconv"
	"time"

	"shoal/node/pubsub"
	"shoal/streams/api"
	"shoal/wire"
)

// Headers of heartbeats and of flow control responses.
const (
	headerLastConsumer = "Nats-Last-Consumer"
	headerLastStream   = "Nats-Last-Stream"
	headerStalled      = "Nats-Consumer-Stalled"
)

// session reads the deliveries of one consumer.
type session struct {
	*Follower
	writer   *writer
	parser   wire.Parser
	last     delivery  // the last one that arrived in order
	answered time.Time // of the first flow control response since that delivery
}

// follow requests a consumer and copies its messages until it fails. It returns nil if it was asked to end.
func (f *Follower) follow(ctx context.Context) *api.Error {
	in := &inbox{ready: make(chan struct{}, 1)}
	local, err := f.host.Broker.NewLocal(pubsub.LocalOptions{Account: f.stream.Account(), Sink: in})
	if err != nil {
		return f.failure(err)
	}
	defer local.Close()
	subject := f.newDeliverSubject()
	if _, err := local.Subscribe(pubsub.LocalSubscription{Subject: subject}); err != nil {
		return f.failure(err)
	}
	if err := f.connect(ctx, subject); err != nil {
		return err
	}
	s := session{Follower: f, writer: newWriter(f), parser: wire.Parser{Role: wire.FromServer, Headers: true, MaxControlLine: math.MaxInt - 1}}
	silence := time.NewTimer(silenceTimeout)
	defer silence.Stop()
	for data := []byte(nil); ; silence.Reset(silenceTimeout) {
		select {
		case <-ctx.Done():
			return nil
		case <-f.retry:
			return nil
		case <-silence.C:
			return f.failure("the origin sends no heartbeats")
		case <-in.ready:
		}
		data = in.swap(data)
		if err := cmp.Or(s.take(ctx, data), s.writer.flush(ctx)); err != nil {
			return err
		}
	}
}

func (s *session) take(ctx context.Context, data []byte) (failure *api.Error) {
	s.withProgress(func(p *progress) { p.contact = time.Now() })
	for op := &s.parser.Op; len(data) > 0 && failure == nil; {
		n, err := s.parser.Next(data)
		if err != nil || n == 0 {
			return s.failure("invalid message from the origin")
		}
		if data = data[n:]; op.Verb != wire.Msg && op.Verb != wire.HMsg {
			continue
		}
		if d, ok := parseDelivery(op.Reply); ok {
			failure = s.takeMessage(ctx, op, d)
		} else {
			failure = s.takeStatus(ctx, op.Payload[:op.HeaderLen], op.Reply)
		}
	}
	return failure
}

func (s *session) takeMessage(ctx context.Context, op *wire.Op, d delivery) *api.Error {
	switch {
	case d.consumerSeq == s.last.consumerSeq+1 || d.consumerSeq == 1: // a reset starts again at the ack floor
		s.last, s.answered = d, time.Time{}
		return s.writer.add(ctx, op, d)
	case s.last.consumerSeq == 0: // sent before the reset; if not, the next heartbeat reveals the gap
		return nil
	}
	return s.gap()
}

func (s *session) gap() *api.Error {
	return s.failure("deliveries were lost and are requested again")
}

func (s *session) takeStatus(ctx context.Context, header, reply []byte) *api.Error {
	if bytes.HasPrefix(header, []byte("NATS/1.0 409")) {
		return s.failure("the origin has ended the consumer")
	}
	if !bytes.HasPrefix(header, []byte("NATS/1.0 100")) {
		return nil
	}
	received := strconv.FormatUint(s.last.consumerSeq, 10)
	if sent := api.Header(header, headerLastConsumer); sent != nil && string(sent) != received {
		return s.gap()
	}
	if err := s.writer.flush(ctx); err != nil {
		return err
	}
	if len(reply) == 0 { // a heartbeat
		if reply = api.Header(header, headerStalled); len(reply) == 0 {
			s.writer.release()
			s.setError(nil)
			return nil
		}
		if !s.answered.IsZero() && time.Since(s.answered) > 3*heartbeatInterval {
			s.setError(api.CodeSourceStalled.Err()) // usually, $JS.FC.> is not exported
		}
	}
	if !isFlowSubject(reply) {
		return nil
	}
	s.answered = cmp.Or(s.answered, time.Now())
	response := api.AppendHeader(nil, headerLastConsumer, received)
	s.send(pubsub.Message{Subject: string(reply), Header: api.AppendHeader(response, headerLastStream, strconv.FormatUint(s.last.seq, 10))})
	return nil
}

// isFlowSubject reports whether subject is for flow control, or is a reply subject that a server has made.
// An origin in another account could otherwise use the response to delete a stream in this one.
func isFlowSubject(subject []byte) bool {
	return bytes.HasPrefix(subject, []byte("$JS.FC.")) || bytes.HasPrefix(subject, []byte("_R_.")) || bytes.HasPrefix(subject, []byte("_GR_."))
}

// delivery holds the numbers in the reply subject of a delivered message.
type delivery struct{ seq, consumerSeq, time, pending uint64 }

// parseDelivery reads both versions of the subject. The second has two more tokens before the numbers.
func parseDelivery(reply []byte) (d delivery, ok bool) {
	dot, skip := []byte{'.'}, 5
	if !bytes.HasPrefix(reply, []byte("$JS.ACK.")) {
		return d, false
	}
	if bytes.Count(reply, dot) > 8 {
		skip += 2
	}
	for range skip {
		_, reply, _ = bytes.Cut(reply, dot)
	}
	var numbers [4]uint64
	for i := range numbers {
		token, rest, _ := bytes.Cut(reply, dot)
		n, err := strconv.ParseUint(string(token), 10, 63)
		if err != nil {
			return d, false
		}
		numbers[i], reply = n, rest
	}
	return delivery{numbers[0], numbers[1], numbers[2], numbers[3]}, true
}
