package streamload

import (
	"bytes"
	"errors"
	"fmt"
	"time"
)

// ErrResponse marks an error response from the server, or a response that is wrong.
var ErrResponse = errors.New("unexpected response")

// Call sends a request to $JS.API.<name> and returns the response. No other message may be on its way to c.
func (c *Conn) Call(name, body string) ([]byte, error) {
	c.Send("$JS.API."+name, 0, []byte(body))
	m, err := c.Next()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if m.isError() {
		return nil, fmt.Errorf("%s: %w %v", name, ErrResponse, m)
	}
	return m.Payload, nil
}

// Insist sends count requests, window at a time, and repeats each that is refused until the connection ends.
// It calls onSuccess once for each request.
func (c *Conn) Insist(count, window int, request func(i int) (subject string, body []byte), onSuccess func()) error {
	ask := func(i int) {
		subject, body := request(i)
		c.Send(subject, i, body)
	}
	refusal := "none"
	for sent, done := 0, 0; done < count; {
		for ; sent < min(count, done+window); sent++ {
			ask(sent)
		}
		switch m, err := c.Next(); {
		case err != nil:
			return fmt.Errorf("%w (last refusal: %s)", err, refusal)
		case m.isError():
			refusal = m.String()
			time.Sleep(time.Millisecond)
			ask(m.Token())
		default:
			done++
			onSuccess()
		}
	}
	return nil
}

func (m Msg) isError() bool { return m.Status() != 0 || bytes.Contains(m.Payload, []byte(`"error":`)) }

// CreateStream creates a file stream. The settings are JSON fields of its configuration.
func (c *Conn) CreateStream(name, settings string) error {
	_, err := c.Call("STREAM.CREATE."+name, fmt.Sprintf(`{"name":%q,"storage":"file",%s}`, name, settings))
	return err
}

// CreateBucket creates the stream of a key-value bucket as the client libraries do.
func (c *Conn) CreateBucket(name string) error {
	return c.CreateStream("KV_"+name, `"subjects":["$KV.`+name+`.>"],"max_msgs_per_subject":1,"discard":"new",`+
		`"allow_rollup_hdrs":true,"deny_delete":true,"allow_direct":true`)
}

// CreateConsumer creates a durable pull consumer with explicit acknowledgements.
func (c *Conn) CreateConsumer(stream, name string, settings ...string) error {
	config := fmt.Sprintf(`"durable_name":%q,"ack_policy":"explicit"`, name)
	for _, s := range settings {
		config += "," + s
	}
	_, err := c.Call("CONSUMER.CREATE."+stream+"."+name, fmt.Sprintf(`{"stream_name":%q,"config":{%s}}`, stream, config))
	return err
}

// Messages returns the number of messages in a stream.
func (c *Conn) Messages(stream string) (int, error) {
	info, err := c.Call("STREAM.INFO."+stream, "")
	return NumberAfter(info, `"messages":`), err
}

// Backlog returns the number of messages that a consumer has not delivered, or that are not acknowledged.
func (c *Conn) Backlog(stream, consumer string) (int, error) {
	info, err := c.Call("CONSUMER.INFO."+stream+"."+consumer, "")
	return NumberAfter(info, `"num_pending":`) + NumberAfter(info, `"num_ack_pending":`), err
}
