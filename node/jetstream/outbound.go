package jetstream

import "sync"

// maxEnvelopeBytes is the size at which an envelope takes no further message.
const maxEnvelopeBytes = 512 << 10

// outbound holds the messages of an account that wait for the leaders of their streams. Each stream with messages
// has a goroutine, so a leader that hangs delays only its own streams.
type outbound struct {
	workers sync.WaitGroup

	mu      sync.Mutex           // guards the rest
	queues  map[string][]message // has a key for each goroutine
	bytes   int
	stopped bool
}

// enqueue passes a message to the goroutine of its stream, or refuses it if too many wait. It never blocks.
func (c *clustered) enqueue(a *account, stream string, m message) {
	o := &a.outbound
	o.mu.Lock()
	defer o.mu.Unlock()
	queue, running := o.queues[stream]
	// A stream without a backlog has a reserve, so that one without a leader cannot lock it out.
	isFull := o.bytes >= 2*maxLaneBytes || o.bytes >= maxLaneBytes && len(queue) >= 1024
	if o.stopped || isFull || !running && len(o.queues) >= c.options().MaxRequests {
		if m.isRequest() {
			a.newRequest(m.op()).refuseOverload()
		}
		return
	}
	if o.queues == nil {
		o.queues = make(map[string][]message)
	}
	o.queues[stream], o.bytes = append(queue, m), o.bytes+m.size()
	if !running {
		o.workers.Go(func() {
			for batch, size := o.next(stream, 0); len(batch) > 0; batch, size = o.next(stream, size) {
				c.deliver(a, stream, batch)
				clear(batch)
			}
		})
	}
}

// next releases the finished bytes and returns the messages for one envelope. If there are none, the queue ends.
func (o *outbound) next(stream string, finished int) (batch []message, size int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.bytes -= finished
	queue, n := o.queues[stream], 0
	for ; n < len(queue) && size < maxEnvelopeBytes && (n == 0 || queue[n-1].kind != kindDelete); n++ {
		size += queue[n].size()
	}
	if o.queues[stream] = queue[n:]; n == 0 {
		delete(o.queues, stream)
	}
	return queue[:n:n], size
}

func (o *outbound) isIdle() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.queues) == 0
}

// stop refuses further messages, and returns when all are delivered or answered.
func (o *outbound) stop() {
	o.mu.Lock()
	o.stopped = true
	o.mu.Unlock()
	o.workers.Wait()
}
