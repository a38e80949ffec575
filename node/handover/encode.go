package handover

import (
	"bytes"
	"encoding/binary"
	"math"
	"reflect"
	"slices"
	"strconv"
	"time"
)

// Marshal encodes v. A struct becomes a record of tag, length and value for each field that has a tag such as
// `state:"1"` and is not zero. Other fields do not travel.
//
// Values are booleans, numbers, strings, [time.Time], and arrays, slices, maps, pointers and structs of those.
// [Unmarshal] reports any other type.
func Marshal(v any) []byte { return layouts{}.appendValue(nil, reflect.ValueOf(v)) }

// layouts caches the tagged fields of struct types.
type layouts map[reflect.Type][]field

type field struct {
	tag   uint64
	index int
}

func (l layouts) of(t reflect.Type) []field {
	fields, ok := l[t]
	if !ok {
		for i := range t.NumField() {
			if tag, err := strconv.ParseUint(t.Field(i).Tag.Get("state"), 10, 32); err == nil {
				fields = append(fields, field{tag, i})
			}
		}
		l[t] = fields
	}
	return fields
}

func isBytes(v reflect.Value) bool {
	return v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8
}

func isTime(v reflect.Value) bool { return v.Type() == reflect.TypeFor[time.Time]() }

func (l layouts) appendValue(b []byte, v reflect.Value) []byte {
	switch kind := v.Kind(); {
	case v.CanInt():
		return binary.AppendVarint(b, v.Int())
	case v.CanUint():
		return binary.AppendUvarint(b, v.Uint())
	case v.CanFloat():
		return binary.AppendUvarint(b, math.Float64bits(v.Float()))
	case kind == reflect.Bool && v.Bool():
		return append(b, 1)
	case kind == reflect.Bool:
		return append(b, 0)
	case kind == reflect.String:
		return append(b, v.String()...)
	case isBytes(v):
		return append(b, v.Bytes()...)
	case kind == reflect.Pointer:
		return l.appendValue(b, v.Elem())
	case kind == reflect.Slice, kind == reflect.Array:
		for i := range v.Len() {
			b = l.appendSized(b, v.Index(i))
		}
	case kind == reflect.Map:
		var pairs [][]byte
		for key, value := range v.Seq2() {
			pairs = append(pairs, l.appendSized(l.appendSized(nil, key), value))
		}
		slices.SortFunc(pairs, bytes.Compare)
		return append(b, bytes.Join(pairs, nil)...)
	case kind == reflect.Struct && isTime(v):
		t, _ := reflect.TypeAssert[time.Time](v)
		return binary.AppendUvarint(binary.AppendVarint(b, t.Unix()), uint64(t.Nanosecond()))
	case kind == reflect.Struct:
		for _, f := range l.of(v.Type()) {
			if value := v.Field(f.index); !value.IsZero() {
				b = l.appendSized(binary.AppendUvarint(b, f.tag), value)
			}
		}
	}
	return b
}

// appendSized appends the length of v and then v. Most lengths take one byte, so the value is seldom moved.
func (l layouts) appendSized(b []byte, v reflect.Value) []byte {
	at := len(b)
	b = l.appendValue(append(b, 0), v)
	var length [binary.MaxVarintLen64]byte
	n := binary.PutUvarint(length[:], uint64(len(b)-at-1))
	b[at] = length[0]
	if n > 1 {
		b = slices.Insert(b, at+1, length[1:n]...)
	}
	return b
}
