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
	"shoal/streams/group"
	"shoal/streams/journal"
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
	// ErrNotLeader is the result of a call that only the leader of a group can carry out.
	ErrNotLeader = group.ErrNotLeader
	// ErrJournal matches an error of [Open] if the journal is damaged or missing. See [SetAside].
	ErrJournal = errors.New("the journal is unusable")
)

// Options configures an engine. Only Dir or FS is required.
type Options struct {
	Dir   string
	FS    disk.FS // replaces Dir
	Log   *slog.Logger
	Now   func() time.Time // the wall clock
	Batch BatchLimits
	// Memory, if set, makes the engine continue a suspended one. It forgets nothing that a restart would, and begins
	// with its timers held.
	Memory *Memory
	// IsShared reports whether several accounts use the engine. Each may then take only half of the room for
	// atomic batches that the others leave. It must not block, and may be nil.
	IsShared func() bool

	// SealSize is the number of log bytes after which messages move to sealed files. The default is 32 MiB.
	SealSize int64
	// MaxQueued is the number of bytes that may wait for the disk before publishes are refused. The default is
	// 128 MiB.
	MaxQueued int

	// Network connects the replicas of shared groups. It is nil on a node that is in no cluster.
	Network Network
	// Tick is the time between heartbeats. An election begins after 10 to 20 of them. The default is 50 ms.
	Tick time.Duration

	// OnChange reports that a stream of a replica was created, updated or deleted. With a nil stream, the replica's
	// leader, members or health have changed, and all its handles may be new. It must not block. Open calls it too.
	OnChange func(*Replica, *Stream)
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
	dir      *disk.Dir // nil with Options.FS
	journal  *journal.Journal
	roster   roster
	replicas atomic.Pointer[[]*Replica] // sorted by group; replaced under the roster's lock
	local    *registry
	meter    meter
	spaceLog spaceLog
	failure  atomic.Pointer[error]
	close    func() error
}

// Open opens or creates a store and recovers its streams. If a file is unusable, the error names it, and
// nothing is deleted.
func Open(opts Options) (*Engine, error) {
	opts.Log = cmp.Or(opts.Log, slog.New(slog.DiscardHandler))
	opts.SealSize = cmp.Or(opts.SealSize, 32<<20)
	opts.MaxQueued = cmp.Or(opts.MaxQueued, 128<<20)
	opts.Tick = cmp.Or(opts.Tick, 50*time.Millisecond)
	opts.Batch.setDefaults()
	if opts.OnChange == nil {
		opts.OnChange = func(*Replica, *Stream) {}
	}
	if opts.Now == nil {
		opts.Now = time.Now
	}
	e := &Engine{opts: opts, local: newRegistry()}
	e.roster.turn = make(chan struct{}, 1)
	e.close = sync.OnceValue(e.shutDown)
	if opts.FS == nil {
		dir, err := disk.Open(opts.Dir)
		if err != nil {
			return nil, err
		}
		e.dir, e.opts.FS = dir, dir
	}
	if err := e.recover(); err != nil {
		e.Close()
		return nil, err
	}
	durable := e.Replica(FileGroup)
	if opts.Memory != nil {
		e.inherit(opts.Memory)
	} else {
		durable.forgetVolatile()
	}
	for _, r := range e.Replicas() {
		r.start()
	}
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
	e.roster.close()
	for _, r := range e.Replicas() {
		r.requestStop()
	}
	for _, r := range e.Replicas() {
		r.close()
	}
	if e.journal != nil {
		err = e.journal.Close()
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
	for _, r := range e.Replicas() {
		r.requestStop()
	}
	if e.opts.OnFailure != nil {
		e.opts.OnFailure(err)
	}
}

// SetLimits calls [Replica.SetLimit] for the two local groups.
func (e *Engine) SetLimits(account string, maxMemory, maxStorage int64) {
	e.Replica(FileGroup).SetLimit(account, maxStorage)
	e.Replica(MemoryGroup).SetLimit(account, maxMemory)
}

// SetLimit limits the bytes in an account's streams, or in all streams if the name is empty. A negative limit
// means none. The limit applies to later publishes. The call has no effect on a follower.
func (r *Replica) SetLimit(account string, limit int64) {
	r.propose(nil, deferrable, true, nil, func(b []byte) []byte { return state.AppendLimit(b, account, limit) })
}

// CreateStream calls [Replica.CreateStream] for the local group of the stream's storage.
func (e *Engine) CreateStream(account string, config *api.StreamConfig, created time.Time, done func(Result)) {
	r := e.Replica(MemoryGroup)
	if config.Storage == api.StorageFile {
		r = e.Replica(FileGroup)
	}
	r.CreateStream(account, config, created, done)
}

// CreateStream creates a stream from a validated configuration. A zero created means now. The result has the
// new stream, or the error 10058 if the name is taken.
func (r *Replica) CreateStream(account string, config *api.StreamConfig, created time.Time, done func(Result)) {
	name := streamName{account, config.Name}
	raw, err := encodeConfig(config)
	if err == nil && !r.registry.reserve(name) {
		err = api.CodeStreamNameInUse.Err()
	}
	if err != nil {
		r.note(nil, err, done)
		return
	}
	finish := func(result Result) {
		if r.registry.unreserve(name); result.Err == nil {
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
