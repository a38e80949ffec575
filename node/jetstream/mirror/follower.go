package mirror

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/api"
)

// Bounds of the backoff between attempts to reach the origin.
const (
	minBackoff = 100 * time.Millisecond
	maxBackoff = 5 * time.Second
)

// Host is the environment of a [Follower].
type Host struct {
	Broker *pubsub.Broker
	Engine *streams.Engine
	Client *pubsub.Local // makes requests in the stream's account
	Domain string
	Log    *slog.Logger
}

// Follower copies from one origin. Its methods are safe for concurrent use.
type Follower struct {
	host     Host
	stream   *streams.Stream
	source   *api.Source
	isMirror bool
	label    label
	cancel   context.CancelFunc
	retry    chan struct{}
	done     chan struct{}

	// These fields belong to the goroutine until done is closed.
	consumer string // the name that the origin gave the last consumer
	isLegacy bool   // the origin does not know sourcing consumers

	mu       sync.Mutex // guards progress
	progress progress
}

type progress struct {
	seq, lag uint64
	contact  time.Time
	err      *api.Error
}

// Start begins to copy from source, which is the mirror or a source in the stream's configuration.
func Start(host Host, stream *streams.Stream, source *api.Source) *Follower {
	ctx, cancel := context.WithCancel(context.Background())
	host.Log = host.Log.With("account", stream.Account(), "stream", stream.Name(), "origin", source.Name)
	f := &Follower{
		host: host, stream: stream, source: source, isMirror: stream.Config().Mirror != nil, label: labelOf(source),
		cancel: cancel, retry: make(chan struct{}, 1), done: make(chan struct{}),
	}
	f.consumer, f.progress.seq = f.consumerName(), f.position()
	go f.run(ctx)
	return f
}

// Source returns the configuration that the follower was started with.
func (f *Follower) Source() *api.Source { return f.source }

// Reconnect makes the follower request a new consumer now. Call it when the origin was created or deleted.
func (f *Follower) Reconnect() { signal(f.retry) }

// Stop ends the copying and waits for it. A later follower continues at the same position.
func (f *Follower) Stop() {
	f.cancel()
	<-f.done
}

// Remove is Stop, and also asks the origin to delete the follower's consumer, which may retain messages there.
func (f *Follower) Remove() {
	if f.Stop(); f.source.Consumer == nil {
		f.send(pubsub.Message{Subject: f.apiSubject("DELETE") + "." + f.consumer})
	}
}

// Info reports the progress.
func (f *Follower) Info() *api.SourceInfo {
	s := f.source
	info := &api.SourceInfo{Name: s.Name, External: s.External, FilterSubject: s.FilterSubject, SubjectTransforms: s.SubjectTransforms, Active: -1}
	f.withProgress(func(p *progress) {
		info.Lag, info.Error = p.lag, p.err
		if !f.isMirror {
			info.Seq = p.seq
		}
		if !p.contact.IsZero() {
			info.Active = time.Since(p.contact)
		}
	})
	return info
}

func (f *Follower) withProgress(use func(*progress)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	use(&f.progress)
}

func (f *Follower) setError(err *api.Error) { f.withProgress(func(p *progress) { p.err = err }) }

func (f *Follower) run(ctx context.Context) {
	defer close(f.done)
	var logged api.Error
	for backoff := minBackoff; ; backoff = min(2*backoff, maxBackoff) {
		began := time.Now()
		err := f.follow(ctx)
		if ctx.Err() != nil {
			return
		}
		if err == nil || time.Since(began) > 2*silenceTimeout {
			backoff, logged = minBackoff, api.Error{}
		}
		if f.setError(err); err != nil && *err != logged {
			logged = *err
			f.host.Log.Warn("A stream cannot read from its origin and keeps trying", "error", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-f.retry:
		case <-time.After(backoff):
		}
	}
}

// position returns the origin's last sequence that needs no copying.
func (f *Follower) position() uint64 {
	if f.isMirror {
		return f.stream.State().LastSeq
	}
	return f.stream.Origin(f.label.key)
}

func (f *Follower) setOrigin(name string, value uint64) *api.Error {
	return streams.Wait(func(done func(streams.Result)) { f.stream.SetOrigin(name, value, done) }).Err
}

func (f *Follower) failure(reason any) *api.Error {
	if f.isMirror {
		return api.CodeMirrorConsumerFailed.Err(reason)
	}
	return api.CodeSourceConsumerFailed.Err(reason)
}

func (f *Follower) send(m pubsub.Message) {
	if _, err := f.host.Client.Publish(m); err != nil {
		f.host.Log.Debug("Cannot send to the origin of a stream", "error", err)
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
