package jetstream

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/api"
)

// A fast batch is a series of publishes that share acknowledgements. The reply subject of each one is
//
//	<inbox>.<batch ID>.<messages per acknowledgement>.<ok|fail>.<sequence>.<operation>.$FI
//
// With "fail", a lost or refused message ends the batch, and no later message of it is stored.
const fastSuffix = ".$FI"

// Operations of a fast batch.
const (
	fastStart = '0' + iota
	fastAppend
	fastCommit // the message is the last one
	fastEnd    // the previous message was the last one
	fastPing   // the sequence is that of the previous message
)

const (
	maxFastID            = 64
	defaultFastFlow      = 10
	maxFastFlow          = 500
	defaultFastPerStream = 1000
	defaultFastTotal     = 50_000
	defaultFastTimeout   = 10 * time.Second
	// maxFastSteps limits the responses of an account that wait for the engine without a message.
	maxFastSteps = 50_000
)

// fastReply is a parsed reply subject.
type fastReply struct {
	id, flow []byte
	strict   bool
	seq      uint64
	op       byte
}

func parseFastReply(reply []byte) (r fastReply, ok bool) {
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
	r = fastReply{id: tokens[0], flow: tokens[1], strict: string(tokens[2]) == "fail", seq: seq, op: tokens[4][0]}
	switch r.op {
	case fastStart:
		ok = seq == 1
	case fastAppend, fastEnd:
		ok = seq > 1
	case fastCommit, fastPing:
		ok = true
	}
	return r, ok && (r.strict || string(tokens[2]) == "ok")
}

// fastBatches holds the open fast batches of an account.
type fastBatches struct {
	account *account
	steps   atomic.Int64 // see maxFastSteps

	mu   sync.Mutex // guards open, and the fields of each batch that say so
	open map[*stream]map[string]*fastBatch
}

type fastBatch struct {
	stream    *stream
	id        string
	flow      uint64
	origin    string // if strict, the name under which the engine refuses messages after a failure
	publisher *streams.Publisher

	// Guarded by fastBatches.mu.
	received uint64 // the highest sequence in the batch
	active   time.Time
	timer    *time.Timer

	// Used only by the engine's goroutine for the stream.
	handled, acked uint64 // sequences in the batch
	lastSeq        uint64 // sequence in the stream
	ended          bool
}

// publish takes a message of a fast batch. It runs in the intake.
func (f *fastBatches) publish(st *stream, p *streams.Pub) *api.Error {
	r, ok := parseFastReply(p.Reply)
	switch {
	case !st.Config().AllowBatched:
		return api.CodeFastBatchDisabled.Err()
	case !ok:
		return api.CodeFastBatchPattern.Err()
	case len(r.id) == 0 || len(r.id) > maxFastID:
		return api.CodeFastBatchIDInvalid.Err()
	case f.steps.Load() >= maxFastSteps:
		return api.CodeTooManyRequests.Err()
	case f.account.service.running.Err() != nil:
		return api.CodeUnavailable.Err()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	b := f.open[st][string(r.id)]
	if b == nil {
		if r.seq > 1 || r.op == fastPing {
			return api.CodeFastBatchUnknown.Err()
		}
		if b = f.begin(st, r); b == nil {
			return api.CodeFastBatchTooMany.Err()
		}
		if r.op == fastStart {
			b.step(p.Reply, b.sendAck)
		}
	}
	b.active = time.Now()
	return f.add(b, r, p)
}

func (f *fastBatches) add(b *fastBatch, r fastReply, p *streams.Pub) *api.Error {
	expected, got := b.received+1, r.seq
	if r.op == fastPing {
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
	case fastPing:
		b.step(p.Reply, b.sendAck)
	case fastEnd:
		b.step(p.Reply, b.end)
	default:
		p.Origin, p.OriginPrev, p.OriginSeq = b.origin, b.received, r.seq
		if err := b.publisher.Add(b.stream.Stream, p); err != nil {
			return err
		}
		b.received = r.seq // the intake flushes for all publishers
	}
	if r.op == fastCommit || r.op == fastEnd {
		f.remove(b)
	}
	return nil
}

// begin opens a batch, or returns nil if too many are open. The caller holds mu.
func (f *fastBatches) begin(st *stream, r fastReply) *fastBatch {
	s := f.account.service
	limits := &s.options().Limits
	if len(f.open[st]) >= cmp.Or(max(limits.MaxBatchesPerStream, 0), defaultFastPerStream) ||
		!s.fastBatches.take(f.account, cmp.Or(max(limits.MaxBatches, 0), defaultFastTotal)) {
		return nil
	}
	flow, _ := strconv.ParseUint(string(r.flow), 10, 64) // 0 if it is no number
	b := &fastBatch{stream: st, id: string(r.id), flow: min(cmp.Or(flow, defaultFastFlow), maxFastFlow)}
	if r.strict {
		b.origin = "~" + b.id
	}
	b.publisher = s.engine.NewPublisher(b.stored)
	timeout := cmp.Or(max(limits.BatchTimeout, 0), defaultFastTimeout)
	b.timer = time.AfterFunc(timeout, func() {
		if f.expire(b, timeout) {
			s.adviseBatchAbandoned(st.Stream, b.id, "timeout")
		}
	})
	if f.open == nil {
		f.open = make(map[*stream]map[string]*fastBatch)
	}
	if f.open[st] == nil {
		f.open[st] = make(map[string]*fastBatch)
	}
	f.open[st][b.id] = b
	return b
}

// expire removes b if it is open and has been idle for the timeout, and reports whether it did.
func (f *fastBatches) expire(b *fastBatch, timeout time.Duration) bool {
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
func (f *fastBatches) remove(b *fastBatch) {
	if delete(f.open[b.stream], b.id); len(f.open[b.stream]) == 0 {
		delete(f.open, b.stream)
	}
	f.account.service.fastBatches.release(f.account)
	b.timer.Stop()
	if b.origin != "" {
		b.stream.SetOrigin(b.origin, 0, nil)
	}
}

func (f *fastBatches) stop() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, batches := range f.open {
		for _, b := range batches {
			f.remove(b)
		}
	}
}

// step calls respond in the engine's goroutine, after the results of all earlier messages.
func (b *fastBatch) step(reply []byte, respond func(reply string)) {
	subject, steps := string(reply), &b.stream.account.fast.steps
	steps.Add(1)
	b.stream.Barrier(func(result streams.Result) {
		steps.Add(-1)
		if result.Err == nil && !b.ended {
			respond(subject)
		}
	})
}

// stored takes the results of the batch's messages.
func (b *fastBatch) stored(results []streams.Result) {
	for i := 0; i < len(results) && !b.ended; i++ {
		result := &results[i]
		if b.stream.account.mustWithhold(result.Err) {
			b.ended = true
			return
		}
		r, _ := parseFastReply(result.Reply)
		if result.Staged { // the message also has the headers of an atomic batch, and is not stored
			result.Err = api.CodeFastBatchPattern.Err()
		}
		if result.Err != nil && r.seq == 1 && (r.op == fastCommit || b.origin != "") { // the batch ends empty
			b.stream.account.fast.expire(b, 0)
			b.ended = true
			b.send(string(result.Reply), appendPubAck(nil, "", result))
			return
		}
		if result.Err != nil {
			text, _ := json.Marshal(result.Err) // strings and numbers cannot fail
			b.send(string(result.Reply), fmt.Appendf(nil, `{"type":"err","seq":%d,"error":%s}`, r.seq, text))
			if b.origin != "" || r.op == fastCommit {
				b.stream.account.fast.expire(b, 0)
				b.end(string(result.Reply))
				return
			}
		} else if !result.Duplicate {
			b.lastSeq = result.Seq
		}
		if b.handled = r.seq; r.op == fastCommit {
			b.end(string(result.Reply))
		} else if b.handled-b.acked >= b.flow {
			b.sendAck(string(result.Reply))
		}
	}
}

func (b *fastBatch) sendAck(reply string) {
	b.acked = b.handled - b.handled%b.flow
	b.send(reply, fmt.Appendf(nil, `{"type":"ack","seq":%d,"msgs":%d}`, b.acked, b.flow))
}

func (b *fastBatch) end(reply string) {
	b.ended = true
	result := streams.Result{Stream: b.stream.Stream, Seq: b.lastSeq, Batch: b.id, Count: b.handled}
	b.send(reply, appendPubAck(nil, b.stream.account.service.options().Domain, &result))
}

func (b *fastBatch) send(reply string, payload []byte) {
	a := b.stream.account
	a.service.send(a.acks, pubsub.Message{Subject: reply, Payload: payload})
}
