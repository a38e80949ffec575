package mesh

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"sync"
	"time"

	"shoal/node/pubsub"
	"shoal/wire"
)

// Shoal nodes send each other requests over their routes, for example for statistics or to drain. Requests
// and responses are messages in the system account, addressed to a server ID:
//
//	RMSG $SYS $SHOAL.<receiver>.drain $SHOAL.<sender>.re.7 53
//	{"number":7,"body":{"force":false},"proof":"…"}
//
// They are never forwarded and never sent to a nats-server. Clients can neither send nor receive them. See
// proof.go for their authentication.
const (
	controlPrefix = pubsub.ControlPrefix
	// responseToken replaces the command in the subject of a response.
	responseToken = "re"
	// requestProto is the first [wire.ShoalInfo.Proto] that has requests.
	requestProto = 2
	// maxRequestSize and maxResponseSize limit the payloads.
	maxRequestSize, maxResponseSize = 64 << 10, 256 << 10
	// requestTimeout limits the wait for a response, and handlerTimeout the context of a handler.
	requestTimeout, handlerTimeout = 5 * time.Second, 4 * time.Second
	// maxHandlers limits the requests that are handled at once. Further requests get an error.
	maxHandlers = 8
	// maxPending limits the requests that wait for a response.
	maxPending = 4096
)

// request is the payload of a request.
type request struct {
	Number uint64          `json:"number"` // ascending
	Body   json.RawMessage `json:"body,omitempty"`
	Proof  string          `json:"proof,omitempty"`
}

// response is the payload of a response: a body or an error.
type response struct {
	Body  json.RawMessage `json:"body,omitempty"`
	Error string          `json:"error,omitempty"`
}

// command is a registered kind of request.
type command struct {
	// mutates is true if the command changes something, so that the sender must prove the password.
	mutates bool
	// handle returns the result, which is encoded as JSON. from is the sender's name.
	handle func(ctx context.Context, from string, body json.RawMessage) (any, error)
}

// requests is the state for sending and handling requests.
type requests struct {
	mesh  *Mesh
	slots chan struct{} // holds one value for each running handler

	mu         sync.Mutex // guards the rest; held while a request is sent, so that numbers arrive in order
	commands   map[string]command
	ctx        context.Context
	number     uint64
	pending    map[uint64]pendingRequest
	lastNumber map[string]uint64 // the highest verified request number, by sender ID
}

// pendingRequest is a request that waits for its response.
type pendingRequest struct {
	id       string // the receiver's ID
	response chan response
}

func (t *requests) init(m *Mesh) {
	t.mesh = m
	t.commands = make(map[string]command)
	t.slots = make(chan struct{}, maxHandlers)
	t.pending, t.lastNumber = make(map[uint64]pendingRequest), make(map[string]uint64)
}

// start sets the context of the handlers.
func (t *requests) start(ctx context.Context) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ctx = ctx
}

// register sets or replaces a command.
func (t *requests) register(name string, v command) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.commands[name] = v
}

// lookup returns the command with the given name.
func (t *requests) lookup(name string) (v command, known bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	v, known = t.commands[name]
	return v, known
}

// AskError is an error that the receiver of a request returned, as opposed to a failure to reach it.
type AskError struct{ Name, Text string }

// Error implements error.
func (e *AskError) Error() string { return e.Name + ": " + e.Text }

// errNoRoute is returned for a server that is not connected.
var errNoRoute = errors.New("there is no route to it")

// Request sends a command to the server with the given ID, which may be this server. It encodes body as JSON,
// and decodes the response into reply unless that is nil.
func (m *Mesh) Request(ctx context.Context, id, name string, body, reply any) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	if len(text) > maxRequestSize/2 {
		return fmt.Errorf("a request of %d bytes is too long", len(text))
	}
	var got response
	if id == m.id {
		v, known := m.requests.lookup(name)
		if !known {
			return fmt.Errorf("unknown request %q", name)
		}
		got = m.requests.call(ctx, v, m.host.Name(), text)
	} else if got, err = m.requests.send(ctx, id, name, text); err != nil {
		return err
	}
	if got.Error != "" {
		return &AskError{m.nameOf(id), got.Error}
	}
	if reply == nil {
		return nil
	}
	return json.Unmarshal(got.Body, reply)
}

// nameOf returns the name of a server, or its ID if it is unknown.
func (m *Mesh) nameOf(id string) string {
	if id == m.id {
		return m.host.Name()
	}
	for _, r := range m.routes.to(id) {
		return displayName(r.peer())
	}
	return id
}

// send sends a request to a peer and waits for the response.
func (t *requests) send(ctx context.Context, id, name string, body []byte) (response, error) {
	r, err := t.routeTo(id)
	if err != nil {
		return response{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	w := pendingRequest{id, make(chan response, 1)}
	t.mu.Lock()
	if len(t.pending) >= maxPending {
		t.mu.Unlock()
		return response{}, errors.New("too many requests are pending")
	}
	t.number++
	q := request{Number: t.number, Body: body}
	q.Proof = t.mesh.prove(id, name, &q)
	text, err := json.Marshal(q)
	if err == nil {
		t.pending[q.Number] = w
		r.SendLine(controlMessage(id, name, controlPrefix+t.mesh.id+"."+responseToken+"."+strconv.FormatUint(q.Number, 10), text))
	}
	t.mu.Unlock()
	if err != nil {
		return response{}, err
	}
	defer func() {
		t.mu.Lock()
		delete(t.pending, q.Number)
		t.mu.Unlock()
	}()
	select {
	case got := <-w.response:
		return got, nil
	case <-ctx.Done():
		return response{}, fmt.Errorf("%s does not answer: %w", t.mesh.nameOf(id), ctx.Err())
	}
}

// routeTo returns the route for requests to a server.
func (t *requests) routeTo(id string) (*route, error) {
	for _, r := range t.mesh.routes.to(id) {
		switch peer := r.peer(); {
		case !isShoal(peer):
			return nil, fmt.Errorf("%s is not a shoal node", displayName(peer))
		case peer.Shoal.Proto < requestProto:
			return nil, fmt.Errorf("%s runs a version of shoal that does not support requests", displayName(peer))
		case r.Scope().Account == "" && r.registered.Load():
			return r, nil
		}
	}
	return nil, errNoRoute
}

// controlMessage renders a request or a response.
func controlMessage(id, rest, reply string, payload []byte) []byte {
	op := wire.Op{Verb: wire.RMsg, Account: []byte(pubsub.SystemAccount), Subject: []byte(controlPrefix + id + "." + rest), Payload: payload}
	if reply != "" {
		op.Reply = []byte(reply)
	}
	return op.Append(nil)
}

// handleControl dispatches a request or a response. It never blocks.
func (r *route) handleControl(op *wire.Op) {
	t := &r.mesh.requests
	// Any route of a pool may carry it, but only after registration.
	if !r.registered.Load() || !isShoal(r.peer()) {
		return
	}
	own, name, ok := strings.Cut(strings.TrimPrefix(string(op.Subject), controlPrefix), ".")
	if !ok || own != r.mesh.id {
		return // it is for an earlier server at this address
	}
	if number, ok := strings.CutPrefix(name, responseToken+"."); ok {
		t.handleResponse(r, number, op.Payload)
		return
	}
	number, ok := strings.CutPrefix(string(op.Reply), controlPrefix+r.peer().ID+"."+responseToken+".")
	if !ok || strings.ContainsAny(number, ". ") {
		return
	}
	var q request
	reply := func(got response) {
		text, err := json.Marshal(got)
		if err != nil || len(text) > maxResponseSize {
			text = []byte(`{"error":"the response is too long"}`)
		}
		r.SendLine(controlMessage(r.peer().ID, responseToken+"."+number, "", text))
	}
	v, known := t.lookup(name)
	switch {
	case len(op.Payload) > maxRequestSize:
		reply(response{Error: "the request is too long"})
	case !known:
		reply(response{Error: fmt.Sprintf("unknown request %.40q", name)})
	case json.Unmarshal(op.Payload, &q) != nil || strconv.FormatUint(q.Number, 10) != number:
		reply(response{Error: "the request is invalid"})
	case v.mutates && !r.verifyRequest(name, &q):
		r.mesh.log.Warn("Refused a request without a valid proof", "name", displayName(r.peer()),
			"asks", name, "addr", r.RemoteAddr())
		reply(response{Error: "refused, the request has no valid proof of the cluster password"})
	default:
		t.dispatch(v, displayName(r.peer()), &q, reply)
	}
}

// dispatch runs a handler in a new goroutine, unless too many are running.
func (t *requests) dispatch(v command, from string, q *request, reply func(response)) {
	t.mu.Lock()
	ctx := t.ctx
	t.mu.Unlock()
	select {
	case t.slots <- struct{}{}:
	default:
		reply(response{Error: "the server is busy with other requests, try again"})
		return
	}
	if ctx == nil {
		ctx = context.Background()
	}
	// The caller is a route's reader, so the wait group is not empty.
	t.mesh.engine.Goroutines.Go(func() {
		defer func() { <-t.slots }()
		reply(t.call(ctx, v, from, q.Body))
	})
}

// call runs a handler and encodes its result.
func (t *requests) call(ctx context.Context, v command, from string, body json.RawMessage) response {
	ctx, cancel := context.WithTimeout(ctx, handlerTimeout)
	defer cancel()
	got, err := v.handle(ctx, from, body)
	if err != nil {
		return response{Error: err.Error()}
	}
	text, err := json.Marshal(got)
	if err != nil {
		return response{Error: err.Error()}
	}
	return response{Body: text}
}

// handleResponse completes a pending request. Only the request's receiver may respond.
func (t *requests) handleResponse(r *route, number string, payload []byte) {
	n, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return
	}
	t.mu.Lock()
	w, ok := t.pending[n]
	if ok && w.id == r.peer().ID {
		delete(t.pending, n)
	} else {
		ok = false
	}
	t.mu.Unlock()
	if !ok {
		return
	}
	var got response
	if len(payload) > maxResponseSize || json.Unmarshal(payload, &got) != nil {
		got = response{Error: "the response is invalid"}
	}
	w.response <- got
}

// HandleRequest registers the handler of a command. from is the name of the requesting server. The
// result is encoded as JSON. If the command mutates anything, the sender must prove that it knows the password.
func (m *Mesh) HandleRequest(name string, mutates bool, handle func(ctx context.Context, from string, body json.RawMessage) (any, error)) {
	m.requests.register(name, command{mutates, handle})
}

// advance records the number of a sender's request. It reports false for a replay.
func (t *requests) advance(id string, number uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if number <= t.lastNumber[id] {
		return false
	}
	if len(t.lastNumber) >= maxRequesters {
		clear(t.lastNumber)
	}
	t.lastNumber[id] = number
	return true
}

// maxRequesters limits the servers whose last request number is kept. Every restart adds an ID.
const maxRequesters = 4096

// numbers returns the number of this server's last request, and those of the peers' last verified requests.
func (t *requests) numbers() (own uint64, peers map[string]uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.number, maps.Clone(t.lastNumber)
}

// restore continues from the results of numbers. It skips the numbers that the old process may have used since.
func (t *requests) restore(own uint64, peers map[string]uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.number = own + maxPending
	maps.Copy(t.lastNumber, peers)
}
