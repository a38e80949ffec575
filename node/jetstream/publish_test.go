package jetstream_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"shoal/node"
)

func TestPublish(t *testing.T) {
	c := startServer(t).connect("")
	c.create("S", `,"allow_atomic":true,"max_msg_size":100`)
	for range 1000 {
		c.send("S.a", "r.1", "")
	}
	for i := range 1000 {
		c.want(fmt.Sprintf(`{"stream":"S","seq":%d}`, i+1))
	}
	c.ask("S.a", strings.Repeat("x", 101), `{"error":…10054…"stream":"S","seq":0}`)
	c.send("S.a", "r.1", "", "Nats-Msg-Id: 1")
	c.send("S.a", "r.1", "", "Nats-Msg-Id: 1")
	c.want(`"seq":1001}`, `"seq":1001,"duplicate": true}`)
	c.send("S.a", "r.1", "", `Nats-Batch-Id: a"b`, "Nats-Batch-Sequence: 1")
	c.send("S.a", "r.1", "", `Nats-Batch-Id: a"b`, "Nats-Batch-Sequence: 2", "Nats-Batch-Commit: 1")
	c.want("", `"seq":1003,"batch":"a\"b","count":2}`)

	c.create("C", `,"allow_msg_counter":true`)
	c.send("C.a", "r.1", "", "Nats-Incr: +7")
	c.want(`"val":"7"`)

	c.create("N", `,"no_ack":true`)
	c.ask("N.a", "")
	c.call("STREAM.INFO.N", "", `"messages":1`)
}

func TestRepublish(t *testing.T) {
	c := startServer(t).connect("")
	c.create("S", `,"subject_transform":{"src":"S.>","dest":"t.>"},"republish":{"src":"t.a","dest":"r.a"}`)
	c.ask("S.a", "hi", "Last-Sequence=0 Nats-Sequence=1 Nats-Stream=S Nats-Subject=t.a…hi", `"seq":1`)
	c.ask("S.b", "hi", `"seq":2`)
	c.call("STREAM.UPDATE.S", `{"name":"S","subjects":["t.*"],"republish":{"dest":"r.>","headers_only":true}}`, "config")
	c.ask("t.a", "hi", "Last-Sequence=1 Nats-Msg-Size=2", `"seq":3`)
	c.call("STREAM.UPDATE.S", `{"name":"S","subjects":["t.a"],"republish":{"src":"t.*","dest":"t.$1"}}`, "config")
	c.ask("t.a", "a cycle", `"seq":4`)
	c.ask("t.a", "a cycle", `"seq":5`)
}

func TestFastBatch(t *testing.T) {
	c := startServer(t, func(o *node.Options) { o.JetStream.Limits.MaxBatchesPerStream = 1 }).connect("")
	c.create("S", `,"allow_batched":true,"max_msg_size":1`)
	for _, tt := range [][]string{
		{"a.2.ok.1.0", "", `{"type":"ack","seq":0,"msgs":2}`},
		{"b.2.ok.1.0", "", "10211"},
		{"a.2.ok.2.1", "", `"ack","seq":2`},
		{"a.2.ok.3.1", "too long", `{"type":"err","seq":3…10054`},
		{"a.2.ok.3.4", "", `"ack","seq":2`},
		{"a.2.ok.6.1", "", `{"type":"gap","last_seq":4,"seq":6}`, `"ack","seq":6`},
		{"a.2.ok.7.3", "", `{"stream":"S","seq":3,"batch":"a","count":6}`},
		{"a.2.ok.8.1", "", "10208"},
		{"b.2.fail.1.0", "", `"ack"`},
		{"b.2.fail.3.1", "", `"gap"`, `"seq":4,"batch":"b","count":1`},
		{"b.2.fail.1.2", "", `"seq":5,"batch":"b","count":1`},
		{"b.2.fail.1.0", "too long", `"ack"`, `{"error"…10054`},
		{"b.2.ok.2.0", "", "10206"},
		{"b", "", "10206"},
	} {
		c.send("S.a", "r."+tt[0]+".$FI", tt[1])
		c.want(tt[2:]...)
	}
}

func TestFastBatchStoresNothingAfterFailure(t *testing.T) {
	s := startServer(t)
	c := s.connect("")
	c.create("S", `,"allow_batched":true,"max_msg_size":1`)
	resume := s.disk.Hang()
	c.send("S.a", "r.a.9.fail.1.0.$FI", "")
	c.send("S.a", "r.a.9.fail.2.1.$FI", "too long")
	c.send("S.a", "r.a.9.fail.3.1.$FI", "")
	err := c.Flush()
	resume()
	check(t, err)
	c.ask("S.a", "", `"ack"`, `"err","seq":2`, `"count":1`, `"seq":2}`)
}

func TestFastBatchTimeout(t *testing.T) {
	c := startServer(t, func(o *node.Options) { o.JetStream.Limits.BatchTimeout = time.Millisecond }).connect("")
	c.create("S", `,"allow_batched":true`)
	c.listen("$JS.EVENT.ADVISORY.STREAM.BATCH_ABANDONED.S")
	c.send("S.a", "none.a.9.ok.1.0.$FI", "")
	c.want(`"batch":"a","reason":"timeout"`)
	c.send("S.a", "r.a.9.ok.2.1.$FI", "")
	c.want("10208")
}
