package transport

import (
	"net"
	"slices"
	"strings"
	"testing"
)

// batchSink records batches and never processes them. It serves one goroutine.
type batchSink []string

func (s *batchSink) Take(b []byte) { *s = append(*s, string(b)) }
func (s *batchSink) Pending() int  { return len(strings.Join(*s, "")) }

func TestSinkTakesWholeBatches(t *testing.T) {
	var sink batchSink
	e := newEngine(t, Options{WideFanOut: 1})
	c := openOn(t, e, ToSink(&sink), Limits{})
	sendBatch(newSender(t, e, Limits{}), []*Conn{c}, "a", "b")
	c.SendLine([]byte("line"))
	c.Cut(&Ending{Reason: ReasonKicked})
	c.SendLine([]byte("late"))
	if msgs := c.State().OutMsgs; !slices.Equal(sink, batchSink{"ab", "line"}) || msgs != 2 {
		t.Errorf("the sink took %q, counted as %d messages", sink, msgs)
	}
}

func TestWriterMayBlock(t *testing.T) {
	r, w := net.Pipe()
	c := open(t, ToWriter(w))
	c.SendLine([]byte("a"))
	c.SendLine([]byte("b"))
	wantBytes(t, r, []byte("ab"))
}
