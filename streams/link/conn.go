package link

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"

	"go.etcd.io/raft/v3"
)

// A lane is a class of traffic with its own connection.
type lane uint8

const (
	laneControl lane = iota // raft messages, except those of laneEntries
	laneEntries             // appends and snapshots, in order
	laneCalls
	laneBulk
	numLanes
)

const (
	// maxQueued is the number of waiting bytes at which a connection takes no more frames. Most of them are
	// shared with the raft log.
	maxQueued = 128 << 20
	// maxSilentTicks is how long a peer may owe a sign of life. Ticks are counted instead of time, so a
	// process that was frozen does not blame its peers.
	maxSilentTicks = 3
)

var errSilent = errors.New("the peer does not respond")

// conn is one connection of a link. It has a reading and a writing goroutine.
//
// A side that receives a frame sends something by its next tick, if only a keepalive. The control lane sends a
// keepalive at each tick. The other lanes cost nothing while they are idle.
type conn struct {
	hub    *Hub
	peer   *peer
	nc     net.Conn
	lane   lane
	dialed bool
	ctx    context.Context // ends when the connection fails
	fail   context.CancelCauseFunc
	calls  calls

	in      decoder // only the reader uses in and inFrame
	inFrame bool

	silence  atomic.Int32 // 0 if no input is due; else 1 plus the ticks since it has been due
	owesSign atomic.Bool  // a frame has arrived since the last output

	mu   sync.Mutex // guards out; a leaf
	out  encoder
	wake chan struct{}
}

// send queues a frame. It reports false if the connection has failed or its queue is full.
func (c *conn) send(f *frame) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	queued := c.out.size()
	if queued >= maxQueued || c.ctx.Err() != nil {
		return false
	}
	c.owesSign.Store(false)
	if f.kind != kindKeepalive {
		c.silence.CompareAndSwap(0, 1)
	}
	c.out.frame(f)
	if queued == 0 {
		signal(c.wake)
	}
	return true
}

// sendOrFail is send for frames that must not be lost without notice.
func (c *conn) sendOrFail(f *frame) {
	if !c.send(f) {
		c.fail(errors.New("the peer reads too slowly"))
	}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// writeFrames writes all waiting frames at once, until the connection fails.
func (c *conn) writeFrames() {
	var batch encoder
	for c.ctx.Err() == nil {
		<-c.wake
		c.mu.Lock()
		batch, c.out = c.out, batch
		c.mu.Unlock()
		if err := batch.flush(c.nc); err != nil {
			c.fail(err)
		}
	}
}

// Read feeds the decoder. Each part of a long frame counts as a sign of life, and asks for one.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.nc.Read(b)
	if n > 0 {
		c.silence.Store(0)
		c.peer.heard.Store(int64(c.hub.uptime()))
		if c.inFrame {
			c.owesSign.Store(true)
		}
	}
	return n, err
}

func (c *conn) readFrames() error {
	if c.lane == laneEntries {
		c.in.r = bufio.NewReaderSize(c.in.r, 32<<10)
	}
	for {
		c.inFrame = false
		k := c.in.kind()
		c.inFrame = true
		f := c.in.frame(k)
		if c.in.err != nil {
			return c.in.err
		}
		if k == kindKeepalive {
			continue
		}
		c.owesSign.Store(true)
		switch k {
		case kindHello:
			c.hub.update(func() { c.peer.identify(f.hello) })
		case kindEnvelope:
			m, link := f.envelope.Message, c.peer.link.Load()
			if link.barred != nil {
				continue
			}
			if m.GetFrom()&^serialMask != link.node || raft.IsLocalMsg(m.GetType()) {
				return fmt.Errorf("%w: node %x sent %v as member %x", errMalformed, link.node, m.GetType(), m.GetFrom())
			}
			c.hub.options.Receive(f.envelope)
		case kindRequest:
			c.serve(f)
		case kindCancel:
			c.calls.cancel(f.call)
		default:
			c.calls.finish(f)
		}
	}
}

// tick sends a keepalive if one is due, and ends the connection if the peer has been silent for too long.
func (c *conn) tick() {
	waiting, serving := c.calls.count()
	if c.lane == laneControl || serving > 0 || c.owesSign.Load() {
		c.send(&frame{kind: kindKeepalive})
	}
	if c.lane == laneControl || waiting > 0 {
		c.silence.CompareAndSwap(0, 1)
	}
	if n := c.silence.Load(); n > maxSilentTicks {
		c.fail(errSilent)
	} else if n > 0 {
		c.silence.CompareAndSwap(n, n+1)
	}
}
