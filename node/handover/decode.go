package handover

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"reflect"
	"time"
)

var (
	errTruncated = errors.New("the value is cut off")
	errNumber    = errors.New("the number is invalid or too large")
)

// Unmarshal decodes the result of [Marshal] into the zero value that v points to. It skips unknown tags, and leaves
// missing ones zero. It does not keep data.
func Unmarshal(data []byte, v any) error {
	if err := (layouts{}).decode(data, reflect.ValueOf(v).Elem()); err != nil {
		return fmt.Errorf("invalid state: %w", err)
	}
	return nil
}

func (l layouts) decode(b []byte, v reflect.Value) (err error) {
	switch kind := v.Kind(); {
	case v.CanInt(), v.CanUint(), v.CanFloat(), kind == reflect.Bool:
		return decodeNumber(b, v)
	case kind == reflect.String:
		v.SetString(string(b))
	case isBytes(v):
		v.SetBytes(bytes.Clone(b))
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return l.decode(b, v.Elem())
	case kind == reflect.Array:
		for i := 0; i < v.Len() && len(b) > 0 && err == nil; i++ {
			b, err = l.decodeSized(b, v.Index(i))
		}
	case kind == reflect.Slice:
		for i := v.Len(); len(b) > 0 && err == nil; i++ {
			v.Grow(1)
			v.SetLen(i + 1)
			b, err = l.decodeSized(b, v.Index(i))
		}
	case kind == reflect.Map:
		return l.decodeMap(b, v)
	case isTime(v):
		return decodeTime(b, v)
	case kind == reflect.Struct:
		return l.decodeStruct(b, v)
	default:
		return fmt.Errorf("the type %v cannot be handed over", v.Type())
	}
	return err
}

// decodeSized decodes a length and a value, and returns the bytes after them. The zero v skips the value.
func (l layouts) decodeSized(b []byte, v reflect.Value) (rest []byte, err error) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return nil, errTruncated
	}
	if b = b[n:]; v.IsValid() {
		err = l.decode(b[:size], v)
	}
	return b[size:], err
}

func decodeNumber(b []byte, v reflect.Value) error {
	unsigned, n := binary.Uvarint(b)
	switch signed, _ := binary.Varint(b); {
	case n <= 0 || n < len(b):
		return errNumber
	case v.CanInt() && !v.OverflowInt(signed):
		v.SetInt(signed)
	case v.CanUint() && !v.OverflowUint(unsigned):
		v.SetUint(unsigned)
	case v.CanFloat():
		v.SetFloat(math.Float64frombits(unsigned))
	case v.Kind() == reflect.Bool && unsigned <= 1:
		v.SetBool(unsigned == 1)
	default:
		return errNumber
	}
	return nil
}

func decodeTime(b []byte, v reflect.Value) error {
	seconds, n := binary.Varint(b)
	if n <= 0 {
		return errNumber
	}
	nanoseconds, m := binary.Uvarint(b[n:])
	if m <= 0 || nanoseconds >= uint64(time.Second) {
		return errNumber
	}
	if t := time.Unix(seconds, int64(nanoseconds)); !t.IsZero() {
		*v.Addr().Interface().(*time.Time) = t
	}
	return nil
}

func (l layouts) decodeMap(b []byte, v reflect.Value) (err error) {
	v.Set(reflect.MakeMap(v.Type()))
	for len(b) > 0 {
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		if b, err = l.decodeSized(b, key); err != nil {
			return err
		}
		if b, err = l.decodeSized(b, value); err != nil {
			return err
		}
		v.SetMapIndex(key, value)
	}
	return nil
}

func (l layouts) decodeStruct(b []byte, v reflect.Value) (err error) {
	fields := l.of(v.Type())
	if len(fields) == 0 && v.NumField() > 0 {
		return fmt.Errorf("the type %v has no tags", v.Type())
	}
	for len(b) > 0 {
		tag, n := binary.Uvarint(b)
		if n <= 0 {
			return errTruncated
		}
		var value reflect.Value
		for _, f := range fields {
			if f.tag == tag {
				value = v.Field(f.index)
				break
			}
		}
		if b, err = l.decodeSized(b[n:], value); err != nil {
			return fmt.Errorf("tag %d of %v: %w", tag, v.Type(), err)
		}
	}
	return nil
}
