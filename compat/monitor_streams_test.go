package compat

import (
	"encoding/json"
	"fmt"
	"regexp"
	"testing"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/broker"
)

const monitoredStreamsConfig = `
http: "127.0.0.1:-1"
jetstream { store_dir: %q, domain: hub, sync_interval: always }
accounts {
  A { jetstream: enabled, users: [{user: a, password: a}] }
  B { jetstream: { max_file: 1MB } }
  $SYS { users: [{user: sys, password: sys}] }
}
`

// TestMonitoringStreams compares the fields and types of the reports about streams.
func TestMonitoringStreams(t *testing.T) {
	t.Parallel()
	want, got := streamReportFields(t, broker.Oracle), streamReportFields(t, underTest())
	exempt := regexp.MustCompile(`sync_interval|feature_flags|inflight|_nats\.(ver|level)$`)
	for _, fields := range []map[string]string{want, got} {
		for field := range fields {
			if got[field] != want[field] && !exempt.MatchString(field) {
				t.Errorf("%s is %q, want %q", field, got[field], want[field])
			}
		}
	}
}

func streamReportFields(t *testing.T, kind broker.Kind) map[string]string {
	settings := broker.Settings{}
	settings.AddConfig(fmt.Sprintf(monitoredStreamsConfig, t.TempDir()))
	m := monitored{startServer(t, kind, settings)}
	request := func(nc *nats.Conn, subject, body string) (response map[string]any) {
		msg, err := nc.Request(subject, []byte(body), testTimeout)
		must(t, err)
		must(t, json.Unmarshal(msg.Data, &response))
		return response
	}
	a, sys := connect(t, m.Server, nats.UserInfo("a", "a")), connect(t, m.Server, nats.UserInfo("sys", "sys"))
	request(a, "$JS.API.STREAM.CREATE.S", `{"name":"S"}`)
	request(a, "S", "hello")
	request(a, "$JS.API.CONSUMER.CREATE.S.C", `{"stream_name":"S","config":{"durable_name":"C","ack_policy":"explicit"}}`)

	fields := make(map[string]string)
	for _, path := range []string{
		"/jsz", "/jsz?acc=A", "/jsz?acc=none", "/jsz?streams=1", "/jsz?streams=1&offset=1&limit=1", "/jsz?consumers=1&raft=1",
		"/jsz?consumers=1&config=1", "/healthz?account=A&stream=S&consumer=C", "/healthz?account=none&details=1",
		"/healthz?account=A&stream=none", "/healthz?account=A&stream=S&consumer=none&details=1",
	} {
		status, body := m.get(t, path)
		var response any
		must(t, json.Unmarshal(body, &response))
		addFieldTypes(fields, fmt.Sprint(path, " ", status), response)
	}
	for _, subject := range []string{"$SYS.REQ.SERVER.PING.JSZ", "$SYS.REQ.ACCOUNT.A.JSZ"} {
		addFieldTypes(fields, subject, request(sys, subject, `{"domain":"hub","streams":true,"consumer":true}`))
	}
	for subject, key := range map[string]string{"$SYS.REQ.SERVER.PING": "statsz", "$SYS.REQ.SERVER.PING.VARZ": "data"} {
		addFieldTypes(fields, subject, request(sys, subject, "")[key].(map[string]any)["jetstream"])
	}
	return fields
}
