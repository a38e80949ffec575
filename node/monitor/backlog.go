package monitor

import (
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"
)

const (
	// maxBacklog limits the total size of large responses in flight, in bytes.
	maxBacklog = 64 << 20
	// largeResponse is the size from which a response counts toward maxBacklog. It is also the chunk size.
	// The number of connections bounds the memory of smaller responses.
	largeResponse = 64 << 10
	// chunkTimeout limits the time that a client may take to read one chunk.
	chunkTimeout = 15 * time.Second
)

// backlog tracks the large responses in flight. When they exceed maxBacklog, it aborts the oldest response of
// the host with the most bytes. So a client that never reads cannot block other clients.
type backlog struct {
	mu        sync.Mutex // guards the fields below and response.aborted
	size      int
	responses []*response // oldest first
}

// response is a response in flight.
type response struct {
	host    string
	size    int
	control *http.ResponseController
	aborted bool
}

// write sends a response to a client at host. It returns when the body is written or the response is aborted.
func (b *backlog) write(w http.ResponseWriter, host string, status int, body []byte) {
	r := &response{host: host, size: len(body), control: http.NewResponseController(w)}
	if r.size >= largeResponse {
		b.add(r)
		defer b.remove(r)
	}
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(status)
	for chunk := range slices.Chunk(body, largeResponse) {
		if !b.extendDeadline(r) {
			return
		}
		if _, err := w.Write(chunk); err != nil {
			return // the client is gone
		}
	}
}

func (b *backlog) add(r *response) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.responses = append(b.responses, r)
	b.size += r.size
	for b.size > maxBacklog && len(b.responses) > 1 {
		sizes := make(map[string]int)
		for _, other := range b.responses {
			sizes[other.host] += other.size
		}
		victim := b.responses[0]
		for _, other := range b.responses {
			if sizes[other.host] > sizes[victim.host] {
				victim = other
			}
		}
		victim.aborted = true
		_ = victim.control.SetWriteDeadline(time.Unix(1, 0)) // interrupts a blocked write
		b.drop(victim)
	}
}

func (b *backlog) remove(r *response) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !r.aborted {
		b.drop(r)
	}
}

// drop removes a response from the backlog. The caller holds mu.
func (b *backlog) drop(r *response) {
	b.responses = slices.DeleteFunc(b.responses, func(other *response) bool { return other == r })
	b.size -= r.size
}

// extendDeadline sets the write deadline for the next chunk. It reports false if the response was aborted.
func (b *backlog) extendDeadline(r *response) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !r.aborted {
		_ = r.control.SetWriteDeadline(time.Now().Add(chunkTimeout)) // a writer that does not support deadlines needs none
	}
	return !r.aborted
}
