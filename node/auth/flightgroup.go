package auth

import "sync"

// flightGroup deduplicates running and queued hashes. A client with the same credentials waits for the result
// instead of hashing again. After a restart, many clients present the same password at once.
type flightGroup struct {
	// mu guards done.
	mu   sync.Mutex
	done map[digest]chan struct{} // closed when the hash is finished or rejected
}

// has reports whether a hash for d is running or queued.
func (f *flightGroup) has(d digest) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.done[d] != nil
}

// begin claims the hash for d. The caller computes it and then calls end. If another goroutine has claimed
// it, begin waits for that goroutine and returns nil.
func (f *flightGroup) begin(d digest) (end func()) {
	f.mu.Lock()
	if other := f.done[d]; other != nil {
		f.mu.Unlock()
		<-other
		return nil
	}
	defer f.mu.Unlock()
	if f.done == nil {
		f.done = make(map[digest]chan struct{})
	}
	own := make(chan struct{})
	f.done[d] = own
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.done, d)
		close(own)
	}
}
