package streams

import (
	"bytes"
	"cmp"
	"strconv"
	"sync"
	"time"

	"shoal/streams/api"
	"shoal/streams/state"
)

const (
	maxBatchID     = 64
	maxStagedBytes = 256 << 20 // in all open batches of a replica
)

// BatchLimits limits atomic batches. Zero selects the default, and a negative count means no limit.
type BatchLimits struct {
	PerStream int           // open batches; default 50
	Total     int           // open batches for each kind of storage; default 1,000
	Msgs      int           // in one batch; default 1,000
	Timeout   time.Duration // between two messages; default 10 s
}

func (l *BatchLimits) setDefaults() {
	*l = BatchLimits{
		cmp.Or(l.PerStream, 50), cmp.Or(l.Total, 1000), cmp.Or(l.Msgs, 1000),
		cmp.Or(max(l.Timeout, 0), 10*time.Second),
	}
}

func reached(n, limit int) bool { return limit > 0 && n >= limit }

// staging holds atomic batches in memory until their commit, which becomes a single record.
type staging struct {
	opts  *Options
	timer *time.Timer // runs while batches are open

	mu         sync.Mutex // guards the fields below; taken before the queue's lock
	open       map[batchKey]*stagedBatch
	perStream  map[*Stream]int
	perAccount map[string]stagedLoad
	bytes      int
}

type stagedLoad struct{ batches, bytes int }

// charge changes the load of a stream's account.
func (s *staging) charge(st *Stream, batches, bytes int) {
	load := s.perAccount[st.Account()]
	s.perAccount[st.Account()] = stagedLoad{load.batches + batches, load.bytes + bytes}
	s.bytes += bytes
}

type batchKey struct {
	stream *Stream
	id     string
}

type stagedBatch struct {
	pubs     []Pub
	dues     []int64
	bytes    int
	deadline time.Time
}

func newStaging(opts *Options) *staging {
	s := &staging{opts: opts, timer: time.NewTimer(time.Hour), open: map[batchKey]*stagedBatch{}, perStream: map[*Stream]int{}}
	s.perAccount = map[string]stagedLoad{}
	s.timer.Stop()
	return s
}

// add handles a message of the batch id. All outcomes pass through the queue, which keeps results in order.
func (s *staging) add(w waiter, id string, m *Pub, due int64) *api.Error {
	s.mu.Lock()
	defer s.mu.Unlock()
	key, queue := batchKey{w.stream, id}, w.stream.replica.queue
	commit, reason, err := s.stage(key, m, due)
	if commit {
		b := s.open[key]
		s.drop(key, "")
		w.extra = &extra{batch: id}
		return queue.publish(w, m.Reply, func(e []byte) []byte { return state.AppendAtomic(e, key.stream.state.ID, b.pubs, b.dues) })
	}
	if err != nil {
		s.drop(key, reason)
	}
	if w.publisher == nil {
		return nil
	}
	w.class, w.extra = noEffect, &extra{err: err, staged: err == nil}
	if err = queue.publish(w, m.Reply, state.AppendNothing); err != nil {
		s.drop(key, "incomplete")
	}
	return err
}

// stage adds m to its batch. With an error, it may return the reason for an advisory.
func (s *staging) stage(key batchKey, m *Pub, due int64) (commit bool, reason string, err *api.Error) {
	limits, b := s.opts.Batch, s.open[key]
	var own stagedLoad // counts twice, so that the account leaves as much as it takes
	if s.opts.IsShared != nil && s.opts.IsShared() {
		own = s.perAccount[key.stream.Account()]
	}
	seq, seqErr := strconv.ParseUint(string(api.Header(m.Header, api.HeaderBatchSeq)), 10, 64)
	end := string(api.Header(m.Header, api.HeaderBatchCommit))
	switch {
	case !key.stream.Config().AllowAtomic:
		return false, "", api.CodeAtomicDisabled.Err()
	case len(key.id) > maxBatchID:
		return false, "", api.CodeAtomicIDInvalid.Err()
	case seqErr != nil:
		return false, "", api.CodeAtomicSequenceMissing.Err()
	case b == nil && (seq != 1 || end == "eob"), b != nil && seq != uint64(len(b.pubs))+1:
		return false, "incomplete", api.CodeAtomicIncomplete.Err()
	case b != nil:
	case reached(s.perStream[key.stream], limits.PerStream), reached(len(s.open)+own.batches, limits.Total):
		return false, "", api.CodeAtomicTooMany.Err()
	default:
		b = s.begin(key)
	}

	size := len(m.Subject) + len(m.Header) + len(m.Payload)
	level, levelErr := strconv.Atoi(cmp.Or(string(api.Header(m.Header, api.HeaderRequiredLevel)), "0"))
	switch {
	case levelErr != nil || level > api.Level:
		return false, "unsupported", api.CodeAPILevel.Err()
	case end == "eob":
		last := &b.pubs[len(b.pubs)-1]
		last.Header = api.AppendHeader(last.Header, api.HeaderBatchCommit, "1")
		return true, "", nil
	case end != "" && end != "1":
		return false, "", api.CodeAtomicCommitInvalid.Err()
	case reached(len(b.pubs), limits.Msgs), s.bytes+own.bytes+size > maxStagedBytes:
		return false, "large", api.CodeAtomicTooLarge.Err(len(b.pubs))
	}
	s.keep(key.stream, b, m, due)
	return end == "1", "", nil
}

func (s *staging) begin(key batchKey) *stagedBatch {
	if len(s.open) == 0 {
		s.timer.Reset(s.opts.Batch.Timeout)
	}
	s.open[key] = new(stagedBatch)
	s.perStream[key.stream]++
	s.charge(key.stream, 1, 0)
	return s.open[key]
}

// keep appends a copy of m to a batch.
func (s *staging) keep(st *Stream, b *stagedBatch, m *Pub, due int64) {
	size := len(m.Subject) + len(m.Header) + len(m.Payload)
	b.pubs = append(b.pubs, Pub{Subject: bytes.Clone(m.Subject), Header: bytes.Clone(m.Header), Payload: bytes.Clone(m.Payload)})
	b.dues, b.deadline = append(b.dues, due), time.Now().Add(s.opts.Batch.Timeout)
	b.bytes += size
	s.charge(st, 0, size)
}

// drop forgets a batch, if it is open, and reports it if there is a reason.
func (s *staging) drop(key batchKey, reason string) {
	b := s.open[key]
	if b == nil {
		return
	}
	delete(s.open, key)
	s.charge(key.stream, -1, -b.bytes)
	if s.perStream[key.stream]--; s.perStream[key.stream] == 0 {
		delete(s.perStream, key.stream)
	}
	if report := s.opts.OnBatchAbandoned; report != nil && reason != "" {
		key.stream.Barrier(func(r Result) {
			if r.Err == nil {
				report(key.stream, key.id, reason)
			}
		})
	}
}

// expire drops the batches that have timed out.
func (s *staging) expire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.opts.Batch.Timeout
	for key, b := range s.open {
		if left := time.Until(b.deadline); left > 0 {
			next = min(next, left)
		} else {
			s.drop(key, "timeout")
		}
	}
	if len(s.open) > 0 {
		s.timer.Reset(next)
	}
}

// OpenBatch is an atomic batch that waits for its commit.
type OpenBatch struct {
	ID   string      `state:"1"`
	Msgs []StagedMsg `state:"2"`
}

// StagedMsg is a message of an [OpenBatch].
type StagedMsg struct {
	Subject []byte `state:"1"`
	Header  []byte `state:"2"`
	Payload []byte `state:"3"`
	Due     int64  `state:"4"` // the first time of its schedule
}

// DetachBatches removes the open atomic batches of the stream and returns them.
func (s *Stream) DetachBatches() (list []OpenBatch) {
	staged := s.replica.staging
	staged.mu.Lock()
	defer staged.mu.Unlock()
	for key, b := range staged.open {
		if key.stream != s {
			continue
		}
		batch := OpenBatch{ID: key.id}
		for i, p := range b.pubs {
			batch.Msgs = append(batch.Msgs, StagedMsg{p.Subject, p.Header, p.Payload, b.dues[i]})
		}
		list = append(list, batch)
		staged.drop(key, "")
	}
	return list
}

// AttachBatches continues the batches that DetachBatches has returned.
func (s *Stream) AttachBatches(list []OpenBatch) {
	staged := s.replica.staging
	staged.mu.Lock()
	defer staged.mu.Unlock()
	for _, batch := range list {
		if key := (batchKey{s, batch.ID}); len(batch.Msgs) > 0 && staged.open[key] == nil {
			b := staged.begin(key)
			for _, m := range batch.Msgs {
				staged.keep(s, b, &Pub{Subject: m.Subject, Header: m.Header, Payload: m.Payload}, m.Due)
			}
		}
	}
}
