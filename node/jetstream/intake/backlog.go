package intake

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"shoal/wire"
)

const (
	// FullSize is the size of the held messages at which [Intake.Hold] asks for their release.
	FullSize = 32 << 20
	// maxSize is the size at which further messages are dropped. The engine's queue would refuse them too.
	maxSize = 128 << 20
	// drainSize is how much a backlog shrinks before publishers get their turn again.
	drainSize = 256 << 10
)

// backlog is a queue of messages. Each is encoded as the size of its header, and then as the name of its listener,
// its subject, its reply subject and its payload, each after its size. Sizes are varints.
type backlog struct {
	data    []byte
	onFull  func() // may be nil
	dropped int
}

func appendField[T string | []byte](b []byte, field T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(field))), field...)
}

func (b *backlog) add(name string, op *wire.Op) {
	if len(b.data) >= maxSize {
		b.dropped++
		return
	}
	b.data = appendField(binary.AppendUvarint(b.data, uint64(op.HeaderLen)), name)
	b.data = appendField(appendField(appendField(b.data, op.Subject), op.Reply), op.Payload)
	if len(b.data) >= FullSize && b.onFull != nil {
		b.onFull()
		b.onFull = nil
	}
}

// next moves the first message to op. It reports false if the message is malformed.
func (b *backlog) next(op *wire.Op) (name []byte, ok bool) {
	ok = true
	size := func() int {
		n, width := binary.Uvarint(b.data)
		if width <= 0 || n > uint64(len(b.data)-width) {
			b.data, ok = nil, false
			return 0
		}
		b.data = b.data[width:]
		return int(n)
	}
	field := func() (f []byte) {
		n := size()
		f, b.data = b.data[:n:n], b.data[n:]
		return f
	}
	op.HeaderLen, name, op.Subject, op.Reply, op.Payload = size(), field(), field(), field(), field()
	return name, ok && op.HeaderLen <= len(op.Payload) && len(op.Subject) > 0
}

// drain empties a backlog and sets it to nil. It works in steps, because core messages wait for the lock too.
func (in *Intake) drain(from **backlog, deliver func(name []byte, op *wire.Op)) {
	op, dropped := new(wire.Op), 0
	for left := math.MaxInt; left > 0; {
		in.With(func() {
			b := cmp.Or(*from, new(backlog))
			for left = max(min(left, len(b.data))-drainSize, 0); len(b.data) > left; {
				name, _ := b.next(op) // Inherit has checked it
				deliver(name, op)
			}
			if in.flush(); left == 0 {
				*from, dropped = nil, b.dropped
			}
		})
	}
	if dropped > 0 {
		in.log.Warn("Messages were dropped because too many arrived while a stream paused; publishers should wait for acknowledgements", "dropped", dropped)
	}
}

// Hold keeps all further messages from the listeners, until Release. onFull may be nil, and must not block.
func (in *Intake) Hold(onFull func()) { in.With(func() { in.held = &backlog{onFull: onFull} }) }

// IsHolding reports whether a Release is still to come, or under way.
func (in *Intake) IsHolding() (is bool) {
	in.With(func() { is = in.held != nil })
	return is
}

// Held returns the messages that have arrived since Hold. The intake keeps them, and the caller must not modify them.
func (in *Intake) Held() (data []byte) {
	in.With(func() {
		if in.held != nil {
			data = slices.Clip(in.held.data)
		}
	})
	return data
}

// Inherit puts the result of another intake's Held before the messages that this one holds. It keeps data.
func (in *Intake) Inherit(data []byte) error {
	for b, op := (backlog{data: data}), new(wire.Op); len(b.data) > 0; {
		if _, ok := b.next(op); !ok {
			return errors.New("a held message is malformed")
		}
	}
	in.With(func() {
		in.held = cmp.Or(in.held, new(backlog))
		in.held.data = append(slices.Clip(data), in.held.data...)
	})
	return nil
}

// Release passes the held messages to their listeners, in order, and then all further ones.
func (in *Intake) Release() {
	in.drain(&in.held, func(name []byte, op *wire.Op) { in.byName[string(name)].take(op) })
}
