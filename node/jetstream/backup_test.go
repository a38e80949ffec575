package jetstream_test

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/backup"
	"shoal/wire/wiretest"
)

// snapshot returns the request that restores a stream, its archive, and the final status. It calls onChunk, if
// not nil, before it acknowledges the first chunk.
func (c *client) snapshot(name string, onChunk func()) (request string, archive []byte, status string) {
	c.t.Helper()
	c.call("STREAM.SNAPSHOT."+name, `{"deliver_subject":"chunks","chunk_size":1024,"window_size":2048}`)
	_, request, _ = strings.Cut(c.next(), ",")
	sub, err := c.SubscribeSync("chunks")
	check(c.t, err)
	defer sub.Unsubscribe()
	for {
		m, err := sub.NextMsg(wiretest.Timeout)
		if check(c.t, err); len(m.Data) == 0 {
			return "{" + request, archive, m.Header.Get("Status")
		}
		if onChunk != nil && archive == nil {
			onChunk()
		}
		if archive = append(archive, m.Data...); m.Reply != "" {
			check(c.t, m.Respond(nil))
		}
	}
}

// upload starts a restore and returns the subject for the final chunk.
func (c *client) upload(name, request string, archive []byte) string {
	c.t.Helper()
	var response api.RestoreResponse
	c.call("STREAM.RESTORE."+name, request)
	if text := c.next(); json.Unmarshal([]byte(text), &response) != nil || response.DeliverSubject == "" {
		c.t.Fatal(text)
	}
	for chunk := range slices.Chunk(archive, 700) {
		c.ask(response.DeliverSubject, string(chunk), "")
	}
	return response.DeliverSubject
}

func randomText(size int) string {
	b := make([]byte, size)
	rand.Read(b)
	return string(b)
}

func TestBackupAndRestore(t *testing.T) {
	s := startServer(t)
	c := s.connect("")
	c.create("O", "")
	c.storeOn("O.a")
	c.create("S", `,"duplicate_window":3600000000000,"sources":[{"name":"O"}],"republish":{"src":"S.again","dest":"r.again"}`)
	c.awaitStream("S", `"messages":1`)
	c.send("S.a", "r.1", randomText(5000), "Nats-Msg-Id: 1")
	c.want(`"seq":2`)
	c.send("S.again", "", "again")
	c.want("again")
	c.storeOn("S.b")
	c.call("STREAM.MSG.DELETE.S", `{"seq":4}`, "success")
	c.call("CONSUMER.CREATE.S.c", `{"stream_name":"S","config":{"durable_name":"c","ack_policy":"explicit"}}`, `"created"`)
	c.call("CONSUMER.MSG.NEXT.S.c", "2", "O.a", "Nats-Msg-Id")
	c.ask("$JS.ACK.S.c.1.2.2.1.0", "", "")
	c.call("STREAM.MSG.GET.S", `{"seq":2}`)
	second := c.next()
	request, archive, status := c.snapshot("S", nil)
	if status != "204" {
		t.Errorf("got the status %q", status)
	}
	c.call("STREAM.RESTORE.S", request, "10130")
	c.call("STREAM.DELETE.S", "", "success")

	// An unfinished restore leaves nothing.
	c.ask(c.upload("S", request, archive[:1000]), "", "10062")
	c.ask(c.upload("S", request, nil), "not an archive", "10062")
	c.upload("S", request, archive)
	c.call("STREAM.INFO.S", "", "10059")
	c.call("STREAM.CREATE.T", `{"name":"T","subjects":["S.a"]}`, "10065")
	c = s.rebootAfterPowerCut()

	c.ask(c.upload("S", request, archive), "", `stream_create_response…"messages":3…"last_seq":4…"consumer_count":1`)
	c = s.rebootAfterPowerCut()
	c.call("STREAM.MSG.GET.S", `{"seq":2}`, second)
	c.call("CONSUMER.INFO.S.c", "", `"delivered":{"consumer_seq":2,"stream_seq":2…"num_ack_pending":1…"num_pending":1`)
	c.send("S.a", "r.1", "", "Nats-Msg-Id: 1")
	c.want(`"seq":2,"duplicate"`)
	c.storeOn("O.a")
	c.awaitStream("S", `"last_seq":5…"seq":2`)
}

func TestSnapshotFailures(t *testing.T) {
	c := startServer(t).connect("")
	c.create("S", "")
	c.call("STREAM.SNAPSHOT.S", "", "10003")
	c.call("STREAM.SNAPSHOT.S", `{"deliver_subject":"a.*"}`, "10015")
	c.call("STREAM.SNAPSHOT.T", `{"deliver_subject":"a"}`, "10059")
	c.call("STREAM.RESTORE.T", `{"config":{"name":"U"}}`, "10056")
	c.ask("S.a", randomText(600<<10), `"seq":1`)
	if _, _, status := c.snapshot("S", func() { c.call("STREAM.DELETE.S", "", "success") }); status != "500" {
		t.Errorf("the snapshot of a deleted stream ended with %q", status)
	}
}

// TestRestoreDefersTimers restores an expired message. Its marker must not take the sequence of a later message.
func TestRestoreDefersTimers(t *testing.T) {
	c := startServer(t).connect("")
	var archive bytes.Buffer
	w, state := backup.NewWriter(&archive), &api.StreamState{LastSeq: 3}
	for _, e := range []backup.Entry{
		{State: state},
		{Msg: streams.Msg{Subject: "old", Seq: 1, Time: 1, Header: api.AppendHeader(nil, api.HeaderTTL, "1")}},
		{Msg: streams.Msg{Subject: "timer", Seq: 2, Time: 1, Header: []byte("NATS/1.0\r\nNats-Schedule: @at 2020-01-01T00:00:00Z\r\nNats-Schedule-Target: S\r\n\r\n")}},
		{State: state}, // ends a write
		{Msg: streams.Msg{Subject: "new", Seq: 3, Time: time.Now().UnixNano()}},
	} {
		check(t, w.Write(e))
	}
	check(t, w.Close())
	request := fmt.Sprintf(`{"config":{"name":"S","allow_msg_schedules":true,"subject_delete_marker_ttl":%d}}`, time.Hour)
	c.ask(c.upload("S", request, archive.Bytes()), "", `"created"`)
	c.awaitStream("S", `"messages":3…"last_seq":5`)
	c.call("STREAM.MSG.GET.S", `{"seq":3}`, `"new"`)
}

func TestRestoreAboveLoweredLimit(t *testing.T) {
	c := startServer(t).connect("")
	c.create("S", `,"discard":"new"`)
	c.storeOn("S.a")
	c.storeOn("S.b")
	c.call("STREAM.UPDATE.S", `{"name":"S","subjects":["S.>"],"discard":"new","max_msgs":1}`, `"messages":2`)
	request, archive, _ := c.snapshot("S", nil)
	c.call("STREAM.DELETE.S", "", "success")
	c.ask(c.upload("S", request, archive), "", `"messages":2`)
	c.ask("S.c", "", "10077")
}
