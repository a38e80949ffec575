package state

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"shoal/streams/api"
)

// Each line of a script is a step, " => " and its outcome. A step is a message (see parsePub), several joined by
// " & " as an atomic batch, "copy SEQ PREV MESSAGE" from an origin, "wait DURATION", or "get SEQ".
var scripts = []struct{ name, config, steps string }{
	{"expectations", `"name":"S","duplicate_window":2000000000`, `
		a|Msg-Id: x|Expected-Last-Sequence: 0|Expected-Stream: S => 1
		a|Msg-Id: x => 1 duplicate
		a|Msg-Id: x|Expected-Last-Sequence: 0 => 10071
		a|Expected-Stream: T => 10060
		a|Expected-Last-Msg-Id: y => 10070
		b|Expected-Last-Msg-Id: x|Expected-Last-Subject-Sequence: 0 => 2
		a|Expected-Last-Subject-Sequence: x => 10071
		a|Expected-Last-Subject-Sequence-Subject: * => 10193
		a|Expected-Last-Subject-Sequence: 2|Expected-Last-Subject-Sequence-Subject: * => 3
		wait 2s => [1 2 3]
		a|Msg-Id: x|Trace-Dest: t => 4
		get 4 => a |Msg-Id: x|Trace-Dest: trace disabled`},
	{"disabled", `"max_msg_size":60`, `
		a|Rollup: sub => 10111
		a|TTL: 1 => 10166
		a|TTL: 0 => 10165
		a|Incr: 1 => 10168
		a|Schedule: @daily => 10188
		a|Stream-Source: T 1 => 10227
		a & a => 10174
		a ` + strings.Repeat("x", 61) + ` => 10054`},
	{"full bucket", `"discard":"new","max_bytes":70,"max_msgs_per_subject":1`, `
		a 1234 => 1
		b 1234 => 2
		c => 10077
		b 123 => 3
		b 12345 => 10077
		wait 0 => [1 3]`},
	{"full subject", `"discard":"new","max_msgs":2,"max_msgs_per_subject":1,"discard_new_per_subject":true`, `
		a => 1
		a => 10077
		b => 2
		c => 10077`},
	{"markers", `"max_age":5000000000,"subject_delete_marker_ttl":2000000000,"allow_msg_ttl":true,"allow_rollup_hdrs":true`, `
		a => 1
		b|TTL: 1 => 2
		c|TTL: never => 3
		get 2 => b |TTL: 2
		wait 2s => [1 3 4]
		wait 3s => [3 5]
		get 5 => a |Marker-Reason: MaxAge|TTL: 2s|Rollup: sub
		wait 2s => [3]`},
	{"counters", `"allow_msg_counter":true,"allow_atomic":true`, `
		a|Incr: +99999999999999999999 => 1 99999999999999999999
		a|Incr: 2 & a|Incr: -100000000000000000000 => 3 1
		a => 10169
		a x|Incr: 1 => 10170
		a|Incr: 1|Rollup: sub => 10171
		copy 0 0 a {"val":"5"}|Incr: 1|Stream-Source: T 9 > > t => 4 6
		a|Incr: 1 => 5 7
		copy 0 1 a {"val":"8"}|Incr: 1|Stream-Source: T 12 > > t => 6 10`},
	{"atomic", `"allow_atomic":true,"allow_rollup_hdrs":true,"discard":"new","max_msgs":3`, `
		a & b|Expected-Last-Sequence: 1 => 10164
		a & a|Expected-Last-Subject-Sequence: 0 => 10164
		a|Msg-Id: x & b|Msg-Id: x => 10201
		a & b|Expected-Last-Msg-Id: x => 10177
		a & a|Rollup: sub => 10111
		a & b & c & d => 10077
		a|Expected-Last-Sequence: 0 & b|Expected-Last-Subject-Sequence: 0 => 2`},
	{"copies", `"discard":"new","max_msgs":2`, `
		copy 5 0 a|Expected-Stream: T|Rollup: all|TTL: 1 => 5
		copy 7 2 a => 10063
		copy 5 1 a => 5 duplicate
		copy 9 2 a => 9
		copy 10 3 a => 10077
		copy 11 4 a => 10063
		wait 2s => [5 9]`},
	{"schedules", `"subjects":["*"],"allow_msg_schedules":true,"allow_rollup_hdrs":true,"allow_msg_ttl":true`, `
		a|Schedule: * * * * *|Schedule-Target: t => 10189
		a|Schedule: , * * * * *|Schedule-Target: t => 10189
		a|Schedule: TZ=UTC|Schedule-Target: t => 10189
		a|Schedule: @daily|Schedule-Target: a => 10190
		a|Schedule: @daily|Schedule-Target: t|Schedule-Time-Zone: Nowhere => 10223
		a|Schedule: @daily|Schedule-Target: t|Schedule-Source: t => 10203
		a hi|Schedule: @at 2020-01-01T00:00:00Z|Schedule-Target: t|Schedule-TTL: 1m|Msg-Id: 1|X: y => 1
		wait 0 => [2]
		get 2 => t hi|X: y|Scheduler: a|Schedule-Next: purge|TTL: 1m
		b|Schedule: @every 5s|Schedule-Target: u|Schedule-Source: t => 3
		wait 5s => [2 3 4]
		get 4 => u hi|X: y|Scheduler: b|Schedule-Next: 2023-11-14T22:13:30Z
		c|Scheduler: t|Schedule-Next: purge => 10212
		c|Scheduler: b|Schedule-Next: purge => 5
		wait 1m => [4 5]`},
}

// recordOf returns the record for a step that publishes.
func recordOf(step string) []byte {
	var seq, prev uint64
	if n, _ := fmt.Sscanf(step, "copy %d %d", &seq, &prev); n == 2 {
		p := parsePub(strings.SplitN(step, " ", 4)[3])
		p.Copy, p.Seq, p.Origin, p.OriginPrev, p.OriginSeq = true, seq, "o", prev, prev+1
		return AppendPublish(nil, 1, p, 0)
	}
	var pubs []Pub
	for text := range strings.SplitSeq(step, " & ") {
		pubs = append(pubs, *parsePub(text))
	}
	if len(pubs) > 1 {
		return AppendAtomic(nil, 1, pubs, make([]int64, len(pubs)))
	}
	return AppendPublish(nil, 1, &pubs[0], FirstDue(pubs[0].Header, epoch))
}

func (r *rig) run(step string) string {
	var seq uint64
	if n, _ := fmt.Sscanf(step, "get %d", &seq); n == 1 {
		m := r.stream().content(seq)
		return m.Subject + " " + string(m.Payload) + strings.NewReplacer("NATS/1.0", "", "\r\nNats-", "|", "\r\n", "").Replace(string(m.Header))
	}
	if text, ok := strings.CutPrefix(step, "wait "); ok {
		d, _ := time.ParseDuration(text)
		r.apply(d, AppendNothing(nil))
		for _, f := range r.DueSchedules(r.now, 10) {
			r.apply(0, AppendFire(AppendFire(nil, f), f)) // the repetition must have no effect
		}
		var seqs []uint64
		for _, m := range r.read(nil, 0) {
			seqs = append(seqs, m.Seq)
		}
		return fmt.Sprint(seqs)
	}
	switch result := r.apply(0, recordOf(step)); {
	case result.Err != nil:
		return fmt.Sprint(int(result.Err.Code))
	case result.Duplicate:
		return fmt.Sprint(result.Seq, " duplicate")
	default:
		return strings.TrimSpace(fmt.Sprint(result.Seq, " ", result.Value))
	}
}

func TestScripts(t *testing.T) {
	for _, script := range scripts {
		for _, restart := range []bool{false, true} {
			r := newRig(t)
			r.apply(0, AppendCreate(nil, "A", []byte("{"+script.config+"}"), 0))
			for line := range strings.Lines(script.steps[1:]) {
				step, want, _ := strings.Cut(strings.TrimSpace(line), " => ")
				if got := r.run(step); got != want {
					t.Errorf("%s (restarts: %v): %s: got %q, want %q", script.name, restart, step, got, want)
				}
				if restart {
					r.restart()
				}
			}
		}
	}
}

type nopWaker struct{}

func (nopWaker) Wake() {}

func TestCursorWakes(t *testing.T) {
	r := newRig(t)
	r.apply(0, AppendCreate(nil, "A", toJSON(api.StreamConfig{}), 0))
	c, _ := r.stream().NewCursor(CursorOptions{Filters: []string{"a"}, Waker: nopWaker{}})
	expect := func(record []byte, wakes int, lost bool) {
		t.Helper()
		r.apply(0, record)
		equal(t, len(r.output.Woken), wakes)
		equal(t, c.Lost(), lost)
	}
	expect(recordOf("b"), 0, false)
	expect(recordOf("a"), 1, false)
	expect(recordOf("a"), 0, false)
	check(t, c.Read(new(Batch), 0, 0))
	expect(recordOf("a"), 1, false)
	c.Watch(3)
	expect(AppendDeleteMsg(nil, 1, 2, false), 0, false)
	expect(AppendDeleteMsg(nil, 1, 3, false), 1, true)
	c.Watch(0)
	expect(AppendDelete(nil, 1), 1, false)
}
