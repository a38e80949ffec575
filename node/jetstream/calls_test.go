package jetstream_test

import (
	"fmt"
	"strings"
	"testing"

	"shoal/streams/api"
	"shoal/wire/wiretest"
)

func TestStreamCalls(t *testing.T) {
	c := startServer(t).connect("")
	c.call("STREAM.NAMES", "", `{"type":"io.nats.jetstream.api.v1.stream_names_response","total":0,"offset":0,"limit":1024,"streams":null}`)
	c.create("S", "")
	c.create("S", "")
	for _, subject := range []string{"S.a", "S.b", "S.c", "S.a"} {
		c.send(subject, "", "x") // the next request must see it without an acknowledgement
	}
	for _, tt := range [][3]string{
		{"STREAM.INFO.S", "ignored", `"_nats.level":"5"…"messages":4…"leader"`},
		{"STREAM.CREATE.T", "", "10056"},
		{"STREAM.CREATE.T", `{"x":1}`, "10025…unknown field"},
		{"STREAM.CREATE.S", `{"name":"S"}`, "10058"},
		{"STREAM.CREATE.T", `{"name":"T","subjects":["S.a"]}`, "10065"},
		{"STREAM.CREATE.T", `{"name":"T","sealed":true}`, "10052"},
		{"STREAM.UPDATE.T", `{"name":"T"}`, "10059"},
		{"STREAM.UPDATE.S", `{"name":"S","storage":"memory"}`, "10052"},
		{"STREAM.INFO.T", "", `10059…"total":0,"offset":0,"limit":0}`},
		{"STREAM.NAMES", `{"subject":"*.a"}`, `["S"]`},
		{"STREAM.NAMES", `{"subject":"a"}`, "null"},
		{"STREAM.LIST", "", `"streams":[{"config":{"name":"S"`},
		{"STREAM.LIST", `{"offset":5}`, `"total":1,"offset":1,"limit":256,"streams":[]`},
		{"STREAM.MSG.GET.S", `{"last_by_subj":"S.a"}`, `"message":{"subject":"S.a","seq":4,"data":"eA=="`},
		{"STREAM.MSG.GET.S", `{"seq":1,"last_by_subj":"S.a"}`, "10003"},
		{"STREAM.MSG.DELETE.S", "{}", "10003"},
		{"STREAM.MSG.DELETE.S", `{"seq":2}`, `"success":true`},
		{"STREAM.MSG.GET.S", `{"seq":2}`, "10037"},
		{"STREAM.INFO.S", `{"deleted_details":true,"subjects_filter":">","offset":1}`, `"total":2…"subjects":{"S.c":1}…"deleted":[2]`},
		{"STREAM.PURGE.S", `{"seq":1,"keep":1}`, "10003"},
		{"STREAM.PURGE.S", `{"filter":"S.a"}`, `"success":true,"purged":2`},
		{"STREAM.LEADER.STEPDOWN.S", "", "10010"},
		{"STREAM.INFO.S.x", "", "10003…unknown API subject"},
		{"INFOS", "", "10003…unknown API subject"},
		{"INFO", "", `"storage":34…"streams":1`},
		{"STREAM.DELETE.S", "x", "10038"},
		{"STREAM.UPDATE.S", `{"name":"S","subjects":["S.a"]}`, `"subjects":["S.a"]`},
	} {
		c.call(tt[0], tt[1], tt[2])
	}
	c.send("$JS.API.STREAM.DELETE.S", "r.1", "x", "Nats-Required-Api-Level: 6")
	c.want("10185")
	c.ask("S.a", "", `{"stream":"S","seq":5}`)
	c.ask("S.b", "", "Status=503")
	c.listen("$JS.EVENT.>")
	c.call("STREAM.DELETE.S", "", `stream_action…"action":"delete"`, "api_audit…STREAM.DELETE.S", `"success":true`)
	c.ask("S.a", "", "Status=503")
}

func TestDirectGet(t *testing.T) {
	c := startServer(t).connect("")
	c.create("S", `,"allow_direct":true`)
	c.create("T", "")
	for i, subject := range []string{"S.a", "S.b", "S.a"} {
		c.send(subject, "", fmt.Sprint("m", i+1), "A: b", "Nats-Stream: forged")
	}
	for _, tt := range [][]string{
		{"S.S.a", "", "A=b Nats-Sequence=3 Nats-Stream=S Nats-Subject=S.a Nats-Time-Stamp=…m3"},
		{"S.S.a", `{"seq":2}`, "Bad Request"},
		{"S.S.a", `{"multi_last":[">"]}`, "Bad Request"},
		{"S", "", "Empty Request"},
		{"S", "x", "Malformed Request"},
		{"S", `{"seq":4}`, "Status=404"},
		{"S", `{"seq":2,"next_by_subj":"S.a"}`, "m3"},
		{"S", `{"start_time":"2001-01-01T00:00:00Z"}`, "m1"},
		{"S", `{"seq":1,"batch":2}`, "Last-Sequence=0…Pending=2…m1", "Last-Sequence=1…Pending=1…m2", "EOB…Last-Sequence=2…Pending=1"},
		{"S", `{"seq":1,"batch":9,"max_bytes":1}`, "m1", "EOB"},
		{"S", `{"multi_last":[">"]}`, "m2", "m3", "EOB…UpTo-Sequence=3"},
		{"S", `{"multi_last":["S.a"],"up_to_seq":2}`, "m1", "EOB…UpTo-Sequence=2"},
		{"S", `{"multi_last":["x"]}`, "No Results"},
		{"T", `{"seq":1}`, "Status=503"},
	} {
		c.call("DIRECT.GET."+tt[0], tt[1], tt[2:]...)
	}
}

// FuzzRequest checks that each request gets a response.
func FuzzRequest(f *testing.F) {
	names := strings.Fields(`INFO STREAM.NAMES STREAM.LIST STREAM.INFO.S STREAM.PURGE.S STREAM.MSG.GET.S STREAM.MSG.DELETE.S
		DIRECT.GET.S DIRECT.GET.S.S.a STREAM.CREATE.T STREAM.UPDATE.T STREAM.DELETE.T`)
	for i := range names {
		for _, body := range []string{
			"", `{"seq":1}`, `{"offset":-1,"subject":"*"}`, `{"subjects_filter":">","deleted_details":true}`, `{"filter":"S.*","keep":1}`,
			`{"next_by_subj":"a..","batch":2,"start_time":"9999-01-01T00:00:00Z"}`, `{"multi_last":["",">"],"up_to_seq":1}`,
			`{"name":"T","storage":"memory","first_seq":18446744073709551615}`,
		} {
			f.Add(uint8(i), body, "id.2.ok.1.0")
		}
	}
	c := startServer(f).connect("")
	c.create("S", `,"storage":"memory","max_msgs":9,"allow_direct":true,"allow_batched":true`)
	f.Fuzz(func(t *testing.T, i uint8, body, fast string) {
		if len(body) > 4096 || len(fast) > 256 || !api.IsLiteral(fast) {
			return
		}
		check(t, c.PublishRequest("S.b", "none."+fast+".$FI", nil))
		check(t, c.Publish("S.a", nil))
		_, err := c.Request("$JS.API."+names[int(i)%len(names)], []byte(body), wiretest.Timeout)
		check(t, err)
	})
}

func TestBucketWriteIsNotACall(t *testing.T) {
	c := startServer(t).connect("")
	c.call("$KV.bucket.key", "value")
	c.call("INFO", "", "account_info_response")
}

func TestLowerLimitsWithDiscardNew(t *testing.T) {
	for _, limit := range []string{`"max_msgs":1`, `"max_bytes":40`} {
		c := startServer(t).connect("")
		c.create("S", "")
		c.ask("S.a", "", `"seq":1`)
		c.ask("S.b", "", `"seq":2`)
		c.call("STREAM.UPDATE.S", `{"name":"S","subjects":["S.>"],"discard":"new","max_msgs_per_subject":1,`+limit+`}`, `"messages":2`)
		c.ask("S.c", "", "10077")
		c.ask("S.b", "", `"seq":3`)
		c.call("STREAM.INFO.S", "", `"messages":2…"cluster":{"leader"`)
	}
}
