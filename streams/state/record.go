package state

import "encoding/binary"

// version is the first byte of an entry and of a checkpoint. It must change with their format, and with any
// rule that gives an existing log a different outcome.
const version = 1

// EntryHeaderSize is the size of an entry without records.
const EntryHeaderSize = 17

// A record consists of an operation, a stream ID and the operation's arguments.
const (
	opNothing = iota
	opPublish
	opPublishExtended
	opAtomic
	opCreate
	opUpdate
	opDelete
	opPurge
	opDeleteMsg
	opSkipTo
	opSetOrigin
	opPutConsumer
	opDeleteConsumer
	opProgress
	opFire
	opLimit
	opSeal
	opFreeze
	opImport
	opSettle
)

// NewEntry starts an entry in buf. The Append functions add one record each.
func NewEntry(buf []byte) []byte {
	header := [EntryHeaderSize]byte{version}
	return append(buf[:0], header[:]...)
}

// Stamp sets the entry's time in Unix nanoseconds. jump is how far the clock was set forward since the
// previous entry. That interval does not count toward the age of messages.
func Stamp(entry []byte, now, jump int64) {
	binary.LittleEndian.PutUint64(entry[1:], uint64(now))
	binary.LittleEndian.PutUint64(entry[9:], uint64(jump))
}

// Pub is a message to store.
type Pub struct {
	Subject []byte
	Reply   []byte // not written to the log
	Header  []byte
	Payload []byte

	// Copy marks a message from another stream or a backup. The conditions in its headers are not checked.
	Copy bool

	// Seq and Time, unless zero, are kept in place of new values. A Seq that the stream has already passed
	// counts as a duplicate.
	Seq  uint64
	Time int64

	// Origin names a position that the stream keeps for the sender. The message is stored only if that
	// position is OriginPrev, and it then becomes OriginSeq.
	Origin                string
	OriginPrev, OriginSeq uint64
}

// AppendPublish stores a message. due is the result of [FirstDue] for its header.
func AppendPublish(b []byte, stream uint64, p *Pub, due int64) []byte {
	if !p.Copy && p.Seq == 0 && p.Time == 0 && p.Origin == "" && due == 0 {
		return putMessage(putUints(b, opPublish, stream), p)
	}
	return putExtended(putUints(b, opPublishExtended, stream), p, due)
}

// AppendAtomic stores all of the messages or none. dues holds the result of [FirstDue] for each.
func AppendAtomic(b []byte, stream uint64, pubs []Pub, dues []int64) []byte {
	b = putLen(putUints(b, opAtomic, stream), len(pubs))
	for i := range pubs {
		b = putInt(putMessage(b, &pubs[i]), dues[i])
	}
	return b
}

func putMessage(b []byte, p *Pub) []byte {
	b = putLen(putBytes(b, p.Subject), len(p.Header)+len(p.Payload))
	b = append(append(b, p.Header...), p.Payload...)
	return putLen(b, len(p.Header))
}

func putExtended(b []byte, p *Pub, due int64) []byte {
	b = putInt(putInt(putBool(putMessage(b, p), p.Copy), p.Time), due)
	return putUints(putBytes(b, p.Origin), p.Seq, p.OriginPrev, p.OriginSeq)
}

func (d *decoder) message(m *message) {
	m.subject, m.data = d.bytes(), d.bytes()
	m.headerSize = d.upTo(len(m.data))
}

// AppendNothing adds a record without effect, for the sake of its result.
func AppendNothing(b []byte) []byte { return putUints(b, opNothing, 0) }

// AppendCreate creates a stream from a configuration in JSON. If created is 0, the entry's time is used.
func AppendCreate(b []byte, account string, config []byte, created int64) []byte {
	return putInt(putBytes(putBytes(putUints(b, opCreate, 0), account), config), created)
}

// AppendUpdate replaces a stream's configuration and enforces the new limits.
func AppendUpdate(b []byte, stream uint64, config []byte) []byte {
	return putBytes(putUints(b, opUpdate, stream), config)
}

// AppendDelete deletes a stream and its consumers.
func AppendDelete(b []byte, stream uint64) []byte { return putUints(b, opDelete, stream) }

// AppendPurge removes the messages that match filter and are below seq, except the newest keep. Zero values
// do not restrict the purge.
func AppendPurge(b []byte, stream uint64, filter string, seq, keep uint64) []byte {
	return putUints(putBytes(putUints(b, opPurge, stream), filter), seq, keep)
}

// AppendDeleteMsg removes one message. erase marks its sealed file for compaction.
func AppendDeleteMsg(b []byte, stream, seq uint64, erase bool) []byte {
	return putBool(putUints(b, opDeleteMsg, stream, seq), erase)
}

// AppendSkipTo moves a stream's last sequence forward.
func AppendSkipTo(b []byte, stream, last uint64) []byte { return putUints(b, opSkipTo, stream, last) }

// AppendSetOrigin sets the position of an origin. See [Pub].
func AppendSetOrigin(b []byte, stream uint64, name string, seq uint64) []byte {
	return putUints(putBytes(putUints(b, opSetOrigin, stream), name), seq)
}

// AppendPutConsumer creates a consumer. If it exists, only its configuration changes.
func AppendPutConsumer(b []byte, stream uint64, name string, config []byte, created int64, p Position) []byte {
	return putConsumer(putUints(b, opPutConsumer, stream), name, string(config), created, p)
}

// AppendDeleteConsumer deletes a consumer.
func AppendDeleteConsumer(b []byte, stream uint64, name string) []byte {
	return putBytes(putUints(b, opDeleteConsumer, stream), name)
}

// AppendProgress changes a consumer's position.
func AppendProgress(b []byte, stream uint64, name string, p *Progress) []byte {
	b = putBool(putBytes(putUints(b, opProgress, stream), name), p.Reset)
	b = putPending(putPair(putPair(b, p.Delivered), p.AckFloor), p.Sent)
	return putUints(putSeqs(b, p.Acked), p.AckedUpTo)
}

func (d *decoder) progress(p *Progress) {
	p.Reset, p.Delivered, p.AckFloor = d.bool(), d.pair(), d.pair()
	p.Sent, p.Acked, p.AckedUpTo = d.pending(p.Sent[:0]), d.seqs(p.Acked[:0]), d.uint()
}

// AppendFire runs a schedule that [State.DueSchedules] returned.
func AppendFire(b []byte, f Firing) []byte {
	return putInt(putInt(putUints(b, opFire, f.stream, f.seq), f.due), f.next)
}

// AppendLimit limits the bytes of an account, or of all accounts if the name is empty. A negative limit means
// none.
func AppendLimit(b []byte, account string, limit int64) []byte {
	return putInt(putBytes(putUints(b, opLimit, 0), account), limit)
}

// AppendSeal makes a [Seal] at the end of the entry, which also takes the live messages of the files compact.
func AppendSeal(b []byte, compact []uint64) []byte { return putSeqs(putUints(b, opSeal, 0), compact) }

// AppendFreeze hides an active stream, so that the [Export] for the move can complete.
func AppendFreeze(b []byte, stream, move uint64) []byte { return putUints(b, opFreeze, stream, move) }

// AppendImport adds a piece that has passed [CheckPiece] to a hidden copy. A repeated piece counts as a duplicate. A
// piece that is out of order, or belongs to an earlier move, is refused.
func AppendImport(b, piece []byte) []byte { return putBytes(putUints(b, opImport, 0), piece) }

// AppendSettle makes a hidden stream active if keep is true, and otherwise deletes it. It is refused if t is out of date.
func AppendSettle(b []byte, t Transit, keep bool) []byte {
	return putBool(putUints(b, opSettle, t.ID, t.Move, uint64(t.Phase)), keep)
}
