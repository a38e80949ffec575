package streamload

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"sync/atomic"
	"time"
)

// Publishing describes the load of one publisher.
type Publishing struct {
	Subjects []string      // used in turn
	Size     int           // bytes in a payload, at least 8
	Window   int           // publishes that wait for their acknowledgement at a time
	Count    int           // ends the load after this many messages, unless it is 0
	Duration time.Duration // ends the load after this time, unless it is 0
	OnAck    func()        // may be nil
}

// Publish sends numbered messages, and returns their count when all are acknowledged.
func (c *Conn) Publish(p Publishing) (int, error) {
	var expired atomic.Bool
	if p.Duration > 0 {
		defer time.AfterFunc(p.Duration, func() { expired.Store(true) }).Stop()
	}
	payload := make([]byte, p.Size)
	rand.Read(payload)
	for sent, acked := 0, 0; ; acked++ {
		for ; sent-acked < p.Window && (sent < p.Count || p.Count == 0) && (sent == 0 || !expired.Load()); sent++ {
			binary.LittleEndian.PutUint64(payload, uint64(sent))
			c.Send(p.Subjects[sent%len(p.Subjects)], sent, payload)
		}
		if acked == sent {
			return acked, nil
		}
		m, err := c.Next()
		if err != nil {
			return acked, err
		}
		if m.StoredAt() == 0 {
			return acked, fmt.Errorf("publish: %w %v", ErrResponse, m)
		}
		if p.OnAck != nil {
			p.OnAck()
		}
	}
}

// checkNumber returns an error unless m is message n of a call of Publish.
func (m Msg) checkNumber(n int) error {
	if len(m.Payload) < 8 || binary.LittleEndian.Uint64(m.Payload) != uint64(n) {
		return fmt.Errorf("message %d: %w %v", n, ErrResponse, m)
	}
	return nil
}

// Fetch reads the count messages of a stream through a pull consumer, one batch at a time, and acknowledges
// each. It returns when the server has processed all acknowledgements.
func (c *Conn) Fetch(stream, consumer string, count, batch int) error {
	for n := range count {
		if n%batch == 0 {
			c.Send("$JS.API.CONSUMER.MSG.NEXT."+stream+"."+consumer, n, fmt.Appendf(nil, `{"batch":%d,"expires":%d}`, min(batch, count-n), 30*time.Second))
		}
		m, err := c.Next()
		if err != nil {
			return err
		}
		if err := m.checkNumber(n); err != nil {
			return err
		}
		c.Respond(m, NoReply, []byte("+ACK"))
	}
	for deadline := time.Now().Add(ioTimeout); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		if left, err := c.Backlog(stream, consumer); left == 0 {
			return err
		}
	}
	return fmt.Errorf("%w: acknowledged messages stay pending", ErrResponse)
}

// Watch reads the current values of a bucket with count keys. It uses the ordered consumer of a key-value watch.
func (c *Conn) Watch(bucket string, count int) error {
	c.out = fmt.Appendf(c.out, "SUB %swatch.1 2\r\n", c.inbox)
	c.Send(fmt.Sprintf("$JS.API.CONSUMER.CREATE.KV_%s.watch.$KV.%[1]s.>", bucket), 0, fmt.Appendf(nil,
		`{"stream_name":"KV_%s","config":{"filter_subject":"$KV.%[1]s.>","deliver_subject":"%swatch.1",`+
			`"deliver_policy":"last_per_subject","ack_policy":"none","max_deliver":1,"flow_control":true,`+
			`"idle_heartbeat":5000000000,"num_replicas":1,"mem_storage":true}}`, bucket, c.inbox))
	for n := 0; n < count; {
		m, err := c.Next()
		switch {
		case err != nil:
			return err
		case m.Status() == 100:
			if m.Reply != nil {
				c.Respond(m, NoReply, nil) // flow control
			}
		case m.Reply != nil || m.isError():
			if err := m.checkNumber(n); err != nil {
				return err
			}
			n++
		}
	}
	return nil
}
