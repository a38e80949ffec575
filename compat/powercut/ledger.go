package main

import "sync"

// publishers is the number of clients that publish to each stream. Message n of publisher p has the ID n*publishers+p.
const publishers = 2

// counter is a kind of event that a ledger counts.
type counter int

const (
	acknowledged counter = iota // publishes that the server acknowledged
	refused                     // publishes that it refused for lack of space
	confirmed                   // consumer acknowledgements that it confirmed

	// The others are violations.
	lost      // messages that were acknowledged and are gone
	withdrawn // messages without an acknowledgement that a client has read, and that are gone
	doubled   // extra copies of messages
	misplaced // messages out of their publisher's order, or not at their acknowledged sequence
	invented  // stored messages that are altered, were refused or were never sent
	forgotten // messages that were delivered after a crash although their acknowledgement was confirmed before
	skipped   // stored messages that the consumer does not deliver until they are acknowledged

	counters
)

// tally holds all counters.
type tally [counters]int

func (t *tally) add(other tally) {
	for i, n := range other {
		t[i] += n
	}
}

func (t tally) violations() (sum int) {
	for _, n := range t[lost:] {
		sum += n
	}
	return sum
}

// entry is the clients' knowledge of one message.
type entry struct {
	seq          int // from the acknowledgement or an audit; 0 if the outcome is unknown
	acknowledged bool
	refused      bool
	delivered    bool
	handled      bool // a client has sent an acknowledgement
	confirmed    bool
	crashes      int // the number of crashes before the confirmation
}

// stored is a message that an audit found. Its ID is -1 if the content is wrong.
type stored struct{ id, seq int }

// ledger records the server's promises for one stream.
type ledger struct {
	workload

	mu      sync.Mutex // guards the fields below
	entries [publishers][]entry
	crashes int
	counts  tally
}

// update calls change with the entry of a message, or counts a violation if nobody sent that message.
func (l *ledger) update(id int, change func(*entry)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if id < 0 || id/publishers >= len(l.entries[id%publishers]) {
		l.counts[invented]++
		return
	}
	change(&l.entries[id%publishers][id/publishers])
}

func (l *ledger) tally() tally {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.counts
}

func (l *ledger) crashed() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.crashes++
}

// nextID returns the ID of a publisher's next message.
func (l *ledger) nextID(publisher int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries[publisher] = append(l.entries[publisher], entry{})
	return (len(l.entries[publisher])-1)*publishers + publisher
}

func (l *ledger) acknowledge(id, seq int) {
	l.update(id, func(e *entry) {
		e.seq, e.acknowledged = seq, true
		l.counts[acknowledged]++
	})
}

func (l *ledger) refuse(id int) {
	l.update(id, func(e *entry) {
		e.refused = true
		l.counts[refused]++
	})
}

// deliver records a delivery and reports whether the client should acknowledge it. With leaveGaps, some messages have
// to be delivered twice, so that the consumer's position is more than a single sequence.
func (l *ledger) deliver(id int, leaveGaps bool) (ack bool) {
	l.update(id, func(e *entry) {
		if e.confirmed && e.crashes < l.crashes {
			e.crashes = l.crashes
			l.counts[forgotten]++
		}
		ack = e.delivered || !leaveGaps || id%17 != 0
		e.delivered, e.handled = true, e.handled || ack
	})
	return ack
}

func (l *ledger) confirm(id int) {
	l.update(id, func(e *entry) {
		if !e.confirmed {
			e.confirmed, e.crashes = true, l.crashes
			l.counts[confirmed]++
		}
	})
}

// compare checks the whole content of the stream, given in the order of sequences.
func (l *ledger) compare(content []stored) {
	var last [publishers]int
	found := make(map[int]bool, len(content))
	newest := make([]int, max(l.keys, 1)) // the highest ID for each key
	for _, m := range content {
		l.update(m.id, func(e *entry) {
			switch {
			case found[m.id]:
				l.counts[doubled]++
			case e.refused:
				l.counts[invented]++
			case m.id < last[m.id%publishers] || e.seq != 0 && e.seq != m.seq:
				l.counts[misplaced]++
			}
			e.seq, found[m.id], last[m.id%publishers], newest[m.id%len(newest)] = m.seq, true, m.id, m.id
		})
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for p, entries := range l.entries {
		for n, e := range entries {
			id := n*publishers + p
			removed := l.isQueue && e.handled || l.keys > 0 && newest[id%l.keys] > id
			switch {
			case found[id] || removed:
			case e.acknowledged:
				l.counts[lost]++
			case e.seq != 0 || e.delivered:
				l.counts[withdrawn]++
			}
		}
	}
}

// compareHandled checks that a drained consumer has delivered the whole content of the stream.
func (l *ledger) compareHandled(content []stored) {
	for _, m := range content {
		l.update(m.id, func(e *entry) {
			if !e.handled {
				l.counts[skipped]++
			}
		})
	}
}
