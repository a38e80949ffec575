package link

import (
	"context"
	"errors"
	"fmt"
	"sync"
)

// Further calls to a node wait for a free slot.
const maxCalls, maxBulkCalls = 1024, 16

// ErrNotSent is wrapped by the error of a call that no handler has seen. After any other error, except a
// [RemoteError], the outcome of the call is unknown.
var ErrNotSent = errors.New("the call was not delivered")

// RemoteError is the text of the error that a handler returned.
type RemoteError string

func (e RemoteError) Error() string { return string(e) }

// A Handler answers a call on a goroutine of its own. It may keep body, and must not change the response later.
// ctx ends when the caller gives up or the connection fails.
type Handler func(ctx context.Context, from uint64, body []byte) ([]byte, error)

type method struct {
	handler Handler
	open    bool
}

// Handle registers a method for the nodes of this cluster.
func (h *Hub) Handle(name string, f Handler) { h.methods.Store(name, method{f, false}) }

// HandleOpen registers a method that nodes of another cluster, or of none, may call too.
func (h *Hub) HandleOpen(name string, f Handler) { h.methods.Store(name, method{f, true}) }

// Call runs a method on a node, which may be this one. It fails at once if there is no link. The caller must
// not change body afterwards, unless the call succeeds.
func (h *Hub) Call(ctx context.Context, node uint64, method string, body []byte) ([]byte, error) {
	return h.call(ctx, laneCalls, frame{kind: kindRequest, to: node, method: method, body: body})
}

// CallBulk is Call for large bodies or responses. It delays only other bulk calls.
func (h *Hub) CallBulk(ctx context.Context, node uint64, method string, body []byte) ([]byte, error) {
	return h.call(ctx, laneBulk, frame{kind: kindRequest, to: node, method: method, body: body})
}

func (h *Hub) call(ctx context.Context, l lane, request frame) (_ []byte, err error) {
	var response frame
	switch t := h.table.Load(); {
	case ctx.Err() != nil:
		err = fmt.Errorf("%w: %w", ErrNotSent, ctx.Err())
	case len(request.body) > MaxSize:
		err = fmt.Errorf("%w: it has more than %d bytes", ErrNotSent, MaxSize)
	case request.to == t.self.node && request.to != 0:
		response = h.answer(ctx, &link{node: request.to}, request)
	case t.links[request.to] == nil || t.links[request.to].lanes[l] == nil:
		err = fmt.Errorf("%w: there is no link", ErrNotSent)
	default:
		response, err = t.links[request.to].lanes[l].roundTrip(ctx, request)
	}
	switch response.kind {
	case kindResponse:
		return response.body, nil
	case kindFailure:
		return nil, RemoteError(response.body)
	case kindRejected:
		err = fmt.Errorf("%w: %s", ErrNotSent, response.body)
	}
	return nil, fmt.Errorf("calling %s on node %x: %w", request.method, request.to, err)
}

func (c *conn) roundTrip(ctx context.Context, request frame) (frame, error) {
	select {
	case c.calls.slots <- struct{}{}:
		defer func() { <-c.calls.slots }()
	case <-ctx.Done():
		return frame{}, fmt.Errorf("%w: %w", ErrNotSent, ctx.Err())
	}
	done := make(chan frame, 1)
	request.call = c.calls.begin(done)
	defer c.calls.finish(frame{call: request.call})
	if !c.send(&request) {
		return frame{}, fmt.Errorf("%w: the link is closed or congested", ErrNotSent)
	}
	select {
	case response := <-done:
		return response, nil
	case <-ctx.Done():
		c.send(&frame{kind: kindCancel, call: request.call})
		return frame{}, ctx.Err()
	case <-c.ctx.Done():
		if len(done) > 0 {
			return <-done, nil
		}
		return frame{}, fmt.Errorf("the link broke: %v", context.Cause(c.ctx)) // io.EOF must not look like the end of a file
	}
}

// serve answers a request in the background.
func (c *conn) serve(request frame) {
	ctx, ok := c.calls.admit(c.ctx, request.call)
	if !ok {
		c.sendOrFail(&frame{kind: kindRejected, call: request.call, body: []byte("too many calls are running")})
		return
	}
	from := c.peer.link.Load()
	c.hub.goroutines.Go(func() {
		response := c.hub.answer(ctx, from, request)
		c.calls.release(request.call)
		c.sendOrFail(&response)
	})
}

func (h *Hub) answer(ctx context.Context, from *link, request frame) frame {
	respond := func(k kind, text string) frame { return frame{kind: k, call: request.call, body: []byte(text)} }
	found, _ := h.methods.Load(request.method)
	m, ok := found.(method)
	switch {
	case !ok:
		return respond(kindRejected, "the node has no such method")
	case request.to != h.table.Load().self.node:
		return respond(kindRejected, "the server has another store now")
	case from.barred == ErrDuplicate, from.barred != nil && !m.open:
		return respond(kindRejected, from.barred.Error())
	}
	body, err := m.handler(ctx, from.node, request.body)
	switch {
	case err != nil:
		return respond(kindFailure, err.Error())
	case len(body) > MaxSize:
		return respond(kindFailure, "the response is too large")
	}
	return frame{kind: kindResponse, call: request.call, body: body}
}

// calls are the unfinished calls of a connection, in both directions.
type calls struct {
	slots chan struct{} // one for each outgoing call

	mu      sync.Mutex // guards the rest; a leaf
	last    uint64
	waiting map[uint64]chan<- frame
	serving map[uint64]context.CancelFunc
}

func newCalls(l lane) calls {
	n := maxCalls
	if l == laneBulk {
		n = maxBulkCalls
	}
	return calls{slots: make(chan struct{}, n), waiting: map[uint64]chan<- frame{}, serving: map[uint64]context.CancelFunc{}}
}

func (cs *calls) count() (waiting, serving int) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return len(cs.waiting), len(cs.serving)
}

func (cs *calls) begin(done chan<- frame) uint64 {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.last++
	cs.waiting[cs.last] = done
	return cs.last
}

func (cs *calls) finish(response frame) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if done := cs.waiting[response.call]; done != nil {
		delete(cs.waiting, response.call)
		done <- response
	}
}

// admit allows more handlers than the caller has slots, because canceled ones may still run.
func (cs *calls) admit(ctx context.Context, call uint64) (_ context.Context, ok bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if ok = len(cs.serving) < 2*cap(cs.slots) && cs.serving[call] == nil; ok {
		ctx, cs.serving[call] = context.WithCancel(ctx)
	}
	return ctx, ok
}

func (cs *calls) cancel(call uint64) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cancel := cs.serving[call]; cancel != nil {
		cancel()
	}
}

func (cs *calls) release(call uint64) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.serving[call]()
	delete(cs.serving, call)
}
