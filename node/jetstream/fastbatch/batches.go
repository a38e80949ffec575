package fastbatch

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"shoal/streams"
	"shoal/streams/api"
)

// Suffix ends the reply subject of each message in a batch, which is
//
//	<inbox>.<batch ID>.<messages per acknowledgement>.<ok|fail>.<sequence>.<operation>.$FI
//
// With "fail", a lost or refused message ends the batch, and no later message of it is stored.
const Suffix = ".$FI"

// Operations of a fast batch.
const (
	opStart = '0' + iota
	opAppend
	opCommit // the message is the last one
	opEnd    // the previous message was the last one
	opPing   // the sequence is that of the previous message
)

const (
	maxID            = 64
	defaultFlow      = 10
	maxFlow          = 500
	defaultPerStream = 1000
	defaultTotal     = 50_000
	defaultTimeout   = 10 * time.Second
	// maxSteps limits the responses of an account that wait for the engine without a message.
	maxSteps = 50_000
)

// replySubject is a parsed reply subject.
type replySubject struct {
	id, flow []byte
	strict   bool
	seq      uint64
	op       byte
}

func parseReply(reply []byte) (r replySubject, ok bool) {
	var tokens [6][]byte
	for i := len(tokens) - 1; i >= 0; i-- {
		dot := bytes.LastIndexByte(reply, '.')
		if dot < 0 {
			return r, false
		}
		reply, tokens[i] = reply[:dot], reply[dot+1:]
	}
	seq, err := strconv.ParseUint(string(tokens[3]), 10, 63)
	if err != nil || seq == 0 || len(tokens[4]) != 1 {
		return r, false
	}
	r = replySubject{id: tokens[0], flow: tokens[1], strict: string(tokens[2]) == "fail", seq: seq, op: tokens[4][0]}
	switch r.op {
	case opStart:
		ok = seq == 1
	case opAppend, opEnd:
		ok = seq > 1
	case opCommit, opPing:
		ok = true
	}
	return r, ok && (r.strict || string(tokens[2]) == "ok")
}

// Host connects the batches to their account. Its methods must not wait for the disk.
type Host interface {
	Limits() *api.ServerLimits
	IsStopping() bool
	// TakeSlot reports whether the account may open another batch, given the limit of the server.
	TakeSlot(limit int) bool
	ReleaseSlot()
	// Withholds reports whether the client must not see an error, which may be nil.
	Withholds(*api.Error) bool
	// PubAck encodes the response to a publish.
	PubAck(*streams.Result) []byte
	Send(subject string, payload []byte)
	// TimedOut reports a batch that its client has abandoned.
	TimedOut(st *streams.Stream, id string)
}

// New returns an empty set of batches.
func New(engine *streams.Engine, host Host) *Batches {
	return &Batches{engine: engine, host: host, open: make(map[*streams.Stream]map[string]*batch)}
}

// Batches holds the open batches of an account.
type Batches struct {
	engine *streams.Engine
	host   Host
	steps  atomic.Int64 // see maxSteps

	mu   sync.Mutex // guards open, and the fields of each batch that say so
	open map[*streams.Stream]map[string]*batch
}

type batch struct {
	owner     *Batches
	stream    *streams.Stream
	id        string
	flow      uint64
	origin    string // if strict, the name under which the engine refuses messages after a failure
	publisher *streams.Publisher

	// Guarded by Batches.mu.
	received uint64 // the highest sequence in the batch
	active   time.Time
	timer    *time.Timer

	// Used only by the engine's goroutine for the stream.
	handled, acked uint64 // sequences in the batch
	lastSeq        uint64 // sequence in the stream
	ended          bool
}

// Publish takes a message of a batch, and never blocks. The caller then flushes a publisher of the engine.
func (f *Batches) Publish(st *streams.Stream, p *streams.Pub) *api.Error {
	r, ok := parseReply(p.Reply)
	switch {
	case !st.Config().AllowBatched:
		return api.CodeFastBatchDisabled.Err()
	case !ok:
		return api.CodeFastBatchPattern.Err()
	case len(r.id) == 0 || len(r.id) > maxID:
		return api.CodeFastBatchIDInvalid.Err()
	case f.steps.Load() >= maxSteps:
		return api.CodeTooManyRequests.Err()
	case f.host.IsStopping():
		return api.CodeUnavailable.Err()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	b := f.open[st][string(r.id)]
	if b == nil {
		if r.seq > 1 || r.op == opPing {
			return api.CodeFastBatchUnknown.Err()
		}
		if b = f.begin(st, r); b == nil {
			return api.CodeFastBatchTooMany.Err()
		}
		if r.op == opStart {
			b.step(p.Reply, b.sendAck)
		}
	}
	b.active = time.Now()
	return f.add(b, r, p)
}

func (f *Batches) add(b *batch, r replySubject, p *streams.Pub) *api.Error {
	expected, got := b.received+1, r.seq
	if r.op == opPing {
		got++
	}
	if got != expected {
		fatal := b.origin != "" || got < expected
		b.step(p.Reply, func(reply string) {
			b.send(reply, fmt.Appendf(nil, `{"type":"gap","last_seq":%d,"seq":%d}`, expected, got))
			if fatal {
				b.end(reply)
			}
			b.handled = got - 1
		})
		if fatal {
			f.remove(b)
			return nil
		}
		b.received = got - 1
	}
	switch r.op {
	case opPing:
		b.step(p.Reply, b.sendAck)
	case opEnd:
		b.step(p.Reply, b.end)
	default:
		p.Origin, p.OriginPrev, p.OriginSeq = b.origin, b.received, r.seq
		if err := b.publisher.Add(b.stream, p); err != nil {
			return err
		}
		b.received = r.seq
	}
	if r.op == opCommit || r.op == opEnd {
		f.remove(b)
	}
	return nil
}

// begin opens a batch, or returns nil if too many are open. The caller holds mu.
func (f *Batches) begin(st *streams.Stream, r replySubject) *batch {
	limits := f.host.Limits()
	if len(f.open[st]) >= cmp.Or(max(limits.MaxBatchesPerStream, 0), defaultPerStream) ||
		!f.host.TakeSlot(cmp.Or(max(limits.MaxBatches, 0), defaultTotal)) {
		return nil
	}
	flow, _ := strconv.ParseUint(string(r.flow), 10, 64) // 0 if it is no number
	b := &batch{owner: f, stream: st, id: string(r.id), flow: min(cmp.Or(flow, defaultFlow), maxFlow)}
	if r.strict {
		b.origin = "~" + b.id
	}
	b.publisher = f.engine.NewPublisher(b.stored)
	timeout := cmp.Or(max(limits.BatchTimeout, 0), defaultTimeout)
	b.timer = time.AfterFunc(timeout, func() {
		if f.expire(b, timeout) {
			f.host.TimedOut(st, b.id)
		}
	})
	if f.open[st] == nil {
		f.open[st] = make(map[string]*batch)
	}
	f.open[st][b.id] = b
	return b
}

// expire removes b if it is open and has been idle for the timeout, and reports whether it did.
func (f *Batches) expire(b *batch, timeout time.Duration) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.open[b.stream][b.id] != b {
		return false
	}
	if left := timeout - time.Since(b.active); left > 0 {
		b.timer.Reset(left)
		return false
	}
	f.remove(b)
	return true
}

// remove closes an open batch for further messages. The caller holds mu.
func (f *Batches) remove(b *batch) {
	if delete(f.open[b.stream], b.id); len(f.open[b.stream]) == 0 {
		delete(f.open, b.stream)
	}
	f.host.ReleaseSlot()
	b.timer.Stop()
	if b.origin != "" {
		b.stream.SetOrigin(b.origin, 0, nil)
	}
}

func (f *Batches) list(st *streams.Stream) []*batch {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Collect(maps.Values(f.open[st]))
}

func (f *Batches) reopen(st *streams.Stream, s State) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.open[st][s.ID] != nil {
		return
	}
	if b := f.begin(st, replySubject{id: []byte(s.ID), flow: strconv.AppendUint(nil, s.Flow, 10), strict: s.Strict}); b != nil {
		b.received, b.handled, b.acked, b.lastSeq, b.active = s.Received, s.Handled, s.Acked, s.LastSeq, time.Now()
		if s.Strict {
			st.SetOrigin(b.origin, s.Stored, nil)
		}
	}
}

// Stop drops all batches.
func (f *Batches) Stop() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, batches := range f.open {
		for _, b := range batches {
			f.remove(b)
		}
	}
}

// step calls respond in the engine's goroutine, after the results of all earlier messages.
func (b *batch) step(reply []byte, respond func(reply string)) {
	subject, steps := string(reply), &b.owner.steps
	steps.Add(1)
	b.stream.Barrier(func(result streams.Result) {
		steps.Add(-1)
		if result.Err == nil && !b.ended {
			respond(subject)
		}
	})
}

// stored takes the results of the batch's messages.
func (b *batch) stored(results []streams.Result) {
	for i := 0; i < len(results) && !b.ended; i++ {
		result := &results[i]
		if b.owner.host.Withholds(result.Err) {
			b.ended = true
			return
		}
		r, _ := parseReply(result.Reply)
		if result.Staged { // the message also has the headers of an atomic batch, and is not stored
			result.Err = api.CodeFastBatchPattern.Err()
		}
		if result.Err != nil && r.seq == 1 && (r.op == opCommit || b.origin != "") { // the batch ends empty
			b.owner.expire(b, 0)
			b.ended = true
			b.send(string(result.Reply), b.owner.host.PubAck(result))
			return
		}
		if result.Err != nil {
			text, _ := json.Marshal(result.Err) // strings and numbers cannot fail
			b.send(string(result.Reply), fmt.Appendf(nil, `{"type":"err","seq":%d,"error":%s}`, r.seq, text))
			if b.origin != "" || r.op == opCommit {
				b.owner.expire(b, 0)
				b.end(string(result.Reply))
				return
			}
		} else if !result.Duplicate {
			b.lastSeq = result.Seq
		}
		if b.handled = r.seq; r.op == opCommit {
			b.end(string(result.Reply))
		} else if b.handled-b.acked >= b.flow {
			b.sendAck(string(result.Reply))
		}
	}
}

func (b *batch) sendAck(reply string) {
	b.acked = b.handled - b.handled%b.flow
	b.send(reply, fmt.Appendf(nil, `{"type":"ack","seq":%d,"msgs":%d}`, b.acked, b.flow))
}

func (b *batch) end(reply string) {
	b.ended = true
	result := streams.Result{Stream: b.stream, Seq: b.lastSeq, Batch: b.id, Count: b.handled}
	b.send(reply, b.owner.host.PubAck(&result))
}

func (b *batch) send(reply string, payload []byte) {
	b.owner.host.Send(reply, payload)
}
