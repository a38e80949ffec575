package msgtrace

import "testing"

func TestHasParent(t *testing.T) {
	for block, want := range map[string]bool{
		"NATS/1.0\r\ntraceparent: x\r\n\r\n":                 true,
		"NATS/1.0\r\nA: b\r\nTRACEparent:x\r\n\r\n":          true,
		"NATS/1.0\r\nA: traceparent:\r\ntraceparent\r\n\r\n": false,
		"": false,
	} {
		if got := hasParent([]byte(block)); got != want {
			t.Errorf("%q: %v", block, got)
		}
	}
}
