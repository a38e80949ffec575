package jetstream

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"

	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/api"
	"shoal/subjects"
)

const (
	// maxMultiLast limits the subjects of a multi_last request.
	maxMultiLast = 1024
	// maxDirectBytes limits one response. It is half the default of max_pending, so the client is not cut off.
	maxDirectBytes = 32 << 20
)

// statusError is a status line that ends a direct get.
type statusError string

func (e statusError) Error() string { return string(e) }

const (
	statusNotFound        statusError = "404 Message Not Found"
	statusNoResults       statusError = "404 No Results"
	statusEmpty           statusError = "408 Empty Request"
	statusMalformed       statusError = "408 Malformed Request"
	statusBadRequest      statusError = "408 Bad Request"
	statusLevel           statusError = "412 Required Api Level"
	statusTooManyResults  statusError = "413 Too Many Results"
	statusTooManyRequests statusError = "429 Too Many Requests"
	statusUnreadable      statusError = "500 Message Cannot Be Read"
)

func (r *request) status(status statusError) pubsub.Message {
	return pubsub.Message{Subject: r.reply, Header: statusHeader(string(status))}
}

// directMirror returns the name of a mirror that answers direct gets for the named stream, or "".
func (a *account) directMirror(name string) string {
	for _, config := range a.service.mode.mirrors(a, name) {
		if config.MirrorDirect {
			return config.Name
		}
	}
	return ""
}

// disown answers a direct get as if no stream subscribed to its subject.
func (r *request) disown(out *outbox) {
	if !r.account.isImported(r.subject) {
		out.add(noResponders(r.subject, r.reply))
	}
}

// directGet answers DIRECT.GET with the messages themselves, not with JSON.
func (r *request) directGet(out *outbox) {
	if r.relay != nil {
		out = &outbox{relay: r.relay}
		defer out.flush()
	}
	g := directGet{stream: r.account.service.mode.directStream(r, out), reply: r.reply, out: out}
	if g.stream == nil {
		return
	}
	err := g.parse(r)
	if err == nil {
		err = g.run()
	}
	switch status, isStatus := err.(statusError); {
	case err != nil && !g.stream.isCurrent(): // a stream that has moved away reads as empty
		r.disown(out)
	case isStatus:
		out.add(r.status(status))
	case errors.Is(err, streams.ErrNoMessage):
		out.add(r.status(statusNotFound))
	case err != nil: // the engine logs damage
		out.add(r.status(statusUnreadable))
	}
}

// directGet is the state of one request.
type directGet struct {
	api.MsgGetRequest
	stream *stream
	reply  string
	out    *outbox

	msgs, bytes int    // sent so far, as stored
	sent        int    // bytes sent so far, with the added headers
	pending     uint64 // matching messages that are not sent yet
	last        uint64 // sequence of the last message sent
}

func (g *directGet) parse(r *request) error {
	if checkLevel(r.header) != nil {
		return statusLevel
	}
	if len(r.body) > 0 && json.Unmarshal(r.body, &g.MsgGetRequest) != nil {
		return statusMalformed
	}
	if len(r.args) > 1 { // permissions rely on the subject, so the body cannot override it
		if g.HasSelector() {
			return statusBadRequest
		}
		g.LastBySubject = r.args[1]
	}
	switch {
	case !g.HasSelector() && len(g.MultiLast) == 0:
		return statusEmpty
	case g.HasConflict():
		return statusBadRequest
	case len(g.MultiLast) > maxMultiLast && slices.ContainsFunc(g.MultiLast, subjects.HasWildcard[string]):
		return statusTooManyResults // all streams would wait while each filter is compared with each subject
	}
	return nil
}

func (g *directGet) run() error {
	g.stream.settle()
	switch {
	case len(g.MultiLast) > 0:
		return g.sendLastOfEach()
	case g.Batch > 0:
		return g.sendBatch()
	}
	m, err := g.stream.find(&g.MsgGetRequest)
	if err == nil {
		g.out.add(g.response(&m))
	}
	return err
}

// find returns the one message that a request selects.
func (st *stream) find(r *api.MsgGetRequest) (streams.Msg, error) {
	if r.LastBySubject != "" {
		return st.Last(r.LastBySubject)
	}
	if r.NextBySubject == "" && r.StartTime == nil {
		return st.Get(r.Seq)
	}
	from, err := st.startOf(r)
	if err != nil {
		return streams.Msg{}, err
	}
	return st.Next(from, cmp.Or(r.NextBySubject, ">"))
}

func (st *stream) startOf(r *api.MsgGetRequest) (uint64, error) {
	if r.StartTime != nil {
		return st.SeqAt(*r.StartTime)
	}
	return r.Seq, nil
}

func (g *directGet) sendBatch() error {
	from, err := g.stream.startOf(&g.MsgGetRequest)
	if err != nil {
		return err
	}
	filters := []string{cmp.Or(g.NextBySubject, ">")}
	if g.pending, err = g.stream.Count(filters, from); err != nil {
		return err
	}
	for b := new(streams.Batch); g.hasRoom(); from = g.last + 1 {
		if err := g.stream.Read(b, filters, from, min(g.Batch-g.msgs, 1024), maxOutboxBytes); err != nil {
			return err
		}
		if len(b.Msgs) == 0 {
			break
		}
		for i := 0; i < len(b.Msgs) && g.hasRoom(); i++ {
			g.sendNext(&b.Msgs[i])
		}
		g.out.flush() // the next read reuses the bytes
	}
	if g.msgs == 0 {
		return statusNotFound
	}
	g.out.add(pubsub.Message{Subject: g.reply, Header: g.appendProgress(statusHeader("204 EOB"))})
	return nil
}

func (g *directGet) sendLastOfEach() error {
	upTo := g.UpToSeq
	if g.UpToTime != nil {
		next, err := g.stream.SeqAt(*g.UpToTime)
		if err != nil {
			return err
		}
		if next <= 1 {
			return statusNoResults
		}
		upTo = next - 1
	}
	last := g.stream.State().LastSeq
	seqs, err := g.stream.LastSeqs(g.MultiLast, upTo)
	switch {
	case err != nil:
		return err
	case len(seqs) == 0 || upTo > last:
		return statusNoResults
	case len(seqs) > maxMultiLast:
		return statusTooManyResults
	}
	upTo = cmp.Or(upTo, max(last, seqs[len(seqs)-1]))
	first, _ := slices.BinarySearch(seqs, g.Seq)
	g.pending = uint64(len(seqs) - first)
	for i := first; g.hasRoom(); i++ {
		m, err := g.stream.Get(seqs[i])
		if err != nil {
			return err // also if the message was just replaced: the picture would lack its subject
		}
		g.sendNext(&m)
	}
	header := appendNumberHeader(g.appendProgress(statusHeader("204 EOB")), headerUpToSeq, upTo)
	g.out.add(pubsub.Message{Subject: g.reply, Header: header})
	return nil
}

func (g *directGet) hasRoom() bool {
	return g.pending > 0 && (g.Batch <= 0 || g.msgs < g.Batch) && (g.MaxBytes <= 0 || g.bytes < g.MaxBytes) && g.sent < maxDirectBytes
}

// sendNext sends one of several messages.
func (g *directGet) sendNext(m *streams.Msg) {
	g.pending--
	response := g.response(m)
	if !g.NoHeaders {
		response.Header = g.appendProgress(response.Header)
	}
	g.out.add(response)
	g.msgs++
	g.bytes += len(m.Subject) + len(m.Header) + len(m.Payload)
	g.sent += len(response.Subject) + len(response.Header) + len(response.Payload)
	g.last = m.Seq
}

func (g *directGet) response(m *streams.Msg) pubsub.Message {
	response := pubsub.Message{Subject: g.reply, Payload: m.Payload}
	if !g.NoHeaders {
		response.Header = originHeader(g.stream.Name(), m)
	}
	return response
}

func (g *directGet) appendProgress(header []byte) []byte {
	return appendNumberHeader(appendNumberHeader(header, headerNumPending, g.pending), headerLastSeq, g.last)
}
