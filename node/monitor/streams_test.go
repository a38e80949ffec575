package monitor

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"shoal/node"
	"shoal/node/jetstream"
	"shoal/streams/disk/disktest"
)

// startStreams starts a node with the stream S. Of its four messages, the consumer C has delivered two, and one is
// acknowledged. The consumer E is not durable.
func startStreams(t *testing.T, o node.Options) (*testSource, *disktest.Disk, *nats.Conn) {
	t.Helper()
	disk := disktest.New(1)
	o.JetStream = jetstream.Options{Enabled: true, FS: disk.FS(), StoreDir: "/store"}
	w := startNode(t, o)
	w.eventually("the streams are served", func() bool { return w.node.JetStream().Err() == nil })
	nc, err := nats.Connect(w.node.ClientURL(), nats.UseOldRequestStyle(), nats.Timeout(testTimeout))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	request := func(subject, body string) *nats.Msg {
		m, err := nc.Request(subject, []byte(body), testTimeout)
		if err != nil || strings.Contains(string(m.Data), "err_code") {
			t.Fatalf("%s: %v, %v", subject, m, err)
		}
		return m
	}
	request("$JS.API.STREAM.CREATE.S", `{"name":"S","max_msgs":8}`)
	request("$JS.API.CONSUMER.CREATE.S.C", `{"stream_name":"S","config":{"durable_name":"C","ack_policy":"explicit"}}`)
	request("$JS.API.CONSUMER.CREATE.S.E", `{"stream_name":"S","config":{"inactive_threshold":3600000000000}}`)
	for range 4 {
		request("S", "x")
	}
	request(request("$JS.API.CONSUMER.MSG.NEXT.S.C", "").Reply, "+ACK")
	request("$JS.API.CONSUMER.MSG.NEXT.S.C", "")
	return w, disk, nc
}

func (w *testSource) wantStatus(target string, status int, text string) {
	w.t.Helper()
	if r := get(w.handler(), "GET", target); r.Code != status || !strings.Contains(r.Body.String(), text) {
		w.t.Errorf("%s: status %d, %s; want %d with %q", target, r.Code, r.Body, status, text)
	}
}

func TestStreamReports(t *testing.T) {
	w, _, _ := startStreams(t, node.Options{})
	const stream, consumer = "account_details.0.stream_detail.0.", "account_details.0.stream_detail.0.consumer_detail.0."
	for target, fields := range map[string]map[string]any{
		"/jsz":                      {"disabled": nil, "streams": 1, "consumers": 2, "messages": 4, "storage": 128, "account_details": nil},
		"/jsz?accounts=1&offset=1":  {"total": 1, "account_details": nil},
		"/jsz?acc=$G":               {"account_details.0.storage": 128, stream + "name": nil},
		"/jsz?streams=1":            {stream + "state.last_seq": 4, stream + "config": nil, consumer + "name": nil},
		"/jsz?consumers=1":          {consumer + "num_pending": 2, consumer + "num_ack_pending": 1, consumer + "config": nil},
		"/jsz?consumers=1&config=1": {stream + "config.max_msgs": 8, consumer + "config.durable_name": "C"},
		"/varz":                     {"jetstream.config.sync_always": true, "jetstream.stats.storage": 128},
		"/accountz?acc=$G":          {"account_detail.jetstream_enabled": true},
	} {
		w.want(w.get(target), fields)
	}
	w.wantStatus("/healthz?account=$G&stream=S&consumer=C", 200, `{"status":"ok"}`)
	w.wantStatus("/healthz?account=$G&stream=S&consumer=D&details=1", 404, `"type":"CONSUMER"`)
	w.wantStatus("/healthz?account=$G&stream=T&consumer=C", 404, "JetStream stream")
	w.wantStatus("/healthz?account=A", 404, "JetStream account")

	text, got := w.scrape(w.handler())
	problems, err := promlint.New(strings.NewReader(text)).Lint()
	if err != nil || strings.Contains(fmt.Sprint(problems), "shoal_") {
		t.Error(problems, err)
	}
	const labels = `{account="$G",consumer="C",stream="S"}`
	for name, want := range map[string]string{
		"shoal_streams_available":                          "1",
		"shoal_consumers":                                  "2",
		`shoal_store_used_bytes{storage="file"}`:           "128",
		`shoal_stream_messages{account="$G",stream="S"}`:   "4",
		"shoal_consumer_pending_messages" + labels:         "2",
		"shoal_consumer_unacknowledged_messages" + labels:  "1",
		"shoal_consumer_processed_messages_total" + labels: "1",
	} {
		if got[name] != want {
			t.Errorf("%s is %q, want %q", name, got[name], want)
		}
	}
	for _, name := range []string{"shoal_store_sync_seconds_count", "shoal_store_batch_records_sum", "shoal_consumer_oldest_unacknowledged_seconds" + labels} {
		if got[name] == "" || got[name] == "0" {
			t.Errorf("%s is %q", name, got[name])
		}
	}
	if strings.Contains(text, `consumer="E"`) {
		t.Error("an ephemeral consumer has series")
	}
}

func TestHealthOfTheStore(t *testing.T) {
	t.Parallel()
	w, disk, nc := startStreams(t, node.Options{})
	m := New(w)
	resume := disk.Hang()
	defer resume()
	nc.Publish("S", nil)
	w.eventually("the hang is reported", func() bool { return strings.Contains(m.Healthz(HealthzOptions{}).Warning, "has not finished a write") })
	w.wantStatus("/metrics", 200, "shoal_store_stalled_seconds")
	w.wantStatus("/dashboard/streams.json", 200, "has not finished a write")

	resume()
	disk.FailSync()
	w.eventually("the store has failed", func() bool { return nc.Publish("S", nil) == nil && w.node.JetStream().Err() != nil })
	w.wantStatus("/healthz?details=1", 503, `"type":"JETSTREAM"`)
	w.wantStatus("/healthz?js-server-only=1", 200, "ok")
	w.wantStatus("/jsz", 200, `"disabled": true`)
	w.wantStatus("/metrics", 200, "shoal_streams_available 0")
}

func TestConsumerStates(t *testing.T) {
	// Each consumer starts with a backlog of 1,000. The rows are in the order of the page.
	tests := []struct {
		state string
		later consumerRow
	}{
		{stateFallingBehind, consumerRow{Pending: 1500, processed: 500, Age: time.Hour}},
		{stateFallingBehind, consumerRow{Pending: 1000, Unacked: 900, processed: 500, Age: time.Minute}},
		{stateStalled, consumerRow{Pending: 1000, Age: time.Hour}},
		{stateStalled, consumerRow{Pending: 1000}},
		{stateBehind, consumerRow{Pending: 1010, processed: 500, Age: time.Minute}},
		{stateCatchingUp, consumerRow{Pending: 500, processed: 500, Age: time.Minute}},
		{statePaused, consumerRow{Pending: 2000, paused: true, Age: time.Hour}},
		{stateUpToDate, consumerRow{Pending: 2000, processed: 9000, Age: time.Second}},
	}
	first := &streamSample{at: time.Now(), streams: []*streamRow{{lastSeq: 50}}}
	second := &streamSample{at: first.at.Add(ratePeriod), streams: []*streamRow{{lastSeq: 550}}}
	for i := len(tests) - 1; i >= 0; i-- {
		later := &tests[i].later
		later.Consumer = fmt.Sprint(i)
		first.consumers = append(first.consumers, &consumerRow{rowName: later.rowName, Pending: 1000, Age: time.Minute})
		second.consumers = append(second.consumers, later)
	}
	var r streamRates
	if r.update(first, jetstream.Summary{}); r.totals.HasRates || first.consumers[0].State != stateBehind {
		t.Errorf("the first sample has a trend: %+v", first.consumers[0])
	}
	if r.update(second, jetstream.Summary{}); r.totals.Stored != 100 || r.totals.Processed != 2200 {
		t.Errorf("totals: %+v", r.totals)
	}
	for i, c := range second.consumers {
		if c != &tests[i].later || c.State != tests[i].state {
			t.Errorf("row %d is %+v, want the state %s", i, c, tests[i].state)
		}
	}
}
