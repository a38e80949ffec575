package compat

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/mesh"
)

// clusterCalls are subjects and bodies. A subject in capitals belongs to the API.
var clusterCalls = [][2]string{
	{"STREAM.CREATE.S", `{"name":"S","subjects":["s"],"num_replicas":3}`},
	{"STREAM.CREATE.S", `{"name":"S","subjects":["s"],"num_replicas":3}`},
	{"STREAM.CREATE.S", `{"name":"S","subjects":["t"],"num_replicas":3}`},
	{"STREAM.CREATE.O", `{"name":"O","subjects":["s"]}`},
	{"STREAM.CREATE.O", `{"name":"O","num_replicas":5}`},
	{"STREAM.CREATE.O", `{"name":"O","placement":{"tags":["gpu"]}}`},
	{"STREAM.CREATE.O", `{"name":"O"}`},
	{"s", "hello"},
	{"STREAM.UPDATE.S", `{"name":"S","subjects":["s","t"],"num_replicas":3}`},
	{"STREAM.UPDATE.X", `{"name":"X"}`},
	{"STREAM.INFO.S", ""},
	{"STREAM.INFO.O", ""},
	{"STREAM.INFO.X", ""},
	{"STREAM.MSG.GET.S", `{"seq":1}`},
	{"STREAM.NAMES", ""},
	{"STREAM.LIST", `{"subject":"s"}`},
	{"CONSUMER.CREATE.S.C", `{"stream_name":"S","config":{"durable_name":"C","num_replicas":4}}`},
	{"CONSUMER.CREATE.W.C", `{"stream_name":"W","config":{"durable_name":"C","ack_policy":"explicit","num_replicas":1}}`},
	{"CONSUMER.CREATE.S.C", `{"stream_name":"S","config":{"durable_name":"C"}}`},
	{"CONSUMER.NAMES.S", ""},
	{"CONSUMER.INFO.S.X", ""},
	{"INFO", ""},
	{"STREAM.PEER.REMOVE.S", ""},
	{"STREAM.PEER.REMOVE.S", `{"peer":"x"}`},
	{"STREAM.PEER.EVACUATE.S", `{"peer":"x"}`},
	{"CONSUMER.PEER.REMOVE.S.C", `{"peer":"x"}`},
	{"STREAM.CANCEL_MOVE.S", ""},
	{"STREAM.LEADER.STEPDOWN.S", `{"placement":{"preferred":"x"}}`},
	{"STREAM.LEADER.STEPDOWN.S", `{"placement":{"tags":["x"]}}`},
	{"STREAM.LEADER.STEPDOWN.X", ""},
	{"CONSUMER.LEADER.STEPDOWN.S.X", ""},
	{"STREAM.PURGE.S", ""},
	{"STREAM.LEADER.STEPDOWN.S", ""},
	{"STREAM.DELETE.W", ""},
	{"STREAM.LEADER.STEPDOWN.O", ""},
}

// TestClusteredStreams compares the fields and error codes of three nodes with streams. Every fourth request to shoal
// goes through a nats-server without JetStream.
func TestClusteredStreams(t *testing.T) {
	t.Parallel()
	want, got := clusterResponseFields(t, "nnn"), clusterResponseFields(t, "sssn")
	exempt := regexp.MustCompile(`\.(lag|pending|inflight|system_account|traffic_account)$|CREATE.S.cluster.leader_since`)
	for _, fields := range []map[string]string{want, got} {
		for field := range fields {
			if got[field] != want[field] && !exempt.MatchString(field) {
				t.Errorf("%s is %q, want %q", field, got[field], want[field])
			}
		}
	}
}

func clusterResponseFields(t *testing.T, kinds string) map[string]string {
	m := newMesh(t, mesh.Options{Kinds: kinds})
	for _, n := range m.Nodes[:3] {
		n.Flags = append(n.Flags, "-js", "-sd", t.TempDir())
	}
	must(t, m.Start())
	awaitMesh(t, m)
	var clients []*nats.Conn
	for _, n := range m.Nodes {
		nc := connectNode(t, n)
		clients = append(clients, nc)
		awaitTrue(t, "three nodes store streams", func() bool {
			msg, err := nc.Request("$JS.API.STREAM.CREATE.W", []byte(`{"name":"W","num_replicas":3,"retention":"workqueue"}`), time.Second)
			return err == nil && !strings.Contains(string(msg.Data), "error")
		})
	}
	fields := make(map[string]string)
	for i, call := range clusterCalls {
		subject, label := call[0], fmt.Sprint(i, " ", call[0])
		if subject == strings.ToUpper(subject) {
			subject = "$JS.API." + subject
		}
		msg, err := clients[i%len(clients)].Request(subject, []byte(call[1]), meshTimeout)
		if err != nil {
			t.Fatalf("%s to %s: %v", label, kinds, err)
		}
		var response map[string]any
		must(t, json.Unmarshal(msg.Data, &response))
		addFieldTypes(fields, label, response)
		if failure, ok := response["error"].(map[string]any); ok {
			fields[label+" code"] = fmt.Sprint(failure["err_code"])
		}
	}
	return fields
}
