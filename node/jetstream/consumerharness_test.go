package jetstream_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/streams/api"
	"shoal/wire/wiretest"
)

// reader is a client of the consumer C on the stream S.
type reader struct{ *client }

// newReader creates S and stores the given messages. See create and fill.
func (s *server) newReader(streamFields, letters string) reader {
	s.t.Helper()
	r := reader{s.connect("")}
	r.create("S", streamFields)
	r.fill(letters)
	return r
}

// readerCases runs each case with a new stream S.
func readerCases(t *testing.T, cases map[string]func(reader)) {
	t.Parallel()
	s := startServer(t)
	for name, run := range cases {
		t.Run(name, func(t *testing.T) {
			r := reader{s.connect("")}
			r.t = t
			defer r.Close()
			r.create("S", "")
			defer r.request("$JS.API.STREAM.DELETE.S", "")
			run(r)
			r.wantNothing()
		})
	}
}

// request bypasses the queue of the client, because the order of a response and a delivery is not defined.
func (r reader) request(subject, body string) []byte {
	r.t.Helper()
	m, err := r.Request(subject, []byte(body), wiretest.Timeout)
	check(r.t, err)
	return m.Data
}

func (r reader) do(subject, body string) {
	r.t.Helper()
	if response := string(r.request(subject, body)); strings.Contains(response, `"error"`) {
		r.t.Fatalf("%s: %s", subject, response)
	}
}

// fill stores a message on S.<letter> for each letter.
func (r reader) fill(letters string) {
	r.t.Helper()
	for _, letter := range letters {
		r.do("S."+string(letter), "x")
	}
}

func consumerBody(fields string) string {
	return `{"stream_name":"S","config":{"durable_name":"C","ack_policy":"explicit"` + fields + `}}`
}

// configure creates or updates C. fields is empty, or JSON that begins with a comma.
func (r reader) configure(fields string) {
	r.t.Helper()
	r.do("$JS.API.CONSUMER.CREATE.S.C", consumerBody(fields))
}

func (r reader) pull(body string, want ...string) {
	r.t.Helper()
	r.call("CONSUMER.MSG.NEXT.S.C", body, want...)
}

func ackSubject(seq int) string { return fmt.Sprintf("$JS.ACK.S.C.1.%d.%[1]d.0.0", seq) }

// ack waits for the confirmation.
func (r reader) ack(seq int, body string) {
	r.t.Helper()
	r.do(ackSubject(seq), body)
}

func (r reader) receive() *nats.Msg {
	r.t.Helper()
	select {
	case m := <-r.inbox:
		return m
	case <-time.After(wiretest.Timeout):
		r.t.Fatal("no message arrived")
		return nil
	}
}

// gets checks the next deliveries, and returns the last. "a3" is the sequence 3 on S.a, and "a3#2" its second delivery.
func (r reader) gets(list string) (m *nats.Msg) {
	r.t.Helper()
	for want := range strings.FieldsSeq(list) {
		m = r.receive()
		meta, err := m.Metadata()
		if err != nil {
			r.t.Fatalf("got %v %s, want %s", m.Header, m.Data, want)
		}
		if got := fmt.Sprint(m.Subject, meta.Sequence.Stream, "#", meta.NumDelivered); strings.TrimSuffix(got, "#1") != "S."+want {
			r.t.Fatalf("got %s, want %s", got, want)
		}
	}
	return m
}

func (r reader) info() (info api.ConsumerInfo) {
	r.t.Helper()
	check(r.t, json.Unmarshal(r.request("$JS.API.CONSUMER.INFO.S.C", ""), &info))
	return info
}

// shows checks "delivered floor ack_pending redelivered pending", where a position is "consumer/stream".
func (r reader) shows(want string) {
	r.t.Helper()
	i := r.info()
	if got := fmt.Sprintf("%d/%d %d/%d %d %d %d", i.Delivered.Consumer, i.Delivered.Stream, i.AckFloor.Consumer, i.AckFloor.Stream,
		i.NumAckPending, i.NumRedelivered, i.NumPending); got != want {
		r.t.Fatalf("the consumer shows %s, want %s", got, want)
	}
}

// wantNothing checks that the earlier requests have caused no further message.
func (r reader) wantNothing() {
	r.t.Helper()
	r.info()
	r.ask("r.mark", "mark", "mark")
}

func (r reader) holds(messages int) {
	r.t.Helper()
	r.call("STREAM.INFO.S", "", fmt.Sprintf(`"messages":%d,`, messages))
}

func (r reader) subscribe(subject, queue string) *nats.Subscription {
	r.t.Helper()
	sub, err := r.ChanQueueSubscribe(subject, queue, r.inbox)
	check(r.t, err)
	return sub
}

// takes checks that f needs at least the given time.
func (r reader) takes(least time.Duration, f func()) {
	r.t.Helper()
	start := time.Now()
	if f(); time.Since(start) < least {
		r.t.Fatalf("took %v, want at least %v", time.Since(start), least)
	}
}
