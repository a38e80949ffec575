package jetstream

import (
	"sync"

	"shoal/node/pubsub"
	"shoal/streams/api"
)

// maxLaneBytes limits the size of the jobs that wait in one account.
const maxLaneBytes = 64 << 20

// laneKey names a lane. The jobs of a lane run one at a time, in order.
type laneKey struct {
	kind   laneKind
	stream string
}

type laneKind uint8

const (
	laneCalls    laneKind = iota
	laneDirect            // direct gets, which need not wait for a call that writes
	laneRefusals          // never waits for the disk
	lanePeers             // changes of the leader or the replicas
	numLaneKinds
)

type job struct {
	size int
	run  func(*outbox)
}

// lanes runs the work that the intake may not do. Only a lane with jobs has a goroutine.
type lanes struct {
	account *account
	workers sync.WaitGroup

	mu     sync.Mutex        // guards the rest
	queues map[laneKey][]job // has a key for each goroutine
	closed bool
	load   [numLaneKinds]struct{ jobs, bytes int }
}

// add queues a job. It reports false if too many wait.
func (l *lanes) add(key laneKey, j job) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	load := &l.load[key.kind]
	if l.closed || load.bytes >= maxLaneBytes || key.kind != laneRefusals && load.jobs >= l.account.service.options().MaxRequests {
		return false
	}
	l.push(key, j)
	return true
}

// schedule runs f in the lane of the stream's calls, however many wait. It does nothing if the account has stopped.
func (st *stream) schedule(f func()) {
	l := &st.account.lanes
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed {
		l.push(laneKey{laneCalls, st.Name()}, job{run: func(*outbox) { f() }})
	}
}

// push queues a job. The caller holds mu.
func (l *lanes) push(key laneKey, j job) {
	load := &l.load[key.kind]
	load.jobs++
	load.bytes += j.size
	if l.queues == nil {
		l.queues = make(map[laneKey][]job)
	}
	queue, running := l.queues[key]
	l.queues[key] = append(queue, j)
	if !running {
		l.workers.Go(func() { l.work(key) })
	}
}

// call runs f in the lane of a stream's calls, and waits for it.
func (l *lanes) call(stream string, f func() *api.Error) *api.Error {
	done := make(chan *api.Error, 1)
	if !l.add(laneKey{laneCalls, stream}, job{run: func(*outbox) { done <- f() }}) {
		return api.CodeTooManyRequests.Err()
	}
	return <-done
}

// refuse sends a response on behalf of the intake. It drops the response if too many wait.
func (l *lanes) refuse(m pubsub.Message) {
	const overhead = 256
	if m.Subject != "" {
		l.add(laneKey{kind: laneRefusals}, job{overhead + len(m.Subject) + len(m.Payload), func(out *outbox) { out.add(m) }})
	}
}

func (l *lanes) work(key laneKey) {
	out := outbox{account: l.account}
	for jobs := l.next(key, nil); len(jobs) > 0; jobs = l.next(key, jobs) {
		for _, j := range jobs {
			j.run(&out)
		}
		out.flush()
		out.synced, out.isSynced = nil, false
	}
}

// next releases the finished jobs and returns some that wait. If there are none, the lane ends.
func (l *lanes) next(key laneKey, finished []job) []job {
	const maxJobs = 256
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, j := range finished {
		l.load[key.kind].jobs--
		l.load[key.kind].bytes -= j.size
	}
	clear(finished)
	queue := l.queues[key]
	n := min(len(queue), maxJobs)
	if l.queues[key] = queue[n:]; n == 0 {
		delete(l.queues, key)
	}
	return queue[:n]
}

func (l *lanes) isIdle() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.queues) == 0
}

// wait refuses further jobs, and returns when all are done.
func (l *lanes) wait() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.workers.Wait()
}

// outbox collects the responses of a lane, so that a client gets many in one write.
type outbox struct {
	account  *account
	messages []pubsub.Message
	size     int
	relay    func(...pubsub.Message) // if not nil, it sends the messages

	// The direct gets that a lane has taken together share one check that the replica is current.
	synced   *stream
	isSynced bool
}

const maxOutboxBytes = 256 << 10

func (o *outbox) add(m pubsub.Message) {
	o.messages = append(o.messages, m)
	if o.size += len(m.Header) + len(m.Payload); o.size >= maxOutboxBytes {
		o.flush()
	}
}

func (o *outbox) flush() {
	if o.relay != nil {
		o.relay(o.messages...)
	} else {
		o.account.service.send(o.account.out, o.messages...)
	}
	o.messages, o.size = o.messages[:0], 0
}
