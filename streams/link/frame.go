package link

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"shoal/streams/group"
)

// Each side begins a connection with the magic, the version, the lane and a hello frame. A frame is a kind and
// its fields. Numbers are unsigned varints, and byte strings follow their length.
const (
	magic   = "shoal link\n"
	version = 1
)

// MaxSize limits the body of a call, a response, and the data in a raft message.
const MaxSize = 1 << 30

const (
	maxText    = 4 << 10  // bytes in a name or an error message
	maxEntries = 1 << 20  // entries in a raft message
	maxCopied  = 16 << 10 // longer byte strings are written from their own memory
	maxUnseen  = 4 << 20  // bytes that are allocated for a string before any of it has arrived
)

type kind uint64

const (
	kindKeepalive kind = iota
	kindHello          // sent again when the identity changes
	kindEnvelope
	kindRequest
	kindCancel
	kindResponse
	kindFailure  // the body is the handler's error
	kindRejected // no handler ran; the body says why
)

var errMalformed = errors.New("malformed frame")

// hello is the identity of a hub.
type hello struct {
	instance uint64 // random; differs after a restart
	revision uint64 // orders the hellos of an instance, which arrive on several connections
	node     uint64
	name     string
	cluster  string
}

// frame has the fields of all kinds.
type frame struct {
	kind     kind
	hello    hello
	envelope group.Envelope
	call     uint64 // pairs a response with its request
	to       uint64 // the node that a request is for
	method   string
	body     []byte
}

// encoder collects frames for one write.
type encoder struct {
	buf   []byte
	parts net.Buffers // pieces of buf[:cut], and the long strings between them
	cut   int
	long  int // bytes in long strings
}

func (e *encoder) size() int { return len(e.buf) + e.long }

func (e *encoder) numbers(all ...uint64) {
	for _, n := range all {
		e.buf = binary.AppendUvarint(e.buf, n)
	}
}

func (e *encoder) text(s string) {
	s = s[:min(len(s), maxText)]
	e.numbers(uint64(len(s)))
	e.buf = append(e.buf, s...)
}

func (e *encoder) bytes(b []byte) {
	e.numbers(uint64(len(b)))
	if len(b) <= maxCopied {
		e.buf = append(e.buf, b...)
		return
	}
	e.parts = append(e.parts, e.buf[e.cut:], b)
	e.cut = len(e.buf)
	e.long += len(b)
}

func (e *encoder) greeting(l lane, h hello) {
	e.buf = append(e.buf, magic...)
	e.numbers(version, uint64(l))
	e.frame(&frame{kind: kindHello, hello: h})
}

func (e *encoder) frame(f *frame) {
	e.numbers(uint64(f.kind))
	switch f.kind {
	case kindKeepalive:
	case kindHello:
		e.numbers(f.hello.instance, f.hello.revision, f.hello.node)
		e.text(f.hello.name)
		e.text(f.hello.cluster)
	case kindEnvelope:
		e.numbers(uint64(f.envelope.Group), uint64(f.envelope.Health))
		e.message(f.envelope.Message)
	case kindRequest:
		e.numbers(f.call, f.to)
		e.text(f.method)
		e.bytes(f.body)
	default:
		e.numbers(f.call)
		e.bytes(f.body)
	}
}

// message leaves out Vote and Responses, which raft uses only within a node.
func (e *encoder) message(m group.Message) {
	var reject uint64
	if m.GetReject() {
		reject = 1
	}
	e.numbers(uint64(m.GetType()), reject,
		m.GetTo(), m.GetFrom(), m.GetTerm(), m.GetLogTerm(), m.GetIndex(), m.GetCommit(), m.GetRejectHint())
	e.bytes(m.Context)
	var snapshot []byte
	if m.Snapshot != nil {
		snapshot, _ = proto.Marshal(m.Snapshot) // a snapshot has no field that can be invalid
	}
	e.bytes(snapshot)
	e.numbers(uint64(len(m.Entries)))
	for _, entry := range m.Entries {
		e.numbers(uint64(entry.GetType()), entry.GetTerm(), entry.GetIndex())
		e.bytes(entry.Data)
	}
}

// flush writes the frames and empties the encoder.
func (e *encoder) flush(w io.Writer) (err error) {
	if len(e.parts) == 0 {
		_, err = w.Write(e.buf)
	} else {
		if e.cut < len(e.buf) {
			e.parts = append(e.parts, e.buf[e.cut:])
		}
		_, err = WriteBuffers(w, &e.parts)
	}
	if *e = (encoder{buf: e.buf[:0]}); cap(e.buf) > 8*maxCopied {
		e.buf = nil
	}
	return err
}

// WriteBuffers is b.WriteTo(w), unless w has a method WriteBuffers. With that method, a wrapper of a socket keeps
// the single system call that package net grants only to its own types.
func WriteBuffers(w io.Writer, b *net.Buffers) (int64, error) {
	if w, ok := w.(interface {
		WriteBuffers(*net.Buffers) (int64, error)
	}); ok {
		return w.WriteBuffers(b)
	}
	return b.WriteTo(w)
}

// decoder reads frames. After an error it returns zero values.
type decoder struct {
	r    *bufio.Reader
	left uint64 // bytes that the strings of this frame may still have
	err  error
}

func (d *decoder) number() uint64 { return d.atMost(1<<64 - 1) }

func (d *decoder) atMost(limit uint64) (n uint64) {
	if d.err == nil {
		if n, d.err = binary.ReadUvarint(d.r); d.err == nil && n > limit {
			d.err = fmt.Errorf("%w: a field is %d, and its limit is %d", errMalformed, n, limit)
		}
	}
	if d.err != nil {
		return 0
	}
	return n
}

func (d *decoder) text() string { return string(d.read(int(d.atMost(maxText)))) }

func (d *decoder) bytes() []byte {
	n := d.atMost(d.left)
	d.left -= n
	return d.read(int(n))
}

// read returns n bytes in memory of their own.
func (d *decoder) read(n int) (b []byte) {
	for len(b) < n && d.err == nil {
		grown := make([]byte, min(n, max(maxUnseen, 4*len(b))))
		_, d.err = io.ReadFull(d.r, grown[copy(grown, b):])
		b = grown
	}
	return b
}

func (d *decoder) greeting() (lane, hello, error) {
	if got := d.read(len(magic)); d.err == nil && string(got) != magic {
		return 0, hello{}, fmt.Errorf("%w: the peer does not speak the protocol of links", ErrRefused)
	}
	if v := d.number(); d.err == nil && v != version {
		return 0, hello{}, fmt.Errorf("%w: the peer speaks version %d and this server version %d; upgrade the older one", ErrRefused, v, version)
	}
	l := lane(d.atMost(uint64(numLanes - 1)))
	if d.kind() != kindHello && d.err == nil {
		d.err = fmt.Errorf("%w: no hello", errMalformed)
	}
	f := d.frame(kindHello)
	return l, f.hello, d.err
}

func (d *decoder) kind() kind { return kind(d.atMost(uint64(kindRejected))) }

// frame reads the fields that follow the kind.
func (d *decoder) frame(k kind) frame {
	f := frame{kind: k}
	d.left = MaxSize
	switch k {
	case kindKeepalive:
	case kindHello:
		f.hello = hello{d.number(), d.number(), d.number(), d.text(), d.text()}
	case kindEnvelope:
		f.envelope = group.Envelope{Group: uint32(d.atMost(1<<32 - 1)), Health: uint8(d.atMost(255)), Message: d.message()}
	case kindRequest:
		f.call, f.to, f.method, f.body = d.number(), d.number(), d.text(), d.bytes()
	default:
		f.call, f.body = d.number(), d.bytes()
	}
	return f
}

// message allocates a message together with the values that its fields point to.
func (d *decoder) message() group.Message {
	v := &struct {
		message pb.Message
		typ     pb.MessageType
		reject  bool
		numbers [7]uint64
	}{typ: pb.MessageType(d.atMost(uint64(pb.MsgForgetLeader))), reject: d.atMost(1) == 1}
	m := &v.message
	m.Type, m.Reject = &v.typ, &v.reject
	for i, field := range [...]**uint64{&m.To, &m.From, &m.Term, &m.LogTerm, &m.Index, &m.Commit, &m.RejectHint} {
		v.numbers[i] = d.number()
		*field = &v.numbers[i]
	}
	m.Context = d.bytes()
	if snapshot := d.bytes(); snapshot != nil && d.err == nil {
		m.Snapshot = new(pb.Snapshot)
		if err := proto.Unmarshal(snapshot, m.Snapshot); err != nil {
			d.err = fmt.Errorf("%w: snapshot: %w", errMalformed, err)
		}
	}
	for n := d.atMost(maxEntries); n > 0 && d.err == nil; n-- {
		m.Entries = append(m.Entries, d.entry())
	}
	return m
}

func (d *decoder) entry() *pb.Entry {
	v := &struct {
		entry       pb.Entry
		typ         pb.EntryType
		term, index uint64
	}{typ: pb.EntryType(d.atMost(uint64(pb.EntryConfChangeV2))), term: d.number(), index: d.number()}
	e := &v.entry
	e.Type, e.Term, e.Index, e.Data = &v.typ, &v.term, &v.index, d.bytes()
	return e
}
