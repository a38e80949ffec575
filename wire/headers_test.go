package wire

import (
	"fmt"
	"maps"
	"testing"
)

func TestSetHeader(t *testing.T) {
	for _, tt := range []struct{ block, want string }{
		{"", "NATS/1.0\r\nA: b\r\n\r\n"},
		{"NATS/1.0\r\n\r\n", "NATS/1.0\r\nA: b\r\n\r\n"},
		{"NATS/1.0 503\r\nX: y\r\n\r\n", "NATS/1.0 503\r\nX: y\r\nA: b\r\n\r\n"},
		{"NATS/1.0\r\nA: 1\r\nX: y\r\na: 2\r\n\r\n", "NATS/1.0\r\nX: y\r\nA: b\r\n\r\n"},
	} {
		op := Op{Verb: Pub, Payload: []byte(tt.block + "hi")}
		if tt.block != "" {
			op.Verb, op.HeaderLen = RHMsg, len(tt.block)
		}
		op.SetHeader("A", "b")
		if string(op.Payload) != tt.want+"hi" || op.HeaderLen != len(tt.want) || string(op.HeaderText) != fmt.Sprint(len(tt.want)) ||
			string(op.SizeText) != fmt.Sprint(len(tt.want)+2) || !op.HasHeaders() {
			t.Errorf("%q becomes %+v, want %q", tt.block, op, tt.want)
		}
	}
}

func TestParseHeaders(t *testing.T) {
	for _, tt := range []struct {
		block string
		want  map[string][]string
	}{
		{"NATS/1.0\r\nA: 1\r\na:2 \r\nA:\t3:4\r\nEmpty: \r\n: x\r\nnothing\r\n\r\n", map[string][]string{"A": {"1", "3:4"}, "a": {"2"}}},
		{"NATS/1.0 503\r\nA: 1\r\n\r\n", nil},
		{"A: 1\r\n\r\n", nil},
		{"", nil},
	} {
		got := ParseHeaders([]byte(tt.block))
		if !maps.EqualFunc(got, tt.want, func(a, b []string) bool { return fmt.Sprint(a) == fmt.Sprint(b) }) {
			t.Errorf("%q has %v, want %v", tt.block, got, tt.want)
		}
	}
}
