package migrate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/streams/api"
)

// requestTimeout is shorter than the time that a restore waits for its next chunk.
const requestTimeout = 30 * time.Second

// server makes requests about one stream.
type server struct {
	ctx     context.Context
	conn    *nats.Conn
	role    string // for errors
	stream  string
	domain  string        // optional
	timeout time.Duration // 0 means requestTimeout
}

// call makes the request "$JS.API.<name>.<stream>".
func (s server) call(name string, body, result any) error {
	prefix := "$JS.API."
	if s.domain != "" {
		prefix = "$JS." + s.domain + ".API."
	}
	return s.requestJSON(prefix+name+"."+s.stream, body, result)
}

func (s server) requestJSON(subject string, body, result any) error {
	data, err := json.Marshal(body)
	if err != nil {
		return err
	}
	return s.request(subject, data, result)
}

// request decodes the response into result, which may be nil. A refusal wraps an [api.Error].
func (s server) request(subject string, data []byte, result any) error {
	timeout := cmp.Or(s.timeout, requestTimeout)
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	m, err := s.conn.RequestWithContext(ctx, subject, data)
	var head struct{ Error *api.Error }
	switch {
	case errors.Is(err, nats.ErrNoResponders):
		err = fmt.Errorf("nothing answers %s; are streams enabled there?", subject)
	case errors.Is(err, context.DeadlineExceeded):
		err = fmt.Errorf("no response to %s within %v; may this user publish there?", subject, timeout)
	case err != nil:
	case json.Unmarshal(m.Data, &head) == nil && head.Error != nil:
		err = head.Error
	case result != nil:
		err = json.Unmarshal(m.Data, result)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", s.role, err)
	}
	return nil
}

func hasCode(err error, code api.Code) bool {
	refusal, ok := errors.AsType[*api.Error](err)
	return ok && refusal.Code == code
}

// streamInfo keeps the configuration as raw fields, so that none is dropped unnoticed.
type streamInfo struct {
	Config  map[string]json.RawMessage
	Created time.Time
	State   api.StreamState
}

func (s server) info(withDeleted bool) (*streamInfo, error) {
	info := new(streamInfo)
	err := s.call("STREAM.INFO", map[string]bool{"deleted_details": withDeleted}, info)
	if err == nil && info.Config == nil {
		err = fmt.Errorf("%s: the stream has no configuration", s.role)
	}
	return info, err
}

func (s server) sleep(d time.Duration) error {
	select {
	case <-time.After(d):
	case <-s.ctx.Done():
	}
	return s.ctx.Err()
}

// uncancelled returns a server for the requests that clean up after an interruption.
func (s server) uncancelled() server {
	s.ctx = context.WithoutCancel(s.ctx)
	return s
}

// upload sends the chunks of a restore.
type upload struct {
	server
	subject string
}

// upload starts a restore.
func (s server) upload(head backupHead) (upload, error) {
	var response api.RestoreResponse
	err := s.call("STREAM.RESTORE", head, &response)
	return upload{s, response.DeliverSubject}, err
}

func (u upload) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		size := min(len(b)-n, max(int(u.conn.MaxPayload()), 1))
		err = u.request(u.subject, b[n:n+size], nil)
		n += size
	}
	return n, err
}

// end completes the restore, or aborts it if the archive has no end mark.
func (u upload) end(result any) error { return u.uncancelled().request(u.subject, nil, result) }
