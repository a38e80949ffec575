package control

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"shoal/node/httpapi"
	"shoal/node/pubsub"
	"shoal/streams/api"
)

const (
	// maxLastMessages is the number of a stream's messages that a page gets.
	maxLastMessages = 10
	streamTimeout   = 10 * time.Second
)

// streamTail collects the last messages of a stream through the JetStream API, so the stream may be on any server.
// It needs no consumer, which would remove messages from a work queue.
type streamTail struct {
	Subjects []string  `json:"subjects"`
	Messages []preview `json:"messages"` // newest first

	local  *pubsub.Local
	stream string
}

func (s *Server) lastMessages(ctx context.Context, r *request) (any, error) {
	if r.Stream == "" || strings.ContainsAny(r.Stream, ".*> \t\r\n") {
		return nil, httpapi.Errorf(http.StatusBadRequest, "%.80q is not the name of a stream", r.Stream)
	}
	local, err := s.openAccount(r)
	if err != nil {
		return nil, err
	}
	defer local.Close()
	s.audit(r, "read stream %q in account %s", r.Stream, r.Account)
	ctx, cancel := context.WithTimeout(ctx, streamTimeout)
	defer cancel()
	t := &streamTail{Messages: []preview{}, local: local, stream: r.Stream}
	info, err := t.ask(ctx, "INFO", nil)
	if err != nil {
		return nil, err
	}
	t.Subjects = info.Config.Subjects
	// Most streams have no gaps, so the first range is enough.
	older := info.State.LastSeq - min(info.State.LastSeq, maxLastMessages)
	return t, cmp.Or(t.collect(ctx, older+1, info.State.LastSeq), t.collect(ctx, 1, older))
}

// collect adds the messages between two sequence numbers, newest first, until there are enough. The API searches only
// forwards, so collect halves the range to cross a long gap in a few requests.
func (t *streamTail) collect(ctx context.Context, from, to uint64) error {
	if from > to || len(t.Messages) == maxLastMessages {
		return nil
	}
	r, err := t.ask(ctx, "MSG.GET", fmt.Appendf(nil, `{"seq":%d,"next_by_subj":">"}`, from))
	m := r.Message
	if err != nil || m.Seq < from || m.Seq > to {
		return err
	}
	first := newPreview(&pubsub.Message{Subject: m.Subject, Header: m.Header, Payload: m.Data}, m.Time)
	first.Seq = m.Seq
	if m.Seq < to {
		middle := m.Seq + (to-m.Seq)/2
		err = cmp.Or(t.collect(ctx, middle+1, to), t.collect(ctx, first.Seq+1, middle))
	}
	if len(t.Messages) < maxLastMessages {
		t.Messages = append(t.Messages, first)
	}
	return err
}

// streamResponse holds the needed fields of both responses.
type streamResponse struct {
	Error  *api.Error
	Config struct{ Subjects []string }
	State  struct {
		LastSeq uint64 `json:"last_seq"`
	}
	Message api.StoredMsg
}

// ask calls the API of the stream. A missing message is not an error.
func (t *streamTail) ask(ctx context.Context, call string, body []byte) (r streamResponse, err error) {
	reply, err := t.local.Request(ctx, pubsub.Message{Subject: "$JS.API.STREAM." + call + "." + t.stream, Payload: body})
	if err == nil {
		err = json.Unmarshal(reply.Payload, &r)
	}
	switch {
	case err != nil:
		return r, fmt.Errorf("the stream does not answer: %w", err)
	case r.Error != nil && r.Error.Code != api.CodeNoMessage:
		return r, httpapi.Errorf(http.StatusBadGateway, "%s", r.Error.Description)
	}
	return r, nil
}
