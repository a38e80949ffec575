package jetstream

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"shoal/node/jetstream/mirror"
	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/backup"
)

// Limits of one write during a restore.
const (
	maxFillRecords = 8192
	maxFillBytes   = 2 << 20
)

// maxLargeEntries limits the restores of all accounts that hold a large entry of their archive. A few compressed
// bytes can make such an entry.
const maxLargeEntries = 2

// filler stores the entries of an archive in a stream that has not started.
type filler struct {
	ctx       context.Context
	stream    *stream
	config    *api.StreamConfig // the final one
	consumers int
	sourcing  int  // consumers of mirrors and sources
	hasLarge  bool // it has a slot for a large entry
	batch     []streams.Pub
	data      []byte // the bytes of the batch
}

func (st *stream) fill(ctx context.Context, archive *backup.Reader, config *api.StreamConfig) error {
	f := &filler{ctx: ctx, stream: st, config: config}
	archive.BeforeLarge = f.awaitLarge
	defer f.releaseLarge()
	positions := mirror.NewPositions(config.Sources)
	for lastSeq := uint64(0); ctx.Err() == nil; {
		f.releaseLarge()
		e, err := archive.Next()
		switch {
		case err == io.EOF:
			return f.finish(lastSeq, positions)
		case err != nil:
		case e.State != nil:
			lastSeq, err = e.State.LastSeq, f.removeGone(e.State)
		case e.Consumer != nil:
			if err = f.addConsumer(e.Consumer); err != nil {
				err = fmt.Errorf("consumer %s: %w", e.Consumer.Name, err)
			}
		default:
			positions.Observe(e.Msg.Header)
			err = f.addMessage(&e.Msg)
		}
		if err != nil {
			return err
		}
	}
	return ErrStopped
}

// awaitLarge waits for a slot for a large entry.
func (f *filler) awaitLarge() error {
	a := f.stream.account
	for start := time.Now(); !a.service.largeEntries.take(a, maxLargeEntries); time.Sleep(5 * time.Millisecond) {
		if f.ctx.Err() != nil {
			return ErrStopped
		}
		if time.Since(start) > time.Minute {
			return errors.New("other restores use the memory for large messages; try again later")
		}
	}
	f.hasLarge = true
	return nil
}

func (f *filler) releaseLarge() {
	if a := f.stream.account; f.hasLarge {
		f.hasLarge = false
		a.service.largeEntries.release(a)
	}
}

// commit waits for a proposal and returns its error.
func commit(propose func(done func(streams.Result))) error {
	if err := streams.Wait(propose).Err; err != nil {
		return err
	}
	return nil
}

func (f *filler) addMessage(m *streams.Msg) error {
	if len(m.Header)+len(m.Payload) > pubsub.MaxRoutedPayload { // each delivery would close a route
		return fmt.Errorf("message %d: %w", m.Seq, api.CodeMessageTooLarge.Err())
	}
	keep := func(b []byte) []byte {
		f.data = append(f.data, b...)
		return f.data[len(f.data)-len(b):]
	}
	f.batch = append(f.batch, streams.Pub{Subject: keep([]byte(m.Subject)), Header: keep(m.Header), Payload: keep(m.Payload), Seq: m.Seq, Time: m.Time})
	if len(f.batch) < maxFillRecords && len(f.data) < maxFillBytes {
		return nil
	}
	return f.flush()
}

func (f *filler) flush() error {
	for rest := f.batch; len(rest) > 0; {
		// Copy waits for the queue to drain, so a full queue needs no backoff.
		n, err := f.stream.account.service.engine.Copy(f.stream.Stream, rest)
		if rest = rest[n:]; err != nil && (err.Code != api.CodeTooManyRequests || f.ctx.Err() != nil) {
			return fmt.Errorf("message %d: %w", rest[0].Seq, err)
		}
	}
	clear(f.batch)
	if f.batch, f.data = f.batch[:0], f.data[:0]; f.hasLarge {
		f.data = nil
	}
	return nil
}

// removeGone removes the messages that do not exist according to the state.
func (f *filler) removeGone(state *api.StreamState) error {
	st, err := f.stream, f.flush()
	if err == nil && state.FirstSeq > st.State().FirstSeq {
		err = commit(func(done func(streams.Result)) { st.Purge("", state.FirstSeq, 0, done) })
	}
	lastSeq := st.State().LastSeq
	for seqs := range slices.Chunk(state.Deleted, maxFillRecords) {
		if err != nil {
			break
		}
		done := func(r streams.Result) {
			if r.Err != nil && r.Err.Code != api.CodeSequenceNotFound {
				err = r.Err
			}
		}
		for _, seq := range seqs {
			if seq <= lastSeq {
				st.DeleteMsg(seq, false, done)
			}
		}
		streams.Wait(st.Barrier)
	}
	return err
}

func (f *filler) addConsumer(c *streams.Consumer) error {
	limits := f.stream.account.configLimits()
	if c.Config.Sourcing {
		f.sourcing++
	} else {
		f.consumers++
	}
	if limit := limits.MaxConsumers(f.config); limit > 0 && (f.consumers > limit || f.sourcing > max(limit, minDirectLimit)) {
		return api.CodeMaxConsumers.Err()
	}
	if c.Config.Replicas > f.config.Replicas || c.Config.Replicas > 0 && f.config.Retention != api.RetentionLimits {
		c.Config.Replicas = f.config.Replicas
	}
	if err := c.Config.Prepare(f.config, limits, false); err != nil {
		return err
	}
	return commit(func(done func(streams.Result)) { f.stream.PutConsumer(c.Name, c.Config, time.Now(), c.Position, done) })
}

func (f *filler) finish(lastSeq uint64, positions mirror.Positions) error {
	if err := f.flush(); err != nil {
		return err
	}
	for key, seq := range positions {
		if err := commit(func(done func(streams.Result)) { f.stream.SetOrigin(key, seq, done) }); err != nil {
			return err
		}
	}
	return commit(func(done func(streams.Result)) { f.stream.SkipTo(lastSeq, done) })
}
