package jetstream

import (
	"reflect"
	"testing"
)

func FuzzEnvelope(f *testing.F) {
	f.Add((&envelope{"N", "A", "S", []message{{kind: kindRead, subject: []byte("s"), reply: []byte("r"), payload: []byte("hb"), headerLen: 1}}}).encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		e, err := decodeEnvelope(b)
		if err != nil {
			return
		}
		for _, m := range e.messages {
			new(account).newRequest(m.op())
		}
		if again, err := decodeEnvelope(e.encode()); err != nil || !reflect.DeepEqual(again, e) {
			t.Errorf("got %v, %v, want %v", again, err, e)
		}
	})
}
