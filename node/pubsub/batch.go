package pubsub

import "shoal/node/transport"

// Limits of what one batch renders before it is flushed in between: in the buffer of one set of
// receivers, in all together, as copies for receivers that are in several sets, as what may have to
// be copied because receivers do not share it, and as holes. The first keeps a write efficient, the
// others memory bounded and a publisher's own PONG in time.
const (
	maxStream  = 256 << 10
	maxBatch   = 16 << 20
	maxCopies  = 4 << 20
	maxPrivate = 32 << 20
	maxHoles   = 8 << 10
)

// receiver is one connection as a reader sees it. Receivers, and the sets that they form, belong to
// one reader, so that a batch can mark them without a lock.
type receiver struct {
	conn  *Session
	alone receiverSet // the set of just this one
	// batch is the number of the batch that last touched the receiver. The rest is about that one.
	batch uint64
	set   *receiverSet      // the first set with messages for it
	at    int               // its place in that set
	own   *transport.Buffer // its bytes, if it is in several sets with messages
	era   uint32            // from conn.visitors
	// Scratch of cache.resolve: how many subscriptions came up in a round, and the place in a set.
	round uint64
	nth   int32
	slot  int
}

func newReceiver(c *Session) *receiver {
	r := &receiver{conn: c}
	r.alone.receivers = []*receiver{r}
	return r
}

// receiverSet is a set of receivers that get the same bytes, but for subscription IDs.
type receiverSet struct {
	receivers           []*receiver
	batch               uint64 // number of the batch that last touched the set
	stream              transport.Buffer
	firstHole, lastHole int // in batch.holes, as indexes from 1 on
	// apart are the places of the receivers that also get messages as members of other sets in this
	// batch. So that all their messages stay in order, they have streams of their own.
	apart []int
}

// batch renders the messages of one read into the streams of the receivers.
type batch struct {
	pool *transport.Engine
	self *receiver // the reader's own connection

	n        uint64 // number of this batch, so that marks of earlier ones do not count
	sets     []*receiverSet
	touched  int // receivers in sets
	holes    []hole
	owns     []*receiver
	groups   []*group        // with messages that are not yet counted at their subscriptions
	ended    []*subscription // which reached their limit
	rendered int             // bytes in all streams
	private  int             // bytes with holes, times their receivers
	full     bool            // it is time to flush
	routed   int             // bytes for peers
	gaveUp   bool            // the reader's own client has given up subscriptions
	changed  bool            // the interest that peers have to know has changed
	spare    []*transport.Buffer
	sender   transport.Sender
}

func (b *batch) init(c *Session) {
	b.pool = c.broker.Engine
	b.self, b.sender.From = newReceiver(c), &c.Conn
	b.n = max(b.n, 1)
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
			r.set, r.at = set, i
			r.own = nil
			if r != b.self {
				r.era = r.conn.visitors.enter()
			}
			continue
		}
		if r.own == nil {
			if copied += len(r.set.stream.Data); copied > maxCopies {
				b.flushPart() // afterwards there is nothing to copy
			}
			b.part(r)
		}
		set.apart = append(set.apart, i)
	}
}

// part gives a receiver a stream of its own.
func (b *batch) part(r *receiver) {
	r.own = b.newStream()
	r.own.CopyFrom(b.pool, b.fill(r.set, r.at))
	b.rendered += len(r.own.Data)
	r.set.apart = append(r.set.apart, r.at)
	b.owns = append(b.owns, r)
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
	if n*len(set.apart) > maxCopies {
		b.addAlone(g, prefix, tail, size)
		return
	}
	set.stream.AddMessage(b.pool, prefix, tail, size)
	if len(g.sids) > 0 {
		b.dig(g, len(tail))
		b.private += n * len(set.receivers)
		b.full = b.full || b.private >= maxPrivate || len(b.holes) >= maxHoles
	}
	for _, i := range set.apart {
		own := set.receivers[i].own
		b.addFor(own, g, i, prefix, tail, size)
		b.full = b.full || len(own.Data) >= maxStream
	}
	b.rendered += n * (1 + len(set.apart))
	if len(set.stream.Data) >= maxStream || b.rendered >= maxBatch {
		b.full = true
	}
}

// reply appends a line to what the reader's own connection gets.
func (b *batch) reply(line []byte) {
	set := &b.self.alone
	if set.batch != b.n {
		b.touch(set)
	}
	set.stream.AddLine(b.pool, line)
	for range set.apart { // just the one
		b.self.own.AddLine(b.pool, line)
	}
	b.rendered += len(line)
	b.full = b.full || len(set.stream.Data) >= maxStream
}

func (b *batch) newStream() *transport.Buffer {
	if n := len(b.spare); n > 0 {
		s := b.spare[n-1]
		b.spare = b.spare[:n-1]
		return s
	}
	return new(transport.Buffer)
}
