package compat

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/mesh"
)

// systemConfig defines a system user, users in another account and a default user.
const systemConfig = `
server_tags: ["blue"]
server_metadata { owner: "ops" }
no_auth_user: b
accounts {
  A {
    users: [
      {user: a, password: a}
      {user: answers, password: a, permissions: {publish: "$SYS.REQ.USER.INFO", allow_responses: true}}
    ]
  }
  B { users: [{user: b, password: b}] }
  $SYS { users: [{user: sys, password: sys}] }
}
`

// systemMesh is a mesh with a system account client on each node.
type systemMesh struct {
	*mesh.Mesh
	clients []*nats.Conn // indexed by node
}

func startSystemMesh(t *testing.T, kinds string) *systemMesh {
	t.Helper()
	m := &systemMesh{Mesh: startMesh(t, mesh.Options{Kinds: kinds, Shoal: underTest(), SharedConfig: systemConfig})}
	for _, n := range m.Nodes {
		m.clients = append(m.clients, connectNode(t, n, nats.UserInfo("sys", "sys")))
	}
	for _, nc := range m.clients {
		m.awaitAnswers(t, nc)
	}
	return m
}

// awaitAnswers waits until all servers respond to the client. By then they also know its earlier
// subscriptions.
func (m *systemMesh) awaitAnswers(t *testing.T, nc *nats.Conn) {
	t.Helper()
	awaitTrue(t, "all servers answer", func() bool {
		replies := m.collect(t, nc, "$SYS.REQ.SERVER.PING.IDZ", "", len(m.Nodes), 200*time.Millisecond)
		return len(replies) == len(m.Nodes)
	})
}

// collect sends a request and returns up to count responses. It stops early if none arrives within timeout.
func (m *systemMesh) collect(t *testing.T, nc *nats.Conn, subject, body string, count int, timeout time.Duration) []map[string]any {
	t.Helper()
	inbox := nats.NewInbox()
	sub, err := nc.SubscribeSync(inbox)
	must(t, err)
	defer func() { must(t, sub.Unsubscribe()) }()
	must(t, nc.PublishRequest(subject, inbox, []byte(body)))
	var answers []map[string]any
	for len(answers) < count {
		message, err := sub.NextMsg(timeout)
		if err != nil {
			break
		}
		var v map[string]any
		if err := json.Unmarshal(message.Data, &v); err != nil {
			t.Fatalf("%s: %v: %v %q", subject, err, message.Header, message.Data)
		}
		answers = append(answers, v)
	}
	return answers
}

// compare checks that the responses or events of the two servers, given in any order, have the same fields.
// It ignores exempt fields and their children.
func (m *systemMesh) compare(t *testing.T, what string, answers []map[string]any, exempt ...string) {
	t.Helper()
	byNode := make(map[string]map[string]string)
	for _, a := range answers {
		name := fmt.Sprint(a["name"])
		if server, ok := a["server"].(map[string]any); ok {
			name = fmt.Sprint(server["name"])
		}
		fields := make(map[string]string)
		addFieldTypes(fields, "", a)
		for _, path := range append(exempt, "server.feature_flags") {
			maps.DeleteFunc(fields, func(field, _ string) bool { return field == path || strings.HasPrefix(field, path+".") })
		}
		byNode[name] = fields
	}
	want, got := byNode["node0"], byNode["node1"]
	if want == nil || got == nil {
		t.Errorf("%s: answered only by %v: %v", what, slices.Collect(maps.Keys(byNode)), answers)
		return
	}
	for field, kind := range want {
		if got[field] != kind {
			t.Errorf("%s: %s is %q, want %q", what, field, got[field], kind)
		}
	}
	for field, kind := range got {
		if want[field] == "" {
			t.Errorf("%s: %s (%s) is not in the response of nats-server", what, field, kind)
		}
	}
}

// TestSystemRequests sends system requests through each node of a mixed cluster, and compares the fields in
// the responses of nats-server and shoal.
func TestSystemRequests(t *testing.T) {
	t.Parallel()
	m := startSystemMesh(t, "ns")
	for _, n := range m.Nodes {
		a := connectNode(t, n, nats.UserInfo("a", "a"), nats.Name("client"))
		_, err := a.Subscribe("x.*", func(*nats.Msg) {})
		must(t, err)
		must(t, a.Flush())
		must(t, a.Publish("x.y", []byte("hello")))
		must(t, a.Flush())
		gone := connectNode(t, n, nats.UserInfo("a", "a"))
		gone.Close()
	}
	// These fields belong to JetStream or are listed in docs/differences.md.
	varz := []string{"data.feature_flags", "data.disk_io_wait_stats", "data.shoal_version", "data.git_commit", "data.http_req_stats",
		"data.cluster", "data.connect_urls"}
	for _, c := range []struct {
		subject, body string
		exempt        []string
	}{
		{"SERVER.PING", "", nil},
		{"SERVER.PING.STATSZ", "{}", nil},
		{"SERVER.PING.IDZ", "", nil},
		{"SERVER.PING.VARZ", "", varz},
		{"SERVER.PING.CONNZ", "", nil},
		{"SERVER.PING.CONNZ", `{"auth":true,"subscriptions_detail":true,"sort":"msgs_to","limit":5}`, nil},
		{"SERVER.PING.CONNZ", `{"state":1,"auth":true,"acc":"A"}`, nil},
		{"SERVER.PING.CONNZ", `{"sort":"speed"}`, []string{"data"}},
		{"SERVER.PING.CONNZ", `{"limit":"x"}`, nil},
		{"SERVER.PING.CONNZ", `{`, nil},
		{"SERVER.PING.ROUTEZ", "", []string{"data.routes.shoal", "data.routes.synchronized", "data.routes.account",
			"data.routes.rtt"}}, // the RTT may not be measured yet
		{"SERVER.PING.SUBSZ", "", nil},
		{"SERVER.PING.GATEWAYZ", "", nil},
		{"SERVER.PING.LEAFZ", "", nil},
		{"SERVER.PING.ACCOUNTZ", "", nil},
		{"SERVER.PING.ACCOUNTZ", `{"account":"A"}`, []string{"data.account_detail.imports"}},
		{"SERVER.PING.ACCOUNTZ", `{"account":"nobody"}`, []string{"data"}},
		{"SERVER.PING.JSZ", "", nil},
		{"SERVER.PING.HEALTHZ", "", nil},
		{"SERVER.PING.IPQUEUESZ", "", []string{"data"}},
		{"SERVER.PING.RAFTZ", "", []string{"data"}},
		{"SERVER.PING.PROFILEZ", `{"name":"goroutine"}`, nil},
		{"SERVER.PING.PROFILEZ", `{"name":"nothing"}`, nil},
		{"SERVER.PING.EXPVARZ", "", []string{"data.memstats.BySize", "data.cmdline", "data.memstats"}},
		{"SERVER.PING.VARZ", `{"server_name":"node","cluster":"C","tags":["blue"]}`, varz},
		{"ACCOUNT.A.CONNZ", "", nil},
		{"ACCOUNT.A.CONNZ", `{"auth":true}`, nil},
		{"ACCOUNT.A.SUBSZ", "", nil},
		{"ACCOUNT.A.INFO", "", []string{"data.imports", "data.exports", "data.responses"}},
		{"ACCOUNT.A.STATZ", "", nil},
		{"ACCOUNT.PING.STATZ", "", nil},
		{"ACCOUNT.A.LEAFZ", "", nil},
		{"ACCOUNT.A.JSZ", "", []string{"data"}},
		{"ACCOUNT.A.CONNS", "", nil},
		{"ACCOUNT.A.CONNS", `{"acc":"A"}`, nil},
		{"ACCOUNT.nobody.INFO", "", []string{"data"}},
	} {
		for i, nc := range m.clients {
			what := fmt.Sprintf("%s %s, through %s", c.subject, c.body, m.Nodes[i])
			m.compare(t, what, m.collect(t, nc, "$SYS.REQ."+c.subject, c.body, 2, testTimeout), c.exempt...)
		}
	}
	for i, nc := range m.clients {
		for j, n := range m.Nodes {
			for _, what := range []string{"VARZ", "STATSZ", "IDZ"} {
				answers := m.collect(t, nc, "$SYS.REQ.SERVER."+n.ID()+"."+what, "", 1, testTimeout)
				if text := fmt.Sprint(answers); len(answers) != 1 || !strings.Contains(text, "name:"+n.Name) {
					t.Errorf("%s of node %d through node %d: %v", what, j, i, answers)
				}
			}
		}
		for _, body := range []string{`{"server_name":"other"}`, `{"tags":["red"]}`, `{"server_name":"node","exact_match":true}`} {
			if answers := m.collect(t, nc, "$SYS.REQ.SERVER.PING.VARZ", body, 1, 300*time.Millisecond); len(answers) > 0 {
				t.Errorf("%s is answered by %v", body, answers)
			}
		}
	}
	for _, user := range []string{"a", "answers"} {
		var infos []map[string]any
		for _, n := range m.Nodes {
			info := m.collect(t, connectNode(t, n, nats.UserInfo(user, "a")), "$SYS.REQ.USER.INFO", "", 1, testTimeout)
			for _, v := range info {
				v["name"] = n.Name
				delete(v, "server") // nats-server leaves it empty
			}
			infos = append(infos, info...)
		}
		m.compare(t, "USER.INFO of "+user, infos)
	}
	for i, n := range m.Nodes {
		a := connectNode(t, n, nats.UserInfo("a", "a"))
		for _, subject := range []string{"SERVER.PING.CONNZ", "ACCOUNT.PING.CONNZ", "ACCOUNT.PING.STATZ"} {
			m.compare(t, fmt.Sprintf("%s of a client of node %d", subject, i), m.collect(t, a, "$SYS.REQ."+subject, "", 2, testTimeout))
		}
	}
}

// TestSystemEvents triggers events on each server and receives them on both.
func TestSystemEvents(t *testing.T) {
	t.Parallel()
	m := startSystemMesh(t, "ns")
	received := make([]chan *nats.Msg, len(m.Nodes))
	for i, nc := range m.clients {
		received[i] = make(chan *nats.Msg, 10000)
		_, err := nc.ChanSubscribe("$SYS.>", received[i])
		must(t, err)
		must(t, nc.Flush())
	}
	// next returns the next matching event received on node at.
	next := func(at int, match func(subject, server string) bool) map[string]any {
		t.Helper()
		for deadline := time.After(testTimeout); ; {
			select {
			case message := <-received[at]:
				var v map[string]any
				if json.Unmarshal(message.Data, &v) != nil {
					continue
				}
				name := fmt.Sprint(v["name"])
				if server, ok := v["server"].(map[string]any); ok {
					name = fmt.Sprint(server["name"])
				}
				if match(message.Subject, name) {
					return v
				}
			case <-deadline:
				t.Fatalf("no event at node %d", at)
			}
		}
	}
	both := func(what string, do func(n *mesh.Node), subject func(n *mesh.Node) string, exempt ...string) {
		t.Helper()
		for at := range received {
			var events []map[string]any
			for _, n := range m.Nodes {
				do(n)
				events = append(events, next(at, func(s, server string) bool { return s == subject(n) && server == n.Name }))
			}
			m.compare(t, fmt.Sprintf("%s, received at %s", what, m.Nodes[at]), events, exempt...)
		}
	}
	connectAndClose := func(n *mesh.Node) {
		a := connectNode(t, n, nats.UserInfo("a", "a"), nats.Name("client"))
		must(t, a.Publish("x", []byte("hello")))
		must(t, a.Flush())
		a.Close()
	}
	both("CONNECT", connectAndClose, func(*mesh.Node) string { return "$SYS.ACCOUNT.A.CONNECT" })
	both("DISCONNECT", connectAndClose, func(*mesh.Node) string { return "$SYS.ACCOUNT.A.DISCONNECT" }, "client.rtt")
	both("CONNS", connectAndClose, func(*mesh.Node) string { return "$SYS.ACCOUNT.A.SERVER.CONNS" })
	both("old CONNS", connectAndClose, func(*mesh.Node) string { return "$SYS.SERVER.ACCOUNT.A.CONNS" })
	both("AUTH.ERR", func(n *mesh.Node) {
		if _, err := nats.Connect(n.URL(), nats.UserInfo("eve", "x")); err == nil {
			t.Errorf("%s lets eve in", n)
		}
	}, func(n *mesh.Node) string { return "$SYS.SERVER." + n.ID() + ".CLIENT.AUTH.ERR" }, "client.rtt")
	both("STATSZ", func(*mesh.Node) {}, func(n *mesh.Node) string { return "$SYS.SERVER." + n.ID() + ".STATSZ" })
	// Each node's shutdown event reaches the other node.
	for at, n := range []*mesh.Node{m.Nodes[1], m.Nodes[0]} {
		if at == 1 {
			must(t, m.Nodes[1].Start())
			must(t, m.Await(testTimeout))
			m.clients[1] = connectNode(t, m.Nodes[1], nats.UserInfo("sys", "sys"))
			_, err := m.clients[1].ChanSubscribe("$SYS.>", received[1])
			must(t, err)
			m.awaitAnswers(t, m.clients[1])
		}
		id := n.ID()
		must(t, n.Term())
		next(at, func(s, server string) bool { return s == "$SYS.SERVER."+id+".SHUTDOWN" && server == n.Name })
	}
}
