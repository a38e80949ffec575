package api

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
)

// Decode parses the body of a request into v. An empty body leaves v unchanged. If strict, an unknown field is an
// error.
func Decode(body []byte, v any, strict bool) *Error {
	d := json.NewDecoder(bytes.NewReader(body))
	if strict {
		d.DisallowUnknownFields()
	}
	for {
		err := d.Decode(v)
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			return CodeInvalidJSON.Err(fmt.Sprintf("%v at offset %d", err, syntax.Offset))
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return CodeInvalidJSON.Err(err)
		}
	}
}

// StreamConfigRequest is the body of STREAM.CREATE and STREAM.UPDATE.
type StreamConfigRequest struct {
	StreamConfig
	// Pedantic refuses a configuration that the server would otherwise adjust.
	Pedantic bool `json:"pedantic,omitempty"`
}

// StreamInfoRequest is the optional body of STREAM.INFO.
type StreamInfoRequest struct {
	Offset         int    `json:"offset,omitempty"`
	DeletedDetails bool   `json:"deleted_details,omitempty"`
	SubjectsFilter string `json:"subjects_filter,omitempty"`
}

// ListRequest is the optional body of the NAMES and LIST calls.
type ListRequest struct {
	Offset  int    `json:"offset"`
	Subject string `json:"subject,omitempty"`
}

// Page describes the part of a list that a response contains.
type Page struct {
	Total  int `json:"total"`
	Offset int `json:"offset"`
	Limit  int `json:"limit"`
}

// PurgeRequest is the optional body of STREAM.PURGE.
type PurgeRequest struct {
	Seq    uint64 `json:"seq,omitempty"` // the first message to keep
	Filter string `json:"filter,omitempty"`
	Keep   uint64 `json:"keep,omitempty"`
}

// MsgDeleteRequest is the body of STREAM.MSG.DELETE.
type MsgDeleteRequest struct {
	Seq     uint64 `json:"seq"`
	NoErase bool   `json:"no_erase,omitempty"`
}

// MsgGetRequest is the body of STREAM.MSG.GET and DIRECT.GET. Only the latter returns several messages.
type MsgGetRequest struct {
	Seq           uint64     `json:"seq,omitempty"`
	LastBySubject string     `json:"last_by_subj,omitempty"`
	NextBySubject string     `json:"next_by_subj,omitempty"`
	StartTime     *time.Time `json:"start_time,omitempty"`
	NoHeaders     bool       `json:"no_hdr,omitempty"`
	Batch         int        `json:"batch,omitempty"`
	MaxBytes      int        `json:"max_bytes,omitempty"`
	MultiLast     []string   `json:"multi_last,omitempty"`
	UpToSeq       uint64     `json:"up_to_seq,omitempty"`
	UpToTime      *time.Time `json:"up_to_time,omitempty"`
}

// HasSelector reports whether the request says which message to return first.
func (r *MsgGetRequest) HasSelector() bool {
	return r.Seq > 0 || r.LastBySubject != "" || r.NextBySubject != "" || r.StartTime != nil
}

// HasConflict reports whether the request has fields that exclude each other.
func (r *MsgGetRequest) HasConflict() bool {
	isMulti := len(r.MultiLast) > 0
	if r.LastBySubject != "" {
		return r.Seq > 0 || r.NextBySubject != "" || r.StartTime != nil || r.Batch > 0 || isMulti
	}
	return r.Seq > 0 && r.StartTime != nil || r.NextBySubject != "" && isMulti || r.UpToSeq > 0 && r.UpToTime != nil
}

// StoredMsg is a message in the response to STREAM.MSG.GET.
type StoredMsg struct {
	Subject string    `json:"subject"`
	Seq     uint64    `json:"seq"`
	Header  []byte    `json:"hdrs,omitempty"`
	Data    []byte    `json:"data,omitempty"`
	Time    time.Time `json:"time"`
}

// PubAck is the response to a publish.
type PubAck struct {
	Error     *Error `json:"error,omitempty"`
	Stream    string `json:"stream"`
	Domain    string `json:"domain,omitempty"`
	Seq       uint64 `json:"seq"`
	Duplicate bool   `json:"duplicate,omitempty"`
	Value     string `json:"val,omitempty"` // the new value of a counter
	Batch     string `json:"batch,omitempty"`
	Count     uint64 `json:"count,omitempty"` // the messages in the batch
}

// ConsumerRequest is the body of CONSUMER.CREATE.
type ConsumerRequest struct {
	Stream   string          `json:"stream_name"`
	Config   *ConsumerConfig `json:"config"`
	Action   Action          `json:"action,omitempty"`
	Pedantic bool            `json:"pedantic,omitempty"`
}

// CheckSubject compares the request with the tokens of its subject, on which permissions rely: the stream, then
// optionally the consumer and its filter. It sets the consumer's name from the subject. durableCall is true for
// CONSUMER.DURABLE.CREATE.
func (r *ConsumerRequest) CheckSubject(args []string, durableCall bool) *Error {
	if r.Config == nil {
		r.Config = new(ConsumerConfig)
	}
	c := r.Config
	if len(args) > 1 {
		c.Name = args[1]
	}
	switch {
	case r.Stream != args[0]:
		return CodeStreamNameMismatch.Err()
	case strings.ContainsAny(c.Name, pathSeparators):
		return CodeConsumerNameSeparators.Err()
	case durableCall && c.Durable == "":
		return CodeDurableNameMissing.Err()
	case len(args) == 1 && c.Durable != "":
		return CodeEphemeralWithDurableName.Err()
	case c.Durable != "" && c.Durable != c.Name:
		return CodeDurableNameMismatch.Err()
	case len(args) > 2 && len(c.FilterSubjects) > 0:
		return CodeFiltersInSubject.Err()
	case len(args) > 2 && strings.Join(args[2:], ".") != c.FilterSubject:
		return CodeFilterMismatch.Err()
	}
	return nil
}
