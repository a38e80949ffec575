package control

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"shoal/node/httpapi"
	"shoal/node/pubsub"
)

const (
	// maxWatchers limits the subjects that are watched at once.
	maxWatchers = 16
	// A page gets up to maxBatch messages in each batchInterval. Further ones are only counted.
	maxBatch, batchInterval = 20, 250 * time.Millisecond
	// maxPreview limits the payload, and the header, that a page gets of a message.
	maxPreview = 2 << 10
)

// preview is the beginning of a message.
type preview struct {
	httpapi.Message
	Size int    `json:"size"` // of the whole payload
	Cut  bool   `json:"cut,omitempty"`
	Time int64  `json:"time"`          // in Unix milliseconds
	Seq  uint64 `json:"seq,omitempty"` // in a stream
}

func newPreview(m *pubsub.Message, at time.Time) preview {
	end := min(len(m.Payload), maxPreview)
	for end < len(m.Payload) && end > maxPreview-utf8.UTFMax && !utf8.RuneStart(m.Payload[end]) {
		end-- // half a character would make a text look binary
	}
	return preview{
		Message: httpapi.NewMessage(m.Subject, m.Reply, m.Header[:min(len(m.Header), maxPreview)], m.Payload[:end]),
		Size:    len(m.Payload), Cut: end < len(m.Payload), Time: at.UnixMilli(),
	}
}

// batch is one line in the response of watch.
type batch struct {
	Messages []preview `json:"messages,omitempty"`
	Skipped  int64     `json:"skipped,omitempty"`
}

// openAccount returns a client in the account of a request. It never slows down a publisher.
func (s *Server) openAccount(r *request) (*pubsub.Local, error) {
	local, err := s.opts.Node.Broker().NewLocal(pubsub.LocalOptions{Account: r.Account})
	if err != nil {
		return nil, httpapi.Errorf(http.StatusNotFound, "this server has no account %.80q", r.Account)
	}
	return local, nil
}

// watch sends the messages of a subject until the page leaves or its login ends.
func (s *Server) watch(ctx context.Context, r *request) (any, error) {
	defer s.watchers.Add(-1)
	if s.watchers.Add(1) > maxWatchers {
		return nil, httpapi.Errorf(http.StatusTooManyRequests, "too many pages watch subjects on this server, close one")
	}
	local, err := s.openAccount(r)
	if err != nil {
		return nil, err
	}
	defer local.Close()
	messages := make(chan preview, maxBatch)
	var skipped atomic.Int64
	_, err = local.Subscribe(pubsub.LocalSubscription{Subject: r.Subject, Handle: func(m *pubsub.Message) {
		if len(messages) == maxBatch {
			skipped.Add(1)
		} else {
			messages <- newPreview(m, time.Now()) // there is only one sender
		}
	}})
	if err != nil {
		return nil, httpapi.Errorf(http.StatusBadRequest, "%.80q is not a subject, write it like orders.new, orders.* or orders.>", r.Subject)
	}
	s.audit(r, "watch %q in account %s", r.Subject, r.Account)
	for tick := time.Tick(batchInterval); ; {
		b := batch{Skipped: skipped.Swap(0)}
		for range len(messages) {
			b.Messages = append(b.Messages, <-messages)
		}
		if _, err := s.authorize(r.in); err != nil {
			return nil, err
		}
		if err := r.out.Send(b); err != nil {
			return nil, err
		}
		select {
		case <-tick:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-s.opts.Node.Done():
			return nil, errors.New("the server has stopped")
		}
	}
}
