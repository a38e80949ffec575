package state

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"shoal/streams/api"
)

func TestLargeFiringsAreSpreadOverEntries(t *testing.T) {
	const size, extra = 1 << 20, 3
	r := newRig(t)
	r.apply(0, AppendCreate(nil, "A", []byte(`{"subjects":["*"],"allow_msg_schedules":true,"allow_rollup_hdrs":true}`), 0))
	r.apply(0, AppendPublish(nil, 1, &Pub{Subject: []byte("large"), Payload: make([]byte, size)}, 0))
	for i := range maxGenerated/size + extra {
		r.apply(0, AppendPublish(nil, 1, parsePub(fmt.Sprint(i, "|Schedule: @at x|Schedule-Source: large|Schedule-Target: out")), 1))
	}
	for _, left := range []int{extra, 0} {
		var records []byte
		for _, f := range r.DueSchedules(r.now, 100) {
			records = AppendFire(records, f)
		}
		r.apply(0, records)
		equal(t, len(r.DueSchedules(r.now, 100)), left)
	}
	equal(t, r.stream().Subjects("out")["out"], maxGenerated/size+extra)
}

func TestSmallRecordsHaveBoundedResults(t *testing.T) {
	r, long := newRig(t), strings.Repeat("9", 60_000)
	publish := func(stream uint64, n int, text string) *api.Error {
		return r.apply(0, bytes.Repeat(AppendPublish(nil, stream, parsePub(text), 0), n)).Err
	}
	r.apply(0, AppendCreate(nil, "A", []byte(`{"allow_msg_counter":true}`), 0))
	equal(t, publish(1, 1, "a|Incr: "+long).Code, api.CodeCounterInvalid)
	equal(t, publish(1, 2, "a|Incr: "+long[:maxCounterDigits]).Code, api.CodeCounterBroken)
	equal(t, publish(1, 1, "a|Incr: -1|Counter-Sources: "+long), nil)
	equal(t, publish(1, 300, "a|Incr: -1").Code, api.CodeTooManyRequests)
	equal(t, publish(1, 1, "a|Incr: -1"), nil)

	r.apply(0, AppendCreate(nil, "A", []byte(`{}`), 0))
	equal(t, publish(2, 1, "a|Msg-Id: "+long), nil)
	equal(t, len(publish(2, 1, "a|Expected-Last-Msg-Id: x").Description) < 1000, true)
}
