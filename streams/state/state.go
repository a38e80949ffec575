package state

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"shoal/streams/api"
)

// Archive reads sealed files by ID. It must serve a file from the moment Apply returns its [Seal].
type Archive interface {
	ReadIndex(file uint64, p []byte, off int64) error
	ReadData(file uint64, p []byte, off int64) error
}

// State holds the streams of one replica.
type State struct {
	clock
	lastStream uint64
	lastFile   uint64
	streams    map[uint64]*Stream
	files      map[uint64]*File
	accounts   map[string]*Usage
	total      *Usage // accounts[""]

	// The remaining fields are derived or local. They are not in a checkpoint.
	archive        Archive
	hidden         map[uint64]*Stream // see Transit
	chunkRows      int                // lowered by tests
	cache          tableCache
	expiries       timers // by stream ID
	firings        timers // by stream ID
	checkpointSize int    // of the last checkpoint, to size the next buffer

	// These fields are used during Apply.
	out      *Output
	touched  []*Stream
	sparse   []*chunk
	sealing  bool
	compact  []uint64
	progress Progress
}

// Usage is what the streams of an account take.
type Usage struct {
	Bytes    uint64
	Reserved uint64 // sum of max_bytes
	Streams  int
	Limit    int64 // on Bytes; negative for none
}

// Result is the outcome of a record.
type Result struct {
	Err       *api.Error
	Seq       uint64 // sequence of a stored message, or ID of a created stream
	Count     uint64 // messages purged, or stored by an atomic batch
	Value     string // new value of a counter
	Duplicate bool
}

// Output is the outcome of an entry. It can be reused.
type Output struct {
	Results     []Result  // one for each record
	Changed     []*Stream // streams that were created, updated, deleted, hidden or activated
	Accounts    []string  // accounts whose usage may have changed
	Woken       []Waker
	Republished []Republished
	Seal        *Seal
	Generated   int  // bytes that schedules and counters produced, which the entry does not contain
	Reclaimable bool // a sealed file became empty or half empty, or holds a message to erase
}

// Republished is a message stored in a stream that republishes.
type Republished struct {
	Stream *Stream
	Msg    Msg
	Prev   uint64 // previous sequence of the subject
}

// Reset empties o and drops its references.
func (o *Output) Reset() {
	*o = Output{
		Results: o.Results[:0], Accounts: o.Accounts[:0],
		Changed: emptied(o.Changed), Woken: emptied(o.Woken), Republished: emptied(o.Republished),
	}
}

func emptied[T any](s []T) []T {
	clear(s)
	return s[:0]
}

// New returns an empty state. With a nil archive it keeps all messages in memory and cannot be sealed.
func New(archive Archive) *State {
	s := &State{archive: archive, streams: map[uint64]*Stream{}, files: map[uint64]*File{}, accounts: map[string]*Usage{}}
	s.chunkRows, s.cache.limit = maxChunkRows, maxCachedRows
	s.total, s.hidden = s.account(""), map[uint64]*Stream{}
	return s
}

func (s *State) inMemory() bool { return s.archive == nil }

func (s *State) account(name string) *Usage {
	u := s.accounts[name]
	if u == nil {
		u = &Usage{Limit: -1}
		s.accounts[name] = u
	}
	return u
}

// Now returns the time of the last entry.
func (s *State) Now() int64 { return s.now }

// Accounts returns the sorted names of the known accounts, including the empty name for the total.
func (s *State) Accounts() []string { return slices.Sorted(maps.Keys(s.accounts)) }

// Usage returns the usage of an account, or the total for the empty name.
func (s *State) Usage(account string) Usage {
	if u := s.accounts[account]; u != nil {
		return *u
	}
	return Usage{Limit: -1}
}

// Streams returns all streams, also the hidden ones, in the order of their creation.
func (s *State) Streams() []*Stream {
	var all []*Stream
	for _, id := range slices.Sorted(maps.Keys(s.streams)) {
		all = append(all, s.streams[id])
	}
	return all
}

// Apply applies an entry and replaces the contents of out. The state keeps slices of entry until the next
// seal. An error means that the entry is malformed or the archive failed, and leaves the state unusable.
func (s *State) Apply(entry []byte, out *Output) (err error) {
	defer catch(&err)
	out.Reset()
	s.out = out
	require(len(entry) >= EntryHeaderSize, "truncated entry")
	if entry[0] != version {
		return fmt.Errorf("%w %d of a log entry", ErrVersion, entry[0])
	}
	s.advance(int64(binary.LittleEndian.Uint64(entry[1:])), int64(binary.LittleEndian.Uint64(entry[9:])))

	var st *Stream
	for d := (decoder{entry, EntryHeaderSize}); d.left() > 0; {
		op, id := d.uint(), d.uint()
		if st == nil || st.ID != id || st.IsHidden() {
			if st = s.streams[id]; st != nil && st.IsHidden() {
				st = nil
			} else if st != nil {
				st.touch()
			}
		}
		out.Results = append(out.Results, s.applyRecord(op, id, st, &d))
	}

	for _, st := range s.touched {
		st.touched = false
		st.setTimers()
		out.Accounts = append(out.Accounts, st.Account)
	}
	out.Accounts = slices.Compact(out.Accounts)
	for _, c := range s.sparse {
		c.squeeze()
	}
	s.touched, s.sparse = emptied(s.touched), emptied(s.sparse)
	if s.sealing {
		out.Seal = s.seal(s.compact)
		s.sealing, s.compact = false, nil
	}
	return nil
}

// applyRecord decodes the arguments of a record and applies it. st is nil if the stream is missing or hidden.
func (s *State) applyRecord(op, id uint64, st *Stream, d *decoder) Result {
	switch op {
	case opNothing:
		return Result{}
	case opPublish:
		var m message
		if d.message(&m); st != nil {
			return st.publish(&m)
		}
	case opPublishExtended:
		var m message
		d.message(&m)
		m.copied, m.time, m.due = d.bool(), d.int(), d.int()
		origin := d.bytes()
		m.seq = d.uint()
		if prev, seq := d.uint(), d.uint(); st != nil {
			return st.publishFrom(&m, origin, prev, seq)
		}
	case opAtomic:
		var batch []message
		for i := range d.len() {
			batch = append(batch, message{})
			d.message(&batch[i])
			batch[i].due = d.int()
		}
		if st != nil {
			return st.publishAtomic(batch)
		}
	case opCreate:
		return s.create(d.string(), d.string(), d.int())
	case opUpdate:
		if config := d.string(); st != nil {
			return st.update(config)
		}
	case opDelete:
		if st != nil {
			return st.delete()
		}
	case opPurge:
		if filter, seq, keep := d.string(), d.uint(), d.uint(); st != nil {
			return st.purge(filter, seq, keep)
		}
	case opDeleteMsg:
		if seq, erase := d.uint(), d.bool(); st != nil {
			return st.deleteMsg(seq, erase)
		}
	case opSkipTo:
		if last := d.uint(); st != nil {
			st.skipTo(last)
			return Result{Seq: st.last}
		}
	case opSetOrigin:
		if name, seq := d.bytes(), d.uint(); st != nil {
			st.setOrigin(name, seq)
			return Result{}
		}
	case opPutConsumer:
		if c := d.consumer(); st != nil {
			return st.putConsumer(c)
		}
	case opDeleteConsumer:
		if name := d.string(); st != nil {
			return st.deleteConsumer(name)
		}
	case opProgress:
		name := d.bytes()
		if d.progress(&s.progress); st != nil {
			return st.applyProgress(name, &s.progress)
		}
	case opFire:
		if seq, due, next := d.uint(), d.int(), d.int(); st != nil {
			return st.fire(seq, due, next)
		}
	case opLimit:
		account := d.string()
		s.account(account).Limit = d.int()
		s.out.Accounts = append(s.out.Accounts, account)
		return Result{}
	case opSeal:
		require(!s.inMemory(), "seal without an archive")
		s.sealing, s.compact = true, d.seqs(s.compact)
		return Result{}
	case opFreeze:
		if move := d.uint(); st != nil {
			return st.freeze(move)
		}
	case opImport:
		return s.importPiece(parsePiece(d.bytes()))
	case opSettle:
		return s.settle(id, d.uint(), d.phase(), d.bool())
	default:
		malformed("unknown operation")
	}
	if s.hidden[id] != nil {
		return refuse(api.CodeUnavailable)
	}
	return refuse(api.CodeStreamNotFound)
}

func refuse(code api.Code, args ...any) Result { return Result{Err: code.Err(args...)} }

// maxGenerated limits Output.Generated. Otherwise a small entry could exhaust the memory, and again at each restart.
const maxGenerated = 16 << 20
