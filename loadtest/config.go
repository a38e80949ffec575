package loadtest

import (
	"crypto/tls"
	"errors"
	"fmt"
	"time"
)

// Mode is the messaging pattern of a run.
type Mode string

const (
	// PubSub gives every message to every subscriber.
	PubSub Mode = "pubsub"
	// Queue makes the subscribers one queue group: each message goes to one of them.
	Queue Mode = "queue"
	// Request makes the publishers send requests. The subscribers respond as one queue group.
	Request Mode = "request"
)

// Target is a server to connect to.
type Target struct {
	// URL identifies the server in output. It contains no credentials.
	URL string
	// Address is its host:port.
	Address string
	// User and Password, or Token, are the credentials.
	User, Password, Token string
	// TLS is set if the server requires TLS.
	TLS *tls.Config
	// TLSFirst runs the TLS handshake before INFO.
	TLSFirst bool
}

// Config configures a run.
type Config struct {
	// Targets are the servers. Clients are assigned to them round-robin, publishers first.
	Targets []Target
	Mode    Mode
	// Pubs and Subs are the numbers of clients. Without subscribers, PubSub measures only publishing, and
	// Request calls an external service.
	Pubs, Subs int
	// Size is the length of a payload in bytes, at least [MinSize] unless the Mode is Request.
	Size int
	// Subject is the subject of the messages, or the common prefix if there are several subjects.
	Subject string
	// Subjects is the number of different subjects, which each publisher uses in turn.
	Subjects int
	// Group is the name of the queue group.
	Group string
	// Rate is the total rate of all publishers, in messages per second. 0 means full speed.
	Rate int
	// Msgs is the total number of messages to publish. If it is 0, the run lasts for Duration.
	Msgs     int
	Duration time.Duration
	// Warmup is an unmeasured period before the measurement.
	Warmup time.Duration
	// InFlight limits each publisher's outstanding messages at full speed. 0 selects a default.
	InFlight int
	// Timeout limits the wait for a connection, and for the next expected message.
	Timeout time.Duration
}

// MinSize is the smallest payload that holds a sequence number and a timestamp.
const MinSize = stampSize

// maxPairs limits the memory for the delivery checks, in which every subscriber tracks every publisher.
const maxPairs = 1_000_000

// Validate checks the configuration, except Targets. An error begins with the lowercase name of the invalid
// field.
func (c *Config) Validate() error {
	switch {
	case c.Mode != Request && c.Size < MinSize:
		return fmt.Errorf("size: %d is too small, a message needs %d bytes for its sequence number and timestamp", c.Size, MinSize)
	case c.Mode == Queue && c.Subs == 0:
		return errors.New("subs: a queue group needs subscribers")
	case c.Msgs > 0 && c.Msgs < c.Pubs:
		return fmt.Errorf("msgs: %d is too few for %d publishers", c.Msgs, c.Pubs)
	case c.Mode == PubSub && c.Pubs*c.Subs > maxPairs:
		return fmt.Errorf("subs: %d times %d publishers is too many, at most %d pairs can be checked", c.Subs, c.Pubs, maxPairs)
	}
	return nil
}

// window returns the limit of messages in flight per publisher.
func (c *Config) window() int {
	switch {
	case c.InFlight > 0:
		return c.InFlight
	case c.Mode == Request:
		return 1
	}
	// The default keeps all clients busy and stays well below a server's slow consumer limit (64 MB by
	// default). A larger window would only add latency.
	return max(1, min(max(windowBytes/(c.Size+messageOverhead), minWindow), maxWindow)/c.Pubs)
}

// The default window of all publishers together.
const (
	windowBytes     = 1 << 20
	messageOverhead = 64 // approximate protocol overhead in bytes
	minWindow       = 8
	maxWindow       = 8 << 10
)

// subject returns the i-th subject.
func (c *Config) subject(i int) string {
	if c.Subjects <= 1 {
		return c.Subject
	}
	return fmt.Sprintf("%s.%d", c.Subject, i)
}
