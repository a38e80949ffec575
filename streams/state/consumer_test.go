package state

import (
	"runtime"
	"strconv"
	"testing"

	"shoal/streams/api"
)

func TestRetention(t *testing.T) {
	put := func(config string) []byte { return AppendPutConsumer(nil, 1, "c", []byte(config), 0, Position{}) }
	progress := func(p Progress) []byte { return AppendProgress(nil, 1, "c", &p) }
	sent := progress(Progress{Delivered: SeqPair{2, 2}, Sent: []Pending{{Seq: 1}, {Seq: 2}}})
	passed, skipped := progress(Progress{Delivered: SeqPair{2, 2}}), progress(Progress{Reset: true, Delivered: SeqPair{0, 3}})
	const limits, interest, queue = api.RetentionLimits, api.RetentionInterest, api.RetentionWorkQueue
	for _, c := range []struct {
		name      string
		retention api.Retention
		records   [][]byte
		want      string
	}{
		{"narrower filter", interest, [][]byte{put(`{"filter_subject":"a"}`)}, "[1 3]"},
		{"reset back", interest, [][]byte{sent, progress(Progress{Reset: true})}, "[1 2 3 4]"},
		{"reset forward", interest, [][]byte{sent, skipped}, "[4]"},
		{"redelivery", interest, [][]byte{sent, sent, progress(Progress{Acked: []uint64{2}})}, "[1 3 4]"},
		{"change to interest", limits, [][]byte{passed, AppendUpdate(nil, 1, []byte(`{"retention":"interest"}`))}, "[3 4]"},
		{"change to limits", interest, [][]byte{AppendUpdate(nil, 1, []byte(`{}`)), passed}, "[1 2 3 4]"},
		{"queue keeps skipped messages", queue, [][]byte{passed, skipped}, "[1 2 3 4]"},
		{"queue without acknowledgements", queue, [][]byte{put(`{}`), passed}, "[3 4]"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(t)
			r.apply(0, AppendCreate(nil, "A", toJSON(api.StreamConfig{Retention: c.retention, AllowAtomic: true}), 0))
			r.apply(0, put(`{"ack_policy":"explicit"}`))
			r.run("a & b & a & b")
			for _, record := range c.records {
				equal(t, r.apply(0, record).Err, nil)
			}
			equal(t, r.run("wait 0"), c.want)
		})
	}
}

func TestProtectedStreamsKeepMessages(t *testing.T) {
	r := newRig(t)
	r.apply(0, AppendCreate(nil, "A", []byte(`{"deny_delete":true,"deny_purge":true,"allow_msg_ttl":true}`), 0))
	r.run("a|TTL: 1")
	purge, deleteMsg := AppendPurge(nil, 1, "", 0, 0), AppendDeleteMsg(nil, 1, 1, false)
	equal(t, r.apply(0, purge).Err.Code, api.CodePurgeFailed)
	equal(t, r.apply(0, deleteMsg).Err.Code, api.CodeMsgDeleteFailed)
	r.apply(0, AppendUpdate(nil, 1, []byte(`{"sealed":true}`)))
	for _, record := range [][]byte{purge, deleteMsg, recordOf("a")} {
		equal(t, r.apply(0, record).Err.Code, api.CodeStreamSealed)
	}
	equal(t, r.run("wait 1h"), "[1]")
}

// A replica keeps the JSON of a consumer's configuration, but not the parsed form.
func TestConsumerMemory(t *testing.T) {
	const count = 2000
	heap := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	r := newRig(t)
	r.apply(0, AppendCreate(nil, "A", []byte("{}"), 0))
	before := heap()
	for i := range count {
		config := api.ConsumerConfig{Name: strconv.Itoa(i), Direct: i == 0}
		config.SetRequiredLevel()
		r.apply(0, AppendPutConsumer(nil, 1, config.Name, toJSON(config), 0, Position{}))
	}
	if each := (heap() - before) / count; each > 600 {
		t.Errorf("a consumer takes %d bytes", each)
	}
	equal(t, r.stream().ConsumerCount(), count-1)
	parse := r.stream().CopyConsumers()
	r.apply(0, AppendDeleteConsumer(nil, 1, "1"))
	equal(t, parse()[1].Config.Name, "1")
}
