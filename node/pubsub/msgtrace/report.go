package msgtrace

import "time"

// Report describes the path of a message through one server, in the format that NATS tools expect.
type Report struct {
	Request Request `json:"request"`
	// Hops is the number of peers that were chosen to get the message.
	Hops int `json:"hops,omitempty"`
	// Events are in the order in which they happened. The first is the ingress.
	Events []any `json:"events"`
}

// Request describes the traced message.
type Request struct {
	Header map[string][]string `json:"header,omitempty"`
	Size   int                 `json:"msgsize,omitempty"` // in bytes, including headers
}

// The kinds of connections in a trace.
const (
	Client = 0
	Route  = 1
)

// event holds the fields that all events share.
type event struct {
	Type string    `json:"type"`
	Time time.Time `json:"ts"`
}

func newEvent(kind string) event { return event{kind, time.Now().UTC()} }

// Ingress records the arrival of a message.
type Ingress struct {
	event
	Kind    int    `json:"kind"`
	ID      uint64 `json:"cid"`
	Name    string `json:"name,omitempty"` // the name of the client or server
	Account string `json:"acc"`
	Subject string `json:"subj"`
	Error   string `json:"error,omitempty"`
}

// mapping records that a mapping has changed the subject.
type mapping struct {
	event
	To string `json:"to"`
}

// stream records that another account imports the message.
type stream struct {
	event
	Account string `json:"acc"`
	To      string `json:"to"` // the subject in that account
}

// service records that a request or response goes to another account.
type service struct {
	event
	Account string `json:"acc"`
	From    string `json:"from"`
	To      string `json:"to"` // the subject in that account
}

// Egress records a connection that is chosen to get the message.
type Egress struct {
	event
	Kind         int    `json:"kind"`
	ID           uint64 `json:"cid"`
	Name         string `json:"name,omitempty"` // the name of the client or server
	Hop          string `json:"hop,omitempty"`  // the hop number of a server, such as 1.2
	Account      string `json:"acc,omitempty"`  // set if it differs from the message's account
	Subscription string `json:"sub,omitempty"`  // the subject of a client's subscription
	Queue        string `json:"queue,omitempty"`
	Error        string `json:"error,omitempty"` // why the message is not delivered or not traced further
}

// Texts for [Egress.Error].
const (
	NoEcho             = "Not delivered because of no echo"
	Denied             = "Not delivered because subscription denies this subject"
	SkippedUnsupported = "Not delivered because remote does not support message tracing"
	SentUnsupported    = "Message delivered but remote does not support message tracing so no trace event generated from there"
)
