package ledger

import (
	"slices"
	"sync"
)

// Options describes a stream and its clients.
type Options struct {
	// Publishers is the number of clients that publish. Message n of publisher p has the ID n*Publishers+p.
	Publishers int
	// IsQueue means that the stream removes acknowledged messages.
	IsQueue bool
	// Keys makes the stream keep only the last value of this many keys. It is a multiple of Publishers, so that each key has
	// one writer.
	Keys int
	// MayOvertake allows a message that was never acknowledged to be stored after later ones. In a cluster, they may have
	// taken different routes.
	MayOvertake bool
}

// Counter is a kind of event that a ledger counts.
type Counter int

const (
	Acknowledged Counter = iota // publishes that the server acknowledged
	Refused                     // publishes that it refused for lack of space
	Confirmed                   // consumer acknowledgements that it confirmed

	// The others are violations.
	Lost      // messages that were acknowledged and are gone
	Withdrawn // messages without an acknowledgement that a client has read, and that are gone
	Doubled   // extra copies of messages
	Misplaced // messages out of their publisher's order, or not at their acknowledged sequence
	Invented  // stored messages that are altered, were refused or were never sent
	Forgotten // messages that were delivered after a crash although their acknowledgement was confirmed before
	Skipped   // stored messages that the consumer does not deliver until they are acknowledged

	counters
)

// Tally holds all counters.
type Tally [counters]int

// Add adds the counters of other.
func (t *Tally) Add(other Tally) {
	for i, n := range other {
		t[i] += n
	}
}

// Violations returns the number of broken promises.
func (t Tally) Violations() (sum int) {
	for _, n := range t[Lost:] {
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

// Stored is a message that an audit found. Its ID is -1 if the content is wrong.
type Stored struct{ ID, Seq int }

// Ledger records the server's promises for one stream.
type Ledger struct {
	Options

	mu      sync.Mutex // guards the fields below
	entries [][]entry
	crashes int
	counts  Tally
}

// New returns an empty ledger.
func New(o Options) *Ledger { return &Ledger{Options: o, entries: make([][]entry, o.Publishers)} }

// Clone returns a copy, so that each replica can be compared on its own.
func (l *Ledger) Clone() *Ledger {
	l.mu.Lock()
	defer l.mu.Unlock()
	clone := &Ledger{Options: l.Options, crashes: l.crashes, counts: l.counts}
	for _, entries := range l.entries {
		clone.entries = append(clone.entries, slices.Clone(entries))
	}
	return clone
}

// update calls change with the entry of a message, or counts a violation if nobody sent that message.
func (l *Ledger) update(id int, change func(*entry)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if id < 0 || id/l.Publishers >= len(l.entries[id%l.Publishers]) {
		l.counts[Invented]++
		return
	}
	change(&l.entries[id%l.Publishers][id/l.Publishers])
}

// Tally returns the counters.
func (l *Ledger) Tally() Tally {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.counts
}

// Crashed records that no delivery is on its way any more. What is confirmed must not be delivered from now on.
func (l *Ledger) Crashed() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.crashes++
}

// NextID returns the ID of a publisher's next message.
func (l *Ledger) NextID(publisher int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries[publisher] = append(l.entries[publisher], entry{})
	return (len(l.entries[publisher])-1)*l.Publishers + publisher
}

// Acknowledge records that the server has stored a message at seq.
func (l *Ledger) Acknowledge(id, seq int) {
	l.update(id, func(e *entry) {
		e.seq, e.acknowledged = seq, true
		l.counts[Acknowledged]++
	})
}

// Refuse records that the server has not stored a message.
func (l *Ledger) Refuse(id int) {
	l.update(id, func(e *entry) {
		e.refused = true
		l.counts[Refused]++
	})
}

// Deliver records a delivery and reports whether the client should acknowledge it. With leaveGaps, some messages have
// to be delivered twice, so that the consumer's position is more than a single sequence.
func (l *Ledger) Deliver(id int, leaveGaps bool) (ack bool) {
	l.update(id, func(e *entry) {
		if e.confirmed && e.crashes < l.crashes {
			e.crashes = l.crashes
			l.counts[Forgotten]++
		}
		ack = e.delivered || !leaveGaps || id%17 != 0
		e.delivered, e.handled = true, e.handled || ack
	})
	return ack
}

// Confirm records that the server has confirmed the consumer's acknowledgement of a message.
func (l *Ledger) Confirm(id int) {
	l.update(id, func(e *entry) {
		if !e.confirmed {
			e.confirmed, e.crashes = true, l.crashes
			l.counts[Confirmed]++
		}
	})
}

// Compare checks the whole content of the stream, given in the order of sequences.
func (l *Ledger) Compare(content []Stored) {
	last := make([]int, l.Publishers)
	found := make(map[int]bool, len(content))
	newest := make([]int, max(l.Keys, 1)) // the highest ID for each key
	for _, m := range content {
		l.update(m.ID, func(e *entry) {
			ordered := e.acknowledged || !l.MayOvertake
			switch {
			case found[m.ID]:
				l.counts[Doubled]++
			case e.refused:
				l.counts[Invented]++
			case ordered && m.ID < last[m.ID%l.Publishers] || e.seq != 0 && e.seq != m.Seq:
				l.counts[Misplaced]++
			}
			e.seq, found[m.ID], newest[m.ID%len(newest)] = m.Seq, true, m.ID
			if ordered {
				last[m.ID%l.Publishers] = m.ID
			}
		})
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for p, entries := range l.entries {
		for n, e := range entries {
			id := n*l.Publishers + p
			removed := l.IsQueue && e.handled || l.Keys > 0 && newest[id%l.Keys] > id
			switch {
			case found[id] || removed:
			case e.acknowledged:
				l.counts[Lost]++
			case e.seq != 0 || e.delivered:
				l.counts[Withdrawn]++
			}
		}
	}
}

// CompareHandled checks that a drained consumer has delivered the whole content of the stream.
func (l *Ledger) CompareHandled(content []Stored) {
	for _, m := range content {
		l.update(m.ID, func(e *entry) {
			if !e.handled {
				l.counts[Skipped]++
			}
		})
	}
}
