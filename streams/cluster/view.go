package cluster

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"

	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/catalog"
)

// The catalog is a stream that keeps the last message of each subject. A subject is the number of a slot.
const catalogStream = "catalog"

func catalogHome() catalog.Home { return catalog.Home{Group: catalog.GroupID} }

var errNoCatalog = errors.New("this node has no copy of the stream catalog yet")

// follower keeps the view up to date with this node's replica of the catalog.
type follower struct {
	news event

	turn   turn // guards stream and cursor, and orders the changes of view
	stream *streams.Stream
	cursor *streams.Cursor // only wakes news

	mu      sync.RWMutex // guards view and invalid; never held during I/O
	view    *catalog.View
	invalid error // why the view cannot follow
}

func (f *follower) init() { f.turn, f.view = newTurn(), catalog.NewView() }

// withView calls f, which must not wait or call withView. The records stay valid afterwards.
func (c *Cluster) withView(f func(*catalog.View)) {
	c.follower.mu.RLock()
	defer c.follower.mu.RUnlock()
	f(c.follower.view)
}

// fromView is withView with a result.
func fromView[T any](c *Cluster, f func(*catalog.View) T) (result T) {
	c.withView(func(v *catalog.View) { result = f(v) })
	return result
}

func (c *Cluster) viewErr() error {
	return fromView(c, func(*catalog.View) error { return c.follower.invalid })
}

func (c *Cluster) viewSeq() uint64 { return fromView(c, func(v *catalog.View) uint64 { return v.Seq }) }

func (c *Cluster) groupRecord(id uint32) *catalog.Group {
	return fromView(c, func(v *catalog.View) *catalog.Group { return v.Groups[id] })
}

func (c *Cluster) catalogHandle() *streams.Stream {
	if r := c.replica(catalog.GroupID); r != nil {
		return r.Stream(catalog.Account, catalogStream)
	}
	return nil
}

// Sync waits until the view has all changes that were acknowledged before the call.
func (c *Cluster) Sync(ctx context.Context) error {
	var err error
	c.retry(ctx, func() *api.Error {
		var s *streams.Stream
		if err = c.await(ctx, func() bool { s = c.catalogHandle(); return s != nil }); err == nil {
			err = s.Replica().Sync(ctx)
		}
		if err == nil {
			err = c.refresh(ctx)
		}
		// The catalog of a cluster that has given way says nothing about the streams of its successor.
		isDissolved := fromView(c, func(v *catalog.View) bool { return v.Meta.Dissolved })
		if err == nil && (isDissolved || c.replica(catalog.GroupID) != s.Replica()) {
			err = errNoCatalog
		}
		if err != nil {
			return unavailable()
		}
		return nil
	})
	return err
}

// awaitSeq waits until the view has the change with that sequence.
func (c *Cluster) awaitSeq(ctx context.Context, seq uint64) *api.Error {
	if c.await(ctx, func() bool { return c.viewSeq() >= seq }) != nil {
		return unavailable()
	}
	return nil
}

// refresh applies the new messages of the catalog's stream to the view.
func (c *Cluster) refresh(ctx context.Context) error {
	if err := c.follower.turn.take(ctx); err != nil {
		return err
	}
	touched, err := c.readCatalog()
	c.follower.turn.release()
	for _, r := range touched {
		switch {
		case r.Stream != nil:
			c.notify(r.Stream.Name())
			c.wakeHomes(r.Stream.Name(), r.Stream.Homes()...)
		case r.Tombstone != nil:
			c.wakeHomes(r.Tombstone.Name, r.Tombstone.Home)
		default:
			c.replicasChanged.Wake() // the status depends on these records
			c.topologyChanged.Wake()
		}
	}
	return err
}

func (c *Cluster) readCatalog() (touched []catalog.Record, err error) {
	f, s := &c.follower, c.catalogHandle()
	if s == nil {
		return nil, errNoCatalog
	}
	if s != f.stream {
		cursor, err := s.NewCursor(streams.CursorOptions{Start: 1, Waker: &f.news})
		if err != nil {
			return nil, err
		}
		if f.cursor != nil {
			f.cursor.Close()
		}
		f.stream, f.cursor = s, cursor
	}
	f.cursor.Pending() // asks for the next wake
	// A single read gives the catalog as it was at one moment.
	var b streams.Batch
	if err := s.Read(&b, nil, c.viewSeq()+1, 0, 0); err != nil || len(b.Msgs) == 0 {
		return nil, err
	}
	entries := make([]catalog.Entry, 0, len(b.Msgs))
	for _, m := range b.Msgs {
		if slot, err := strconv.ParseUint(m.Subject, 10, 32); err == nil {
			entries = append(entries, catalog.Entry{Slot: uint32(slot), Data: m.Payload})
		}
	}
	f.mu.Lock()
	wasValid := f.invalid == nil
	if touched, err = f.view.Apply(entries, b.Msgs[len(b.Msgs)-1].Seq); err != nil {
		err = fmt.Errorf("%w: run the version of the other nodes", err)
	}
	f.invalid = err
	f.mu.Unlock()
	if err != nil && wasValid {
		c.log.Error("Cannot read the stream catalog", "error", err)
	}
	c.anyChanged.Wake()
	return touched, err
}

// resetView forgets the catalog of a cluster that this node has left.
func (c *Cluster) resetView() {
	f := &c.follower
	f.turn.take(context.Background())
	defer f.turn.release()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.view = catalog.NewView()
}

// writeCatalog stores entries, provided that seq is still the last sequence of the catalog.
func (c *Cluster) writeCatalog(ctx context.Context, s *streams.Stream, seq uint64, entries []catalog.Entry) *api.Error {
	results := make(chan *api.Error, 1)
	p := c.Engine().NewPublisher(func(list []streams.Result) { results <- list[0].Err })
	// Each entry waits for the one before. After a refusal, the next one could otherwise meet its condition by chance.
	for i, e := range entries {
		err := p.Add(s, &streams.Pub{
			Subject: strconv.AppendUint(nil, uint64(e.Slot), 10), Reply: []byte{'.'}, Payload: e.Data,
			Header: api.AppendHeader(nil, api.HeaderExpectedLastSeq, strconv.FormatUint(seq+uint64(i), 10)),
		})
		if p.Flush(); err == nil {
			select {
			case err = <-results:
			case <-ctx.Done():
				err = unavailable()
			}
		}
		if err != nil && err.Code == api.CodeInsufficientResources {
			return err
		} else if err != nil {
			return unavailable()
		}
	}
	return nil
}
