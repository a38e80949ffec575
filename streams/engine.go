package streams

import (
	"cmp"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"shoal/streams/api"
	"shoal/streams/disk"
	"shoal/streams/state"
)

// These types come from the state machine.
type (
	Pub           = state.Pub
	Msg           = state.Msg
	Batch         = state.Batch
	Waker         = state.Waker
	CursorOptions = state.CursorOptions
	Consumer      = state.Consumer
	Position      = state.Position
	Progress      = state.Progress
	Pending       = state.Pending
	SeqPair       = state.SeqPair
)

var (
	// ErrNoMessage means that no message matches.
	ErrNoMessage = errors.New("no message found")
	// ErrClosed is the result of a read after Close.
	ErrClosed = errors.New("the stream store is closed")
)

// Options configures an engine. Only Dir or FS is required.
type Options struct {
	Dir   string
	FS    disk.FS // replaces Dir
	Log   *slog.Logger
	Now   func() time.Time // the wall clock
	Batch BatchLimits

	// SealSize is the number of log bytes after which messages move to sealed files. The default is 32 MiB.
	SealSize int64
	// MaxQueued is the number of bytes that may wait for the disk before publishes are refused. The default is
	// 128 MiB.
	MaxQueued int

	// OnRepublish receives the messages of one write whose streams have a republish setting, before their results.
	OnRepublish func([]Republished)
	// OnBatchAbandoned reports an atomic batch that was dropped before its commit.
	OnBatchAbandoned func(s *Stream, id, reason string)
	// OnFull reports that the disk has become too full for publishes.
	OnFull func()
	// OnFailure reports, once, the error that has stopped the engine. It must not wait for Close.
	OnFailure func(error)
}

// Republished is a stored message with the previous sequence of its subject.
type Republished struct {
	Stream *Stream
	Msg    Msg
	Prev   uint64
}

// Result is the outcome of a proposal. With the error code 10008, it is unknown whether it took effect.
type Result struct {
	Stream    *Stream
	Reply     []byte // Pub.Reply
	Err       *api.Error
	Seq       uint64
	Count     uint64 // messages purged, or stored by an atomic batch
	Value     string // new value of a counter
	Batch     string // ID of a committed atomic batch
	Duplicate bool
	Staged    bool // the message waits for the commit of its atomic batch
}

// Wait makes a proposal and waits for its result. It must not be called from a callback.
func Wait(propose func(done func(Result))) Result {
	result := make(chan Result, 1)
	propose(func(r Result) { result <- r })
	return <-result
}

// Engine holds the streams of a node.
type Engine struct {
	opts     Options
	dir      *disk.Dir   // nil with Options.FS
	replicas [2]*replica // by api.Storage
	catalog  *catalog
	meter    meter
	failure  atomic.Pointer[error]
	running  sync.WaitGroup
	close    func() error
}

// Open opens or creates a store and recovers its streams. If a file is unusable, the error names it, and
// nothing is deleted.
func Open(opts Options) (*Engine, error) {
	opts.Log = cmp.Or(opts.Log, slog.New(slog.DiscardHandler))
	opts.SealSize = cmp.Or(opts.SealSize, 32<<20)
	opts.MaxQueued = cmp.Or(opts.MaxQueued, 128<<20)
	opts.Batch.setDefaults()
	if opts.Now == nil {
		opts.Now = time.Now
	}
	e := &Engine{opts: opts, catalog: newCatalog()}
	e.close = sync.OnceValue(e.shutDown)
	if opts.FS == nil {
		dir, err := disk.Open(opts.Dir)
		if err != nil {
			return nil, err
		}
		e.dir, e.opts.FS = dir, dir
	}
	for storage := range e.replicas {
		e.replicas[storage] = newReplica(e, api.Storage(storage))
	}
	durable := e.replicas[api.StorageFile]
	if err := durable.recover(); err != nil {
		e.Close()
		return nil, err
	}
	durable.forgetVolatile()
	for _, r := range e.replicas {
		e.running.Go(r.run)
	}
	e.running.Go(durable.store.sealer.run)
	Wait(func(done func(Result)) { durable.note(nil, nil, done) })
	if err := e.Err(); err != nil {
		e.Close()
		return nil, err
	}
	return e, nil
}

// Close commits the queued proposals and closes the store. It must not be called from a callback.
func (e *Engine) Close() error { return e.close() }

func (e *Engine) shutDown() (err error) {
	for _, r := range e.replicas {
		r.queue.close()
	}
	e.running.Wait()
	for _, r := range e.replicas {
		r.machine.stop()
		if r.store != nil {
			err = errors.Join(err, r.store.close())
		}
	}
	if e.dir != nil {
		err = errors.Join(err, e.dir.Close())
	}
	return err
}

// Err returns the error that has stopped the engine, or nil.
func (e *Engine) Err() error {
	if err := e.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// fail stops the engine. Nothing is retried: after a failed sync, a later success proves nothing.
func (e *Engine) fail(err error) {
	if !e.failure.CompareAndSwap(nil, &err) {
		return
	}
	for _, r := range e.replicas {
		r.queue.close()
	}
	if e.opts.OnFailure != nil {
		e.opts.OnFailure(err)
	}
}

// SetLimits limits the bytes in an account's streams, or in all streams if the name is empty. A negative limit
// means none. The limits apply to later publishes.
func (e *Engine) SetLimits(account string, maxMemory, maxStorage int64) {
	for storage, limit := range [...]int64{api.StorageFile: maxStorage, api.StorageMemory: maxMemory} {
		e.replicas[storage].propose(nil, deferrable, true, nil, func(b []byte) []byte { return state.AppendLimit(b, account, limit) })
	}
}

// CreateStream creates a stream from a validated configuration. A zero created means now. The result has the
// new stream, or the error 10058 if the name is taken.
func (e *Engine) CreateStream(account string, config *api.StreamConfig, created time.Time, done func(Result)) {
	r, name := e.replicas[min(config.Storage, api.StorageMemory)], streamName{account, config.Name}
	raw, err := encodeConfig(config)
	if err == nil && !e.catalog.reserve(name) {
		err = api.CodeStreamNameInUse.Err()
	}
	if err != nil {
		r.note(nil, err, done)
		return
	}
	finish := func(result Result) {
		if e.catalog.unreserve(name); result.Err == nil {
			result.Stream, result.Seq = r.streams[result.Seq], 0
		}
		if done != nil {
			done(result)
		}
	}
	r.propose(nil, ordinary, true, finish, func(b []byte) []byte { return state.AppendCreate(b, account, raw, unixNano(created)) })
}

// encodeConfig also checks that the JSON can be decoded, because an undecodable record would stop the log.
func encodeConfig[T any](config *T) ([]byte, *api.Error) {
	raw, err := json.Marshal(config)
	if err != nil || json.Unmarshal(raw, new(T)) != nil {
		return nil, api.CodeBadRequest.Err()
	}
	return raw, nil
}

// unixNano returns 0 for times before 1970 and saturates for times after 2262.
func unixNano(t time.Time) int64 { return max(0, int64(t.Sub(time.Unix(0, 0)))) }
