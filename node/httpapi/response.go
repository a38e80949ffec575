package httpapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"
	"unicode/utf8"

	"shoal/wire"
)

// writeTimeout limits the time that a client may take to read one value.
const writeTimeout = 15 * time.Second

// statusError is an error with its HTTP status.
type statusError struct {
	Text   string `json:"error"`
	Status int    `json:"status"`
}

func (e *statusError) Error() string { return e.Text }

// Errorf returns an error that [Response.Fail] reports with the given status.
func Errorf(status int, format string, args ...any) error {
	return &statusError{fmt.Sprintf(format, args...), status}
}

// Response sends values as lines of JSON.
type Response struct {
	W      http.ResponseWriter
	events bool // each line is a server-sent event
	begun  bool
}

// begin sets the status and the headers, unless that has happened.
func (r *Response) begin(status int, contentType string) {
	if r.begun {
		return
	}
	r.begun = true
	h := r.W.Header()
	h.Set("Content-Type", contentType)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store")
	r.W.WriteHeader(status)
}

// write sends b at once.
func (r *Response) write(b []byte) error {
	control := http.NewResponseController(r.W)
	_ = control.SetWriteDeadline(time.Now().Add(writeTimeout)) // not every writer has deadlines
	if _, err := r.W.Write(b); err != nil {
		return err
	}
	return control.Flush()
}

// Send sends v as one line.
func (r *Response) Send(v any) error { return r.send("", v) }

func (r *Response) send(eventFields string, v any) error {
	var line bytes.Buffer
	if r.events {
		line.WriteString(eventFields + "data: ")
	}
	e := json.NewEncoder(&line)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return err
	}
	if r.events {
		line.WriteByte('\n')
	}
	r.begin(http.StatusOK, "application/json")
	return r.write(line.Bytes())
}

// Fail sends err as the last line. Its status is 503 unless it comes from [Errorf].
func (r *Response) Fail(err error) {
	e, ok := errors.AsType[*statusError](err)
	if !ok {
		e = &statusError{err.Error(), http.StatusServiceUnavailable}
	}
	r.begin(e.Status, "application/json")
	_ = r.send("event: error\n", e) // an error means that the client has left
}

// Message is the JSON form of a message. The payload is in Data if it is UTF-8, and otherwise in Base64.
type Message struct {
	Subject string              `json:"subject"`
	Reply   string              `json:"reply,omitempty"`
	Headers map[string][]string `json:"headers,omitempty"`
	Data    *string             `json:"data,omitempty"`
	Base64  []byte              `json:"base64,omitempty"`
}

// NewMessage returns the JSON form of a message. It copies header and payload.
func NewMessage(subject, reply string, header, payload []byte) Message {
	m := Message{Subject: subject, Reply: reply, Headers: wire.ParseHeaders(header)}
	if utf8.Valid(payload) {
		m.Data = new(string(payload))
	} else {
		m.Base64 = bytes.Clone(payload)
	}
	return m
}
