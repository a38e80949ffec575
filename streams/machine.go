package streams

import (
	"fmt"
	"runtime/debug"
	"sync"

	"shoal/streams/state"
)

// machine shares a replica's state between its goroutine and readers.
type machine struct {
	// reading is held for reading from the lookup of a message until its bytes are loaded. It is taken before mu.
	reading sync.RWMutex

	mu    sync.Mutex // guards err and the state, including its streams and cursors
	state *state.State
	err   error // makes the state unreadable

	archive *archive // nil for memory streams
}

// with runs f, which must not read sealed files, under the lock.
func (m *machine) with(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

// query runs f under the lock.
func (m *machine) query(f func() error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.err != nil {
		return m.err
	}
	return f()
}

// read runs f, which looks up messages for b, and then loads their bytes without blocking the replica.
func (m *machine) read(b *Batch, f func() error) error {
	m.reading.RLock()
	defer m.reading.RUnlock()
	if err := m.query(f); err != nil {
		b.Msgs = b.Msgs[:0]
		return err
	}
	return state.Load(b, m.archive.readData)
}

// awaitReaders returns when the reads that have already begun are finished.
func (m *machine) awaitReaders() {
	m.reading.Lock()
	defer m.reading.Unlock()
}

// apply applies an entry. It turns a panic into an error, so that a bug stops the streams but not the broker.
func (m *machine) apply(index uint64, entry []byte, out *state.Output) error {
	return m.query(func() (err error) {
		defer func() {
			if r := recover(); r != nil {
				err = fmt.Errorf("internal error: %v\n%s", r, debug.Stack())
			}
			m.err = err
		}()
		if err = m.state.Apply(entry, out); err == nil && out.Seal != nil {
			m.archive.addSeal(index, out.Seal)
		}
		return err
	})
}

// stop makes further reads fail and waits for the current ones.
func (m *machine) stop() {
	m.with(func() { m.err = ErrClosed })
	m.awaitReaders()
}
