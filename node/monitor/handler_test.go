package monitor

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"shoal/node"
)

func TestUnsupportedFeatures(t *testing.T) {
	n := startNode(t, node.Options{})
	n.want(n.get("/leafz"), map[string]any{"leafnodes": 0, "leafs": "[]", "server_id": n.node.ID()})
	n.want(n.get("/gatewayz"), map[string]any{"outbound_gateways": "map[]", "inbound_gateways": "map[]"})
	n.want(n.get("/jsz"), map[string]any{"disabled": true, "api.total": 0, "streams": 0, "server_id": n.node.ID()})
	n.want(n.get("/ipqueuesz?all=1"), map[string]any{})
	for _, path := range []string{"/debug/vars", "/expvarz"} {
		if got := n.get(path); len(got["cmdline"].([]any)) != 1 || got["memstats"].(map[string]any)["HeapAlloc"] == 0.0 {
			t.Errorf("%s says %v", path, got)
		}
	}
}

func TestHealthz(t *testing.T) {
	n := startNode(t, node.Options{})
	unhealthy := testSource{t: t, node: n.node, err: errors.New("shutting down")}
	for _, c := range []struct {
		of     *testSource
		target string
		status int
		body   string
	}{
		{n, "/healthz", 200, `{"status":"ok"}`},
		{n, "/healthz?js-server-only=true", 200, `{"status":"ok"}`},
		{n, "/healthz?js-enabled-only=1", 200, `{"status":"ok"}`},
		{n, "/healthz?js-enabled=1&js-meta-only=1&account=A&details=1", 200, `{"status":"ok"}`},
		{n, "/healthz?min-peers=0", 200, `{"status":"ok"}`},
		{n, "/healthz?details=perhaps", 400, `details: "perhaps" is not true or false, 1 or 0` + "\n"},
		{n, "/healthz?stream=S", 400, `{"status":"error","error":"stream: needs account as well"}`},
		{n, "/healthz?account=A&consumer=C", 400, `{"status":"error","error":"consumer: needs stream as well"}`},
		{&unhealthy, "/healthz", 503, `{"status":"unavailable","error":"shutting down"}`},
		{&unhealthy, "/healthz?js-server-only=true", 503, `{"status":"unavailable","error":"shutting down"}`},
		{&unhealthy, "/healthz?js-enabled-only=true", 200, `{"status":"ok"}`},
		{&unhealthy, "/healthz?details=1", 503, `{"status":"unavailable","errors":[{"type":"CONNECTION","error":"shutting down"}]}`},
	} {
		if r := get(c.of.handler(), "GET", c.target); r.Code != c.status || r.Body.String() != c.body {
			t.Errorf("%s: got %d %s, want %d %s", c.target, r.Code, r.Body, c.status, c.body)
		}
	}
}

func TestEndpoints(t *testing.T) {
	n := startNode(t, node.Options{ServerName: "<b>"})
	h := n.handler()
	tests := []struct {
		method, target string
		status         int
		contains       string
	}{
		{"GET", "/", 200, "<title>shoal</title>"},
		{"HEAD", "/varz", 200, ""},
		{"POST", "/varz", 405, "only GET"},
		{"GET", "/nope", 404, ""},
		{"GET", "/varz/", 404, ""},
		{"GET", "/raftz", 404, "raft groups of shoal"},
		{"GET", "/stacksz", 200, "TestEndpoints"},
		{"GET", "/connz?sort=speed", 400, `sort: "speed" is not one of bytes_from, bytes_to, cid,`},
		{"GET", "/connz?sort=stop", 400, "sort: stop is only for closed connections"},
		{"GET", "/connz?sort=reason&state=any", 400, "sort: reason is only for"},
		{"GET", "/connz?filter_subject=x", 400, "filter_subject: needs acc"},
		{"GET", "/connz?auth=perhaps", 400, `auth: "perhaps" is not true or false`},
		{"GET", "/connz?subs=x", 400, `subs: "x" is not`},
		{"GET", "/connz?offset=x", 400, `offset: "x" is not a whole number`},
		{"GET", "/connz?limit=1e3", 400, `limit: "1e3" is not a whole number`},
		{"GET", "/connz?cid=-1", 400, `cid: "-1" is not a connection ID`},
		{"GET", "/connz?state=ajar", 400, `state: "ajar" is not open, closed or any`},
		{"GET", "/routez?subs=x", 400, `subs: "x" is not`},
		{"GET", "/subsz?test=a.*", 400, `test: "a.*" is not a valid publish subject`},
		{"GET", "/subsz?subs=detail", 400, `subs: "detail" is not`},
		{"GET", "/accountz?acc=nobody", 400, `acc: there is no account "nobody"`},
		{"GET", "/accstatz?unused=2", 400, `unused: "2" is not`},
	}
	for _, tt := range tests {
		w := get(h, tt.method, tt.target)
		if w.Code != tt.status || !strings.Contains(w.Body.String(), tt.contains) {
			t.Errorf("%s %s: got %d %q, want %d with %q", tt.method, tt.target, w.Code, w.Body, tt.status, tt.contains)
		}
	}
}

func TestClusterz(t *testing.T) {
	n := startNode(t, node.Options{})
	n.want(n.get("/clusterz"), map[string]any{"gossip": "<nil>", "members": "[]", "degraded": "[]", "drift": "[]"})
	n.cluster = Clusterz{ServerID: "ID", Gossip: &Gossip{Joined: true, Alive: 2}, Members: []Member{{ID: "PEER", Name: "n2"}}}
	n.want(n.get("/clusterz"), map[string]any{"server_id": "ID", "gossip.alive": 2, "members.0.name": "n2", "members.0.has_route": false})
}

func TestNotStarted(t *testing.T) {
	n, err := node.New(node.Options{Port: node.RandomPort})
	if err != nil {
		t.Fatal(err)
	}
	w := &testSource{t: t, node: n, starting: true, err: errStarting}
	varz := w.get("/varz")
	w.want(varz, map[string]any{"connections": 0})
	if start, err := time.Parse(time.RFC3339Nano, fmt.Sprint(varz["start"])); err != nil || time.Since(start) > time.Hour {
		t.Errorf("start is %v", varz["start"])
	}
	for _, path := range []string{"/connz", "/routez", "/subsz?subs=1", "/accountz", "/accstatz?unused=1"} {
		w.get(path)
	}
}
