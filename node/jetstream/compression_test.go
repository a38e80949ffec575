package jetstream_test

import (
	"strings"
	"testing"
)

func TestCompressionWarnsOncePerStream(t *testing.T) {
	s := startServer(t)
	c := s.connect("")
	want := func(n int) {
		t.Helper()
		if got := strings.Count(s.log.String(), "stores it uncompressed"); got != n {
			t.Fatalf("got %d warnings, want %d", got, n)
		}
	}
	c.create("S", `,"compression":"s2"`)
	c.create("T", "")
	c.call("STREAM.UPDATE.S", `{"name":"S","compression":"s2"}`, `"created"`)
	want(1)
	c.call("STREAM.UPDATE.T", `{"name":"T","compression":"s2"}`, `"created"`)
	want(2)
	s.rebootAfterPowerCut()
	want(4)
}
