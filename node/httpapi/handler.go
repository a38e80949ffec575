package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"sync"
	"time"

	"shoal/node"
	"shoal/wire"
)

// bodyTimeout limits the time that a client may take to send a message, after its login.
const bodyTimeout = 30 * time.Second

// Handler serves the API.
type Handler struct {
	Node *node.Node
	// Policy returns the current policy.
	Policy func() Policy
	// Next serves all other paths.
	Next http.Handler
}

// endpoint describes the paths with one prefix.
type endpoint struct {
	method     string
	parameters []string
	example    string
	serve      func(*exchange) error
}

var endpoints = map[string]*endpoint{
	"pub":     {http.MethodPost, nil, "curl -d hello HOST/pub/orders.new", (*exchange).publish},
	"sub":     {http.MethodGet, []string{"queue", "count"}, "curl -N 'HOST/sub/orders.*'", (*exchange).subscribe},
	"request": {http.MethodPost, []string{"timeout", "inbox"}, "curl -d 17 HOST/request/double", (*exchange).request},
}

// exchange is an HTTP request that has logged in.
type exchange struct {
	*call
	*client
	in  *http.Request
	out *Response
}

// ServeHTTP implements [http.Handler].
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name, subject, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	e := endpoints[name]
	if e == nil {
		h.Next.ServeHTTP(w, r)
		return
	}
	out := &Response{W: w}
	if err := h.serve(e, subject, r, out); err != nil {
		if s, ok := errors.AsType[*statusError](err); ok && s.Status == http.StatusUnauthorized {
			w.Header().Set("WWW-Authenticate", `Basic realm="shoal"`)
		}
		out.Fail(err)
	}
}

func (h *Handler) serve(e *endpoint, subject string, r *http.Request, out *Response) error {
	check := func() error { return h.Policy().check(h.Node, r) }
	if err := check(); err != nil {
		return err
	}
	if r.Method != e.method {
		out.W.Header().Set("Allow", e.method)
		return Errorf(http.StatusMethodNotAllowed, "this path takes only %s; try %s", e.method, e.example)
	}
	call, err := e.parse(subject, r.URL.RawQuery)
	if err != nil {
		return Errorf(http.StatusBadRequest, "%v", err)
	}
	remote, _ := netip.ParseAddrPort(r.RemoteAddr) // requests without an address share the limits of the zero value
	nc, err := h.Node.InProcessConnFrom(net.TCPAddrFromAddrPort(remote))
	if err != nil {
		return fmt.Errorf("the server accepts no clients now: %w", err)
	}
	c := newClient(nc)
	defer c.close()
	return whileAllowed(r.Context(), check, func(ctx context.Context) error {
		defer context.AfterFunc(ctx, func() { nc.Close() })()
		if err := c.logIn(r); err != nil {
			return err
		}
		return e.serve(&exchange{call, c, r, out})
	})
}

// whileAllowed calls serve, and meanwhile calls check several times a second. If check fails, whileAllowed cancels serve and returns
// that error. So a reload that takes rights away also ends the responses in progress.
func whileAllowed(ctx context.Context, check func() error, serve func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel(nil)
	wg.Go(func() {
		for tick := time.Tick(250 * time.Millisecond); ; {
			select {
			case <-ctx.Done():
				return
			case <-tick:
				if err := check(); err != nil {
					cancel(err)
				}
			}
		}
	})
	err := serve(ctx)
	if refused, ok := context.Cause(ctx).(*statusError); ok && err != nil {
		return refused
	}
	return err
}

// readMessage returns the operation that publishes the body of the request.
func (x *exchange) readMessage() (*wire.Op, error) {
	header := messageHeader(x.in.Header)
	op := &wire.Op{Verb: wire.Pub, Subject: []byte(x.subject), HeaderLen: len(header)}
	if header != nil {
		if op.Verb = wire.HPub; !x.info.Headers {
			return nil, Errorf(http.StatusBadRequest, "this server has no_header_support; leave out the Nats- headers")
		}
	}
	room := int64(x.info.MaxPayload) - int64(len(header))
	tooLarge := Errorf(http.StatusRequestEntityTooLarge, "the message is larger than max_payload, which is %d bytes", x.info.MaxPayload)
	if x.in.ContentLength > room {
		return nil, tooLarge
	}
	if x.in.ContentLength != 0 { // without a body, the deadline would end the wait for a reply
		_ = http.NewResponseController(x.out.W).SetReadDeadline(time.Now().Add(bodyTimeout))
	}
	message := bytes.NewBuffer(header)
	switch n, err := message.ReadFrom(io.LimitReader(x.in.Body, room+1)); {
	case err != nil:
		return nil, Errorf(http.StatusBadRequest, "the body is incomplete: %v", err)
	case n > room:
		return nil, tooLarge
	}
	op.Payload = message.Bytes()
	return op, nil
}

// messageHeader returns a header block with the HTTP headers that begin with Nats-, or nil if there are none.
func messageHeader(h http.Header) []byte {
	kept := http.Header{}
	for name, values := range h {
		if strings.HasPrefix(name, "Nats-") {
			kept[strings.Replace(name, "-Ttl", "-TTL", 1)] = values // HTTP has lost the case
		}
	}
	if len(kept) == 0 {
		return nil
	}
	block := bytes.NewBufferString("NATS/1.0" + wire.CRLF)
	_ = kept.Write(block) // a buffer cannot fail
	return append(block.Bytes(), wire.CRLF...)
}

// publish responds when the node has accepted the message.
func (x *exchange) publish() error {
	op, err := x.readMessage()
	if err != nil {
		return err
	}
	x.sendWithPing(op)
	if _, err := x.await(wire.Pong); err != nil {
		return err
	}
	return x.out.Send(struct {
		Subject string `json:"published"`
		Bytes   int    `json:"bytes"`
	}{x.subject, len(op.Payload) - op.HeaderLen})
}

// request responds with the payload of the first reply.
func (x *exchange) request() error {
	op, err := x.readMessage()
	if err != nil {
		return err
	}
	// Wait for the subscription, so that nothing is published if the user may not read the reply.
	op.Reply = []byte(x.inbox + "." + rand.Text())
	x.sendWithPing(&wire.Op{Verb: wire.Sub, Subject: op.Reply, SID: []byte("1")})
	if _, err := x.await(wire.Pong); err != nil {
		return err
	}
	x.send(op.Append(nil))
	_ = x.nc.SetReadDeadline(time.Now().Add(x.timeout)) // the read reports a closed connection
	reply, err := x.await(wire.Msg, wire.HMsg)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return Errorf(http.StatusGatewayTimeout, "no reply within %v; the parameter timeout allows more", x.timeout)
	} else if err != nil {
		return err
	}
	header, payload := reply.Payload[:reply.HeaderLen], reply.Payload[reply.HeaderLen:]
	if err := x.replyError(header); err != nil {
		return err
	}
	for name, values := range wire.ParseHeaders(header) {
		if strings.HasPrefix(name, "Nats-") {
			x.out.W.Header()[name] = values
		}
	}
	x.out.begin(http.StatusOK, "application/octet-stream")
	return x.out.write(payload)
}

// replyError returns the failure that the header of a reply reports, if any.
func (x *exchange) replyError(header []byte) error {
	first, _, _ := strings.Cut(string(header), wire.CRLF)
	_, status, _ := strings.Cut(first, " ")
	if strings.HasPrefix(status, "503") {
		return fmt.Errorf("no responders: nothing subscribes to %s", x.subject)
	}
	if text := cmp.Or(status, http.Header(wire.ParseHeaders(header)).Get("Nats-Service-Error")); text != "" {
		return Errorf(http.StatusBadGateway, "the responder reports an error: %s", text)
	}
	return nil
}

// subscribe sends the status when the node has accepted the subscription, and then each message.
func (x *exchange) subscribe() error {
	sub := wire.Op{Verb: wire.Sub, Subject: []byte(x.subject), SID: []byte("1")}
	if x.queue != "" {
		sub.Queue = []byte(x.queue)
	}
	lines := sub.Append(nil)
	if x.count > 0 {
		lines = fmt.Appendf(lines, "UNSUB 1 %d\r\n", x.count) // so a queue group loses no further messages
	}
	x.send(append(lines, wire.PingLine...))
	events, contentType := strings.Contains(x.in.Header.Get("Accept"), "text/event-stream"), "application/x-ndjson"
	if events {
		contentType = "text/event-stream"
	}
	for sent := uint64(0); x.count == 0 || sent < x.count; {
		op, err := x.await(wire.Pong, wire.Msg, wire.HMsg)
		if err != nil {
			return err
		}
		x.out.events = events
		x.out.begin(http.StatusOK, contentType)
		if op.Verb == wire.Pong {
			err = x.out.write(nil)
		} else {
			sent++
			err = x.out.Send(NewMessage(string(op.Subject), string(op.Reply), op.Payload[:op.HeaderLen], op.Payload[op.HeaderLen:]))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
