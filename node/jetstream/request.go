package jetstream

import (
	"bytes"
	"cmp"
	"encoding/json"
	"strconv"
	"strings"
	"sync/atomic"

	"shoal/node/jetstream/suspension"
	"shoal/node/pubsub"
	"shoal/streams/api"
	"shoal/wire"
)

const (
	apiPrefix    = "$JS.API."
	directPrefix = apiPrefix + "DIRECT.GET."
	pullPrefix   = apiPrefix + "CONSUMER.MSG.NEXT."
)

// request is a message to the API.
type request struct {
	account        *account
	call           *call // nil for a direct get
	subject, reply string
	args           []string // the tokens after the name of the call
	header, body   []byte
	responseHeader []byte
	kind           messageKind
	target         *stream // the stream that executes the request, or nil

	// These are used only in a cluster.
	missing     *api.Error              // the reason why the entry node executes the request without a target
	isPending   bool                    // the entry node has done its part, and the leader responds
	isForMirror bool                    // a direct get has turned to a mirror already
	relay       func(...pubsub.Message) // if not nil, it sends the responses
}

// takeRequest copies a request into its lane. It runs in the intake.
func (a *account) takeRequest(op *wire.Op) {
	if bytes.HasPrefix(op.Subject, []byte(apiPrefix+"$")) {
		// This is a write to a bucket from an account that imports the API as "p.>" and the buckets as "p.$KV.>".
		// It matches both imports, and an error would arrive before the stream's acknowledgement.
		return
	}
	r := a.newRequest(op)
	if (r.call != nil || r.reply != "") && !a.service.mode.forward(a, r.streamName(), r.kind, op) {
		r.enqueue()
	}
}

func (a *account) newRequest(op *wire.Op) *request {
	data := bytes.Clone(op.Payload)
	r := &request{account: a, subject: string(op.Subject), reply: string(op.Reply), header: data[:op.HeaderLen], body: data[op.HeaderLen:]}
	if rest, ok := strings.CutPrefix(r.subject, directPrefix); ok {
		r.kind, r.args = kindDirect, strings.SplitN(rest, ".", 2)
	} else {
		r.call, r.args = findCall(r.subject)
		r.kind = r.call.kind()
	}
	return r
}

// streamName returns the stream that the subject names, or "".
func (r *request) streamName() string {
	if len(r.args) == 0 {
		return ""
	}
	return r.args[0]
}

func (r *request) enqueue() {
	key := laneKey{laneCalls, r.streamName()}
	if r.call == nil {
		key.kind = laneDirect
	}
	if !r.account.lanes.add(key, job{len(r.subject) + len(r.reply) + len(r.header) + len(r.body), r.run}) {
		r.refuseOverload()
	}
}

// refuseOverload answers a request that has found its queue full. It never blocks.
func (r *request) refuseOverload() {
	a := r.account
	if r.call == nil {
		a.lanes.refuse(r.status(statusTooManyRequests))
		return
	}
	r.count(true)
	a.service.dropped.add()
	a.lanes.refuse(pubsub.Message{Subject: r.reply, Payload: r.call.encode(nil, api.CodeTooManyRequests.Err())})
}

func (r *request) run(out *outbox) {
	if r.call == nil {
		r.directGet(out)
	} else if r.account.service.running.Err() != nil {
		r.respond(nil, api.CodeUnavailable.Err())
	} else if err := checkLevel(r.header); err != nil {
		r.respond(nil, err)
	} else if result, err := r.account.service.mode.handle(r); result != nil || err != nil {
		r.respond(result, err)
	}
}

// checkLevel refuses a request that needs a later version of the API.
func checkLevel(header []byte) *api.Error {
	if text := api.Header(header, api.HeaderRequiredLevel); text != nil {
		if level, err := strconv.Atoi(string(text)); err != nil || level > api.Level {
			return api.CodeAPILevel.Err()
		}
	}
	return nil
}

// respond sends err, or result if err is nil.
func (r *request) respond(result any, err *api.Error) {
	a := r.account
	response := r.call.encode(result, err)
	if len(response) > pubsub.MaxRoutedPayload {
		err = api.CodeStreamFailed.Err("the response is too large")
		response = r.call.encode(nil, err)
	}
	// A client that has the response finds its request counted and audited.
	if err != nil || !r.call.noAudit {
		r.count(err != nil)
		r.audit(response)
	}
	if m := (pubsub.Message{Subject: r.reply, Header: r.responseHeader, Payload: response}); r.relay != nil {
		r.relay(m)
	} else if r.reply != "" {
		a.service.send(a.out, m)
	}
}

// decode parses the body into v. An empty body leaves v unchanged.
func (r *request) decode(v any) *api.Error {
	return api.Decode(r.body, v, !r.account.service.options().AllowUnknownFields)
}

// decodeOptional is decode, but ignores a body that does not begin like a JSON object or array.
func (r *request) decodeOptional(v any) *api.Error {
	if body := bytes.TrimSpace(r.body); len(body) == 0 || body[0] != '{' && body[0] != '[' {
		return nil
	}
	return r.decode(v)
}

// isEmpty reports whether the body is missing or an empty object.
func (r *request) isEmpty() bool {
	var fields map[string]json.RawMessage
	return len(r.body) == 0 || json.Unmarshal(r.body, &fields) == nil && len(fields) == 0
}

// stream returns the stream that the subject names.
func (r *request) stream() (*stream, *api.Error) {
	st := r.target
	if st == nil || st.Config().IsRestoring() {
		return nil, cmp.Or(r.missing, api.CodeStreamNotFound.Err())
	}
	st.settle()
	return st, r.checkIdentity(st)
}

// page returns at most limit elements of list, from offset on.
func page[T any](list []T, offset, limit int) ([]T, api.Page) {
	offset = min(max(offset, 0), len(list))
	return list[offset:min(offset+limit, len(list))], api.Page{Total: len(list), Offset: offset, Limit: limit}
}

type requestCounts struct{ total, errors atomic.Uint64 }

func (c *requestCounts) stats() api.APIStats {
	return api.APIStats{Level: api.Level, Total: c.total.Load(), Errors: c.errors.Load()}
}

func (c *requestCounts) export() suspension.Counts {
	return suspension.Counts{Total: c.total.Load(), Errors: c.errors.Load()}
}

func (c *requestCounts) restore(from suspension.Counts) {
	c.total.Store(from.Total)
	c.errors.Store(from.Errors)
}

func (r *request) count(failed bool) {
	for _, c := range []*requestCounts{&r.account.requests, &r.account.service.requests} {
		c.total.Add(1)
		if failed {
			c.errors.Add(1)
		}
	}
}
