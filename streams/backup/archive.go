package backup

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/s2"

	"shoal/streams/api"
	"shoal/streams/state"
)

const (
	magic          = "NATSARC1"
	stateName      = "state.json"
	consumerPrefix = "consumers/"

	maxEntrySize   = 65 << 20       // the largest payload, and a subject
	largeEntrySize = 1<<20 + 64<<10 // the same with the default of max_payload
)

// ErrFormat means that the input is compressed correctly but is another kind of archive.
var ErrFormat = errors.New("not a NATSARC1 archive; for a backup of an older nats-server, restore it there and use shoal stream import")

// Entry is a state, a consumer, or else a message.
type Entry struct {
	State    *api.StreamState
	Consumer *state.Consumer
	Msg      state.Msg
}

// Writer writes an archive.
type Writer struct {
	out  *s2.Writer
	head []byte
}

// NewWriter returns a writer that starts no goroutine.
func NewWriter(w io.Writer) *Writer {
	return &Writer{out: s2.NewWriter(w, s2.WriterConcurrency(1), s2.WriterBlockSize(256<<10)), head: []byte(magic)}
}

// Write adds an entry. The first one must be a state.
func (w *Writer) Write(e Entry) error {
	switch {
	case e.State != nil:
		return w.writeJSON(stateName, e.State)
	case e.Consumer != nil:
		return w.writeJSON(consumerPrefix+e.Consumer.Name, encodeConsumer(e.Consumer))
	}
	return w.write(e.Msg)
}

func (w *Writer) writeJSON(name string, v any) error {
	payload, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return w.write(state.Msg{Subject: name, Time: time.Now().UnixNano(), Payload: payload})
}

func (w *Writer) write(m state.Msg) error {
	b := binary.AppendVarint(binary.AppendUvarint(w.head, uint64(len(m.Subject))), m.Time)
	for _, n := range [...]uint64{m.Seq, uint64(len(m.Header)), uint64(len(m.Payload))} {
		b = binary.AppendUvarint(b, n)
	}
	b = append(append(b, m.Subject...), m.Header...)
	w.head = b[:0]
	_, errHead := w.out.Write(b)
	_, errPayload := w.out.Write(m.Payload)
	return cmp.Or(errHead, errPayload)
}

// Flush passes all entries to the underlying writer.
func (w *Writer) Flush() error { return w.out.Flush() }

// Close writes the end mark, without which the archive is invalid.
func (w *Writer) Close() error { return cmp.Or(w.write(state.Msg{}), w.out.Close()) }

// Reader reads an archive.
type Reader struct {
	// BeforeLarge, if not nil, is called before an entry of much more than 1 MiB is read. It may wait, or refuse
	// the entry. The next call of Next frees the entry's memory.
	BeforeLarge func() error

	in       *bufio.Reader
	data     []byte
	hasState bool
	lastSeq  uint64
}

// NewReader returns a reader.
func NewReader(r io.Reader) *Reader { return &Reader{in: bufio.NewReader(s2.NewReader(r))} }

// Next returns the next entry, or io.EOF if the input ends after the end mark. The bytes of a message are valid
// until the next call. Sequences ascend.
func (r *Reader) Next() (e Entry, err error) {
	if len(r.data) > largeEntrySize {
		r.data = nil
	}
	m, err := r.read()
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return e, errors.New("the archive is incomplete")
	} else if err != nil {
		return e, err
	}
	switch name, isConsumer := strings.CutPrefix(m.Subject, consumerPrefix); {
	case m.Seq == 0 && m.Subject == stateName:
		e.State, r.hasState = new(api.StreamState), true
		err = json.Unmarshal(m.Payload, e.State)
		r.lastSeq = max(r.lastSeq, max(e.State.FirstSeq, 1)-1)
	case !r.hasState:
		err = errors.New("expected " + stateName)
	case m.Seq > r.lastSeq:
		e.Msg, r.lastSeq = m, m.Seq
	case m.Seq > 0:
		err = fmt.Errorf("sequence %d is out of order", m.Seq)
	case isConsumer:
		e.Consumer, err = decodeConsumer(name, m.Payload)
	case len(r.data) == 0:
		_, err := r.in.ReadByte()
		return e, cmp.Or(err, errors.New("the archive has data after its end"))
	default:
		err = errors.New("unknown kind")
	}
	if err != nil {
		return Entry{}, fmt.Errorf("entry %.100q: %w", m.Subject, err)
	}
	return e, nil
}

func (r *Reader) read() (m state.Msg, err error) {
	if !r.hasState {
		if err := r.fill(len(magic)); err != nil || string(r.data) != magic {
			return m, cmp.Or(err, ErrFormat)
		}
	}
	var name, zigzag, header, payload uint64
	for _, n := range [...]*uint64{&name, &zigzag, &m.Seq, &header, &payload} {
		if *n, err = binary.ReadUvarint(r.in); err != nil {
			return m, err
		}
	}
	size := name + header + payload
	if max(name, header, payload, size) > maxEntrySize {
		return m, errors.New("an entry of the archive is too large")
	}
	if size > largeEntrySize && r.BeforeLarge != nil {
		if err := r.BeforeLarge(); err != nil {
			return m, err
		}
	}
	if err := r.fill(int(size)); err != nil {
		return m, err
	}
	m.Time = int64(zigzag>>1) ^ -int64(zigzag&1)
	m.Subject, m.Header, m.Payload = string(r.data[:name]), r.data[name:name+header], r.data[name+header:]
	return m, nil
}

// fill reads size bytes into data. The buffer grows only as they arrive, because the size may be false.
func (r *Reader) fill(size int) (err error) {
	for r.data = r.data[:0]; len(r.data) < size && err == nil; {
		have := len(r.data)
		more := min(size-have, max(have, 64<<10))
		r.data = slices.Grow(r.data, more)[:have+more]
		_, err = io.ReadFull(r.in, r.data[have:])
	}
	return err
}
