package jetstream_test

import (
	"bytes"
	"strings"
	"testing"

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
