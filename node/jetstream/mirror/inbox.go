package mirror

import "sync"

// maxInboxBytes is twice the largest flow control window, so only an origin that ignores flow control reaches it.
const maxInboxBytes = 64 << 20

// inbox is the sink that buffers deliveries while the follower waits for the disk. It drops what does not fit,
// and the session then notices the gap.
type inbox struct {
	ready chan struct{}

	mu   sync.Mutex // guards data
	data []byte
}

// Take implements [transport.Sink].
func (in *inbox) Take(b []byte) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if len(in.data) < maxInboxBytes {
		in.data = append(in.data, b...)
	}
	signal(in.ready)
}

// Pending implements [transport.Sink]. It never slows down the sender, which may be a route.
func (in *inbox) Pending() int { return 0 }

// swap returns the buffered operations. It reuses the previous result unless that was mostly empty.
func (in *inbox) swap(previous []byte) []byte {
	if cap(previous) > 4096+16*len(previous) {
		previous = nil
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	data := in.data
	in.data = previous[:0]
	return data
}
