package jetstream_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"shoal/node"
	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/backup"
)

func TestRestoreRefusesUnsafeSubjects(t *testing.T) {
	c := startServer(t).connect("")
	for _, subject := range []string{"a 0\r\n\r\nRMSG OTHER forged", "a b", "a\tb", "a\nb", strings.Repeat("a", 1<<16)} {
		var archive bytes.Buffer
		w := backup.NewWriter(&archive)
		check(t, w.Write(backup.Entry{State: &api.StreamState{LastSeq: 1}}))
		check(t, w.Write(backup.Entry{Msg: streams.Msg{Subject: subject, Seq: 1, Time: 1}}))
		check(t, w.Close())
		c.ask(c.upload("S", `{"config":{"name":"S"}}`, archive.Bytes()), "", "10062…message 1")
	}
}

// An empty response, such as a status, is a valid request to delete a stream.
func TestResponsesAreNotRequests(t *testing.T) {
	s := startServer(t)
	c := s.connect("")
	c.create("S", `,"allow_direct":true`)
	c.send(c.upload("T", `{"config":{"name":"T"}}`, nil), "$JS.API.STREAM.DELETE.S", "x")
	s.waitForLog("addresses the API")
	c.listen("$JS.*.API.>")
	for _, reply := range []string{"$JS.API.STREAM.DELETE.S", "$JS.hub.API.STREAM.DELETE.S"} {
		c.send("$JS.API.DIRECT.GET.S.missing", reply, "")
		c.call("DIRECT.GET.S.missing", "", "404")
		c.call("STREAM.SNAPSHOT.S", `{"deliver_subject":"`+reply+`"}`, "10015")
		c.call("STREAM.INFO.S", "", `"created"`)
	}
}

func TestOversizedRequests(t *testing.T) {
	c := startServer(t).connect("")
	c.create("S", `,"allow_direct":true`)
	list := "[" + strings.Repeat(`"a.*",`, 10_000) + `"b"]`
	for _, tt := range []struct{ call, body, want string }{
		{"STREAM.CREATE.T", `{"name":"T","subjects":` + list + `}`, "too many subjects"},
		{"STREAM.CREATE.T", `{"name":"T","sources":[` + strings.Repeat("{},", 10_000) + `{}]}`, "too many sources"},
		{"STREAM.CREATE.T", `{"name":"T","subject_transform":{"src":"*","dest":"` + strings.Repeat("$1.", 65) + `a"}}`, "too long"},
		{"DIRECT.GET.S", `{"multi_last":` + list + `}`, "413"},
		{"CONSUMER.CREATE.S.c", `{"stream_name":"S","config":{"filter_subjects":` + list + `}}`, "too many filter"},
		{"CONSUMER.CREATE.S.c", `{"stream_name":"S","config":{"durable_name":"c"}}`, `"created"`},
		{"CONSUMER.MSG.NEXT.S.c", `{"group":"` + strings.Repeat("g", 5000) + `"}`, "too large"},
	} {
		c.call(tt.call, tt.body, tt.want)
	}
}

func TestRepublishCycleEnds(t *testing.T) {
	s := startServer(t)
	c := s.connect("")
	c.create("A", `,"republish":{"src":"A.>","dest":"B.>"}`)
	c.create("B", `,"republish":{"src":"B.>","dest":"A.>"}`)
	c.send("A.a", "", "x", "Shoal-Republish-Hops: -100")
	s.waitForLog("for a cycle")
	c.call("STREAM.INFO.A", "", `"messages":5,`)
	c.call("STREAM.INFO.B", "", `"messages":4,`)
}

func TestAccountsShareBatches(t *testing.T) {
	s := startServer(t, twoAccounts, func(o *node.Options) { o.JetStream.Limits.MaxBatches = 2 })
	for _, account := range []string{"A", "B"} {
		c := s.connect(account)
		c.create("S", `,"allow_atomic":true,"allow_batched":true`)
		batches := func(id, seq, wantAtomic, wantFast string) {
			t.Helper()
			headers, op := []string{"Nats-Batch-Id: " + id, "Nats-Batch-Sequence: " + seq}, "0"
			if seq == "2" {
				headers, op = append(headers, "Nats-Batch-Commit: 1"), "2"
			}
			c.send("S.a", "r.1", "", headers...)
			c.want(wantAtomic)
			c.send("S.a", "r."+id+".9.ok."+seq+"."+op+".$FI", "")
			c.want(wantFast)
		}
		batches("a", "1", "", `"ack"`)
		batches("b", "1", "10210", "10211")
		batches("a", "2", `"count":2`, `"count":2`)
		batches("b", "1", "", `"ack"`)
	}
}

func TestAccountsShareRestores(t *testing.T) {
	s := startServer(t, twoAccounts)
	a, b := s.connect("A"), s.connect("B")
	var buffer bytes.Buffer
	w := backup.NewWriter(&buffer)
	check(t, w.Write(backup.Entry{State: &api.StreamState{LastSeq: 1}}))
	check(t, w.Write(backup.Entry{Msg: streams.Msg{Subject: "a", Seq: 1, Time: 1, Payload: append(make([]byte, 1200<<10), randomText(500)...)}}))
	check(t, w.Close())
	archive := buffer.Bytes()
	upload := func(c *client, n, size int) string {
		return c.upload(fmt.Sprint(n), fmt.Sprintf(`{"config":{"name":"%d","storage":"memory"}}`, n), archive[:size])
	}
	holder, waiter := upload(a, 0, len(archive)-200), upload(a, 1, 1)
	a.ask(waiter, string(archive[1:])) // gets no response while the holder is within its large entry
	for n := 2; n < 32; n++ {
		upload(a, n, 1)
	}
	a.call("STREAM.RESTORE.S", `{"config":{"name":"S"}}`, "10167")
	b.ask(upload(b, 0, len(archive)), "", `"messages":1`)
	a.send(holder, "", "")
	a.want("")
	a.ask(waiter, "", `"messages":1`)
}

func TestDirectConsumersAreLimited(t *testing.T) {
	r := startServer(t).newReader(`,"max_consumers":1`, "")
	const direct = `{"stream_name":"S","config":{"name":"%d","direct":%t,"deliver_subject":"d","inactive_threshold":3600000000000}}`
	create := func(n int, isDirect bool, want ...string) {
		r.call(fmt.Sprint("CONSUMER.CREATE.S.", n), fmt.Sprintf(direct, n, isDirect), want...)
	}
	for n := range 1000 {
		create(n, true)
	}
	r.want(slices.Repeat([]string{`"created"`}, 1000)...)
	create(1000, true, "10026")
	create(0, false, "10012")
	r.configure("")
}

func TestWaitingRequestsAreLimited(t *testing.T) {
	r := startServer(t).newReader("", "")
	r.configure(`,"max_waiting":1000000`)
	reply := strings.Repeat("w", 4096-192)
	sub := r.subscribe(reply, "")
	for range 16 {
		for range 1024 {
			r.send("$JS.API.CONSUMER.MSG.NEXT.S.C", reply, "")
		}
		r.do("$JS.ACK.S.C.1.1.1.0.0", "+WPI") // waits for the consumer
	}
	r.pull("", "Exceeded MaxWaiting")
	check(t, sub.Unsubscribe())
	r.info()
	r.pull("")
	r.pull("")
	r.wantNothing()
}

func TestTimesThatJSONCannotEncode(t *testing.T) {
	r := startServer(t).newReader("", "")
	r.configure("")
	for _, at := range []string{`"9999-12-31T23:59:59-01:00"`, `"0000-01-01T00:00:00+01:00"`, `"2030-01-01T00:00:00+24:00"`} {
		r.call("CONSUMER.PAUSE.S.C", `{"pause_until":`+at+`}`, "10025")
		r.call("CONSUMER.CREATE.S.C", consumerBody(`,"pause_until":`+at), "10025")
		r.call("CONSUMER.CREATE.S.C", consumerBody(`,"deliver_policy":"by_start_time","opt_start_time":`+at), "10025")
		r.call("STREAM.CREATE.M", `{"name":"M","mirror":{"name":"S","opt_start_time":`+at+`}}`, "10025")
		r.call("STREAM.CREATE.M", `{"name":"M","sources":[{"name":"S","opt_start_time":`+at+`}]}`, "10025")
	}
	r.call("CONSUMER.PAUSE.S.C", `{"pause_until":"9999-12-31T23:59:59Z"}`, `"paused":true`)
	r.call("CONSUMER.LIST.S", "", `"paused":true`)
}
