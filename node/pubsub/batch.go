package pubsub

import "shoal/node/transport"

// A batch is flushed early when it reaches one of these limits. maxBuffer keeps writes efficient. The others
// bound memory and the delay of the publisher's own PONG.
const (
	maxBuffer       = 256 << 10 // bytes in the buffer of one set
	maxBatch        = 16 << 20  // bytes in all buffers
	maxCopies       = 4 << 20   // bytes copied at once for receivers in several sets
	maxPatchedBytes = 32 << 20  // bytes that receivers cannot share if they are queued
	maxPatches      = 8 << 10
)

// receiver is one reader's view of a session. Receivers and their sets belong to that reader, so a batch can
// mark them without a lock.
type receiver struct {
	session   *Session
	singleton receiverSet // the set that contains only this receiver
	// batch is the number of the last batch that touched the receiver. The next fields refer to that batch.
	batch  uint64
	set    *receiverSet      // the first set with messages for it
	index  int               // its index in that set
	buffer *transport.Buffer // its separate buffer, if several of its sets have messages
	epoch  uint32            // returned by session.senders.enter
	// cache.resolve uses these for the number of subscriptions seen in a round, and for the index in a set.
	round uint64
	nth   int32
	slot  int
}

func newReceiver(c *Session) *receiver {
	r := &receiver{session: c}
	r.singleton.receivers = []*receiver{r}
	return r
}

// receiverSet is a set of receivers that get the same bytes, except for subscription IDs.
type receiverSet struct {
	receivers             []*receiver
	batch                 uint64 // number of the batch that last touched the set
	buffer                transport.Buffer
	firstPatch, lastPatch int // indexes into batch.patches, counted from 1
	// separate lists the indexes of receivers that also get messages through other sets in this batch. They
	// have separate buffers, which keep their messages in order.
	separate []int
}

// batch renders the messages of one read into the buffers of their receivers.
type batch struct {
	engine *transport.Engine
	self   *receiver // the reader's own connection

	n               uint64 // the number of this batch, which makes the marks of earlier ones invalid
	sets            []*receiverSet
	touched         int // the number of receivers in sets
	patches         []sidPatch
	separated       []*receiver
	groups          []*group        // groups whose messages are not yet counted in their subscriptions
	ended           []*subscription // subscriptions that have reached their limit
	rendered        int             // bytes in all buffers
	patchedBytes    int             // bytes of patched messages, times their receivers
	full            bool            // a limit is reached, so the batch must be flushed
	routed          int             // bytes for peers
	unsubscribed    bool            // the reader's own client has unsubscribed
	interestChanged bool            // there is interest to announce to peers
	spare           []*transport.Buffer
	sender          transport.Sender
}

func (b *batch) init(c *Session) {
	b.engine = c.broker.Engine
	b.self, b.sender.From = newReceiver(c), &c.Conn
	b.n = max(b.n, 1)
}

// touchAll touches the sets of groups that are new in this batch.
func (b *batch) touchAll(groups []*group) {
	for _, g := range groups {
		if g.set.batch != b.n {
			b.touch(g.set)
		}
	}
}

// touch marks the receivers of a set that gets its first message in this batch.
func (b *batch) touch(set *receiverSet) {
	set.batch = b.n
	b.sets = append(b.sets, set)
	b.touched += len(set.receivers)
	copied := 0
	for i, r := range set.receivers {
		if r.batch != b.n {
			r.batch = b.n
			r.set, r.index = set, i
			r.buffer = nil
			if r != b.self {
				r.epoch = r.session.senders.enter()
			}
			continue
		}
		if r.buffer == nil {
			if copied += len(r.set.buffer.Data); copied > maxCopies {
				b.flushPart() // afterwards there is nothing to copy
			}
			b.separate(r)
		}
		set.separate = append(set.separate, i)
	}
}

// separate gives a receiver a separate buffer.
func (b *batch) separate(r *receiver) {
	r.buffer = b.newBuffer()
	r.buffer.CopyFrom(b.engine, b.patch(r.set, r.index))
	b.rendered += len(r.buffer.Data)
	r.set.separate = append(r.set.separate, r.index)
	b.separated = append(b.separated, r)
}

// add renders a message for the subscriptions of g.
func (b *batch) add(g *group, prefix, tail []byte, size int) {
	set := g.set
	if set.batch != b.n {
		b.touch(set)
	}
	n := len(prefix) + len(tail)
	if g.rendered == 0 {
		b.groups = append(b.groups, g)
	}
	g.rendered++
	if n*len(set.separate) > maxCopies {
		b.sendNow(g, prefix, tail, size)
		return
	}
	set.buffer.AddMessage(b.engine, prefix, tail, size)
	if len(g.sids) > 0 {
		b.addPatch(g, len(tail))
		b.patchedBytes += n * len(set.receivers)
		b.full = b.full || b.patchedBytes >= maxPatchedBytes || len(b.patches) >= maxPatches
	}
	for _, i := range set.separate {
		buffer := set.receivers[i].buffer
		b.addFor(buffer, g, i, prefix, tail, size)
		b.full = b.full || len(buffer.Data) >= maxBuffer
	}
	b.rendered += n * (1 + len(set.separate))
	if len(set.buffer.Data) >= maxBuffer || b.rendered >= maxBatch {
		b.full = true
	}
}

// reply appends a line to the output for the reader's own connection.
func (b *batch) reply(line []byte) {
	set := &b.self.singleton
	if set.batch != b.n {
		b.touch(set)
	}
	set.buffer.AddLine(b.engine, line)
	for range set.separate { // at most once
		b.self.buffer.AddLine(b.engine, line)
	}
	b.rendered += len(line)
	b.full = b.full || len(set.buffer.Data) >= maxBuffer
}

func (b *batch) newBuffer() *transport.Buffer {
	if n := len(b.spare); n > 0 {
		s := b.spare[n-1]
		b.spare = b.spare[:n-1]
		return s
	}
	return new(transport.Buffer)
}
