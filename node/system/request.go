package system

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/klauspost/compress/s2"

	"shoal/node"
)

// request is an incoming system request.
type request struct {
	*node.SystemMessage
	account string // the account named in the subject, if any
}

// decode parses the request's options into v. An empty payload leaves v unchanged.
func (r *request) decode(v any) error {
	if len(r.Payload) == 0 {
		return nil
	}
	return json.Unmarshal(r.Payload, v)
}

// endpoint handles one kind of request.
type endpoint struct {
	// handle returns the response data, or errNoResponse.
	handle func(context.Context, *Service, *request) (any, error)
	// slow is set if handle may take seconds.
	slow bool
	// direct is set if the request must address a single server by ID.
	direct bool
}

// newEndpoint returns an endpoint that decodes the options of a request and calls handle.
func newEndpoint[O any](handle func(*Service, *request, O) (any, error)) endpoint {
	return endpoint{handle: func(_ context.Context, s *Service, r *request) (any, error) {
		var options O
		if err := r.decode(&options); err != nil {
			return nil, &apiError{http.StatusBadRequest, err.Error()}
		}
		return handle(s, r, options)
	}}
}

// errNoResponse means that this server leaves the response to other servers.
var errNoResponse = errors.New("no response from this server")

// filter selects the servers that respond. An empty field matches all servers.
type filter struct {
	Name    string   `json:"server_name,omitempty"`
	Cluster string   `json:"cluster,omitempty"`
	Host    string   `json:"host,omitempty"`
	Tags    []string `json:"tags,omitempty"`
	Domain  string   `json:"domain,omitempty"` // JetStream domain
	// Exact matches whole names instead of substrings.
	Exact bool `json:"exact_match,omitempty"`
}

// matches reports whether f selects this server.
func (f *filter) matches(s *Service) bool {
	compare := strings.Contains
	if f.Exact {
		compare = func(have, wanted string) bool { return wanted == "" || have == wanted }
	}
	opts := s.node.Options()
	for _, tag := range f.Tags {
		if !slices.ContainsFunc(opts.Tags, func(t string) bool { return strings.EqualFold(t, tag) }) {
			return false
		}
	}
	return (f.Domain == "" || f.Domain == opts.JetStream.Domain) &&
		compare(s.node.Name(), f.Name) && compare(opts.Host, f.Host) && compare(s.cluster(), f.Cluster)
}

// response is the envelope of most responses.
type response struct {
	Server server    `json:"server"`
	Data   any       `json:"data,omitempty"`
	Error  *apiError `json:"error,omitempty"`
}

// apiError is the error in a response. Code is an HTTP status code.
type apiError struct {
	Code        int    `json:"code"`
	Description string `json:"description,omitempty"`
}

func (e *apiError) Error() string { return e.Description }

// dispatch runs the endpoint and sends its response, if the request's filter selects this server.
func (s *Service) dispatch(e endpoint, r *request) {
	if r.Reply == "" {
		return
	}
	var f filter
	if err := r.decode(&f); err != nil {
		s.respond(r, nil, &apiError{http.StatusBadRequest, err.Error()})
		return
	}
	if !f.matches(s) {
		return
	}
	run := func(ctx context.Context) {
		if data, err := e.handle(ctx, s, r); !errors.Is(err, errNoResponse) {
			s.respond(r, data, err)
		}
	}
	if !e.slow {
		run(context.Background())
	} else if !s.slow.start(run) {
		s.respond(r, nil, &apiError{http.StatusServiceUnavailable, "the server is busy with slow requests, try again"})
	}
}

// respond sends data, or err if it is not nil.
func (s *Service) respond(r *request, data any, err error) {
	var failed *apiError
	if err != nil && !errors.As(err, &failed) {
		failed = &apiError{http.StatusInternalServerError, err.Error()}
	}
	encoding := ""
	if failed == nil {
		encoding = encodingOf(headerValue(r.Header, "Accept-Encoding"))
	} else {
		data = nil
	}
	s.client.Publish(r.Reply, encodingHeader(encoding), func() []byte {
		return compress(s.encode(response{Server: s.self(), Data: data, Error: failed}), encoding)
	})
}

// Response encodings.
const (
	encodingSnappy = "snappy"
	encodingGzip   = "gzip"
	encodingNone   = "identity"
)

// encodingOf selects the response encoding for an Accept-Encoding header. It returns "" if the header is
// empty.
func encodingOf(accepted string) string {
	switch value := strings.ToLower(accepted); {
	case value == "":
		return ""
	case strings.Contains(value, "snappy"), strings.Contains(value, "s2"):
		return encodingSnappy
	case strings.Contains(value, "gzip"):
		return encodingGzip
	}
	return encodingNone
}

// encodingHeader returns the header block of a response, or nil if it needs none.
func encodingHeader(encoding string) []byte {
	if encoding == "" {
		return nil
	}
	return []byte("NATS/1.0\r\nContent-Encoding: " + encoding + "\r\n\r\n")
}

// headerValue returns the first value of a header, empty if there is none.
func headerValue(header []byte, name string) string {
	for line := range bytes.Lines(header) {
		if key, value, ok := strings.Cut(string(line), ":"); ok && strings.EqualFold(key, name) {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

func compress(text []byte, encoding string) []byte {
	var b bytes.Buffer
	var w io.WriteCloser
	switch encoding {
	case encodingSnappy:
		w = s2.NewWriter(&b, s2.WriterSnappyCompat(), s2.WriterConcurrency(1))
	case encodingGzip:
		w = gzip.NewWriter(&b)
	default:
		return text
	}
	w.Write(text) // writing to memory cannot fail
	w.Close()
	return b.Bytes()
}
