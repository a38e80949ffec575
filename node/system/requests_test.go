package system_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/nats-io/nats.go"
)

func TestServerRequests(t *testing.T) {
	one, two, nc := startPair(t)
	for name, key := range map[string]string{
		"VARZ": "server_id", "SUBSZ": "num_subscriptions", "CONNZ": "connections", "ROUTEZ": "routes", "GATEWAYZ": "outbound_gateways",
		"LEAFZ": "leafs", "ACCOUNTZ": "accounts", "JSZ": "disabled", "HEALTHZ": "status_code", "EXPVARZ": "memstats",
		"IPQUEUESZ": "", "RAFTZ": "",
	} {
		all := gather(t, nc, "$SYS.REQ.SERVER.PING."+name, "", 2)
		single := gather(t, nc, "$SYS.REQ.SERVER."+two.ID()+"."+name, "{}", 1)
		for _, a := range []response{all["one"], all["two"], single["two"]} {
			var data map[string]any
			if err := json.Unmarshal(a.Data, &data); err != nil || a.Error != nil {
				t.Errorf("%s: %v, %v", name, err, a.Error)
			} else if _, ok := data[key]; key != "" && !ok {
				t.Errorf("%s has no %s: %s", name, key, a.Data)
			}
			if a.Server.Seq == 0 || a.Server.Tags[0] != "blue" || a.Server.Metadata["owner"] != "ops" {
				t.Errorf("%s: comes from %+v", name, a.Server)
			}
		}
	}
	for _, tt := range []struct {
		subject, body string
		code          int
		text          string
	}{
		{"PING.CONNZ", "{", 400, "unexpected end of JSON input"},
		{"PING.CONNZ", `{"limit":"x"}`, 400, "cannot unmarshal string"},
		{"PING.CONNZ", `{"sort":"x"}`, 500, "sort"},
		{"PING.ACCOUNTZ", `{"account":"x"}`, 500, "there is no account"},
		{"PING.NOTHING", "", 404, "does not answer"},
		{"PING.KICK", `{"cid":1}`, 404, "does not answer"},
		{"PING.RELOAD", "", 404, "does not answer"},
		{one.ID() + ".RELOAD", "", 501, "no configuration file"},
		{one.ID() + ".KICK", `{"cid":4711}`, 500, "there is no client 4711"},
		{one.ID() + ".LDM", `{"cid":4711}`, 500, "there is no client 4711"},
	} {
		a := gather(t, nc, "$SYS.REQ.SERVER."+tt.subject, tt.body, 1)
		for _, a := range a {
			if a.Error == nil || a.Error.Code != tt.code || !strings.Contains(a.Error.Description, tt.text) {
				t.Errorf("%s %s: %+v %s", tt.subject, tt.body, a.Error, a.Data)
			}
		}
	}
}

func TestFilters(t *testing.T) {
	_, _, nc := startPair(t)
	for _, tt := range []struct {
		body string
		want string // names of the servers that respond
	}{
		{`{"server_name":"one"}`, "one"},
		{`{"server_name":"o"}`, "one two"},
		{`{"server_name":"o","exact_match":true}`, ""},
		{`{"server_name":"two","exact_match":true,"cluster":"C","host":"127.0.0.1"}`, "two"},
		{`{"cluster":"D"}`, ""},
		{`{"host":"10"}`, ""},
		{`{"tags":["Blue"],"server_name":"one"}`, "one"},
		{`{"tags":["blue","red"]}`, ""},
		{`{"domain":"d"}`, ""},
	} {
		names := strings.Fields(tt.want)
		// Requests are handled in order. Once a server has responded to IDZ, no response to the earlier
		// request can follow.
		inbox := nats.NewInbox()
		sub, err := nc.SubscribeSync(inbox)
		if err != nil {
			t.Fatal(err)
		}
		for _, what := range []string{"", ".STATSZ", ".VARZ"} {
			nc.PublishRequest("$SYS.REQ.SERVER.PING"+what, inbox, []byte(tt.body))
			nc.PublishRequest("$SYS.REQ.SERVER.PING.IDZ", inbox, nil)
			got, ids := make(map[string]bool), 0
			for ids < 2 {
				m, err := sub.NextMsg(testTimeout)
				if err != nil {
					t.Fatal(err)
				}
				var a response
				if err := json.Unmarshal(m.Data, &a); err != nil {
					t.Fatal(err)
				}
				if a.Server.Name == "" {
					ids++
				} else {
					got[a.Server.Name] = true
				}
			}
			if len(got) != len(names) {
				t.Errorf("%s of %s: %v answer", what, tt.body, got)
			}
			for _, name := range names {
				if !got[name] {
					t.Errorf("%s of %s: %s does not answer", what, tt.body, name)
				}
			}
		}
		sub.Unsubscribe()
	}
}

func TestEncodings(t *testing.T) {
	n := start(t, "one", nil, nil)
	nc := connect(t, n, "sys", "s")
	for _, tt := range []struct {
		accept, want string
		decode       func(io.Reader) (io.Reader, error)
	}{
		{"s2", "snappy", func(r io.Reader) (io.Reader, error) { return s2.NewReader(r), nil }},
		{"gzip, snappy", "snappy", func(r io.Reader) (io.Reader, error) { return s2.NewReader(r), nil }},
		{"GZIP", "gzip", func(r io.Reader) (io.Reader, error) { return gzip.NewReader(r) }},
		{"br", "identity", func(r io.Reader) (io.Reader, error) { return r, nil }},
		{"", "", func(r io.Reader) (io.Reader, error) { return r, nil }},
	} {
		m := nats.NewMsg("$SYS.REQ.SERVER.PING.VARZ")
		if tt.accept != "" {
			m.Header.Set("Accept-Encoding", tt.accept)
		}
		got, err := nc.RequestMsg(m, testTimeout)
		if err != nil {
			t.Fatal(err)
		}
		if e := got.Header.Get("Content-Encoding"); e != tt.want {
			t.Errorf("%s: answered in %q", tt.accept, e)
		}
		r, err := tt.decode(bytes.NewReader(got.Data))
		if err != nil {
			t.Fatalf("%s: %v", tt.accept, err)
		}
		var a response
		if err := json.NewDecoder(r).Decode(&a); err != nil || a.Server.Name != "one" {
			t.Errorf("%s: %v, %v", tt.accept, err, a)
		}
	}
}

func TestAccountRequests(t *testing.T) {
	_, two, nc := startPair(t)
	a := connect(t, two, "a", "p")
	if _, err := a.SubscribeSync("x.*"); err != nil {
		t.Fatal(err)
	}
	a.Flush()
	check := func(nc *nats.Conn, subject, body string, servers int, want string) {
		t.Helper()
		var all []string
		for _, a := range gather(t, nc, subject, body, servers) {
			all = append(all, string(a.Data))
			if a.Error != nil {
				all = append(all, a.Error.Description)
			}
		}
		if text := strings.Join(all, "\n"); !strings.Contains(text, want) {
			t.Errorf("%s %s: %s is not in %s", subject, body, want, text)
		}
	}
	check(nc, "$SYS.REQ.ACCOUNT.A.CONNZ", "", 2, `"num_connections":1`)
	check(nc, "$SYS.REQ.ACCOUNT.A.CONNZ", `{"subscriptions":true}`, 2, `"subscriptions_list":["x.*"]`)
	check(nc, "$SYS.REQ.ACCOUNT.A.SUBSZ", "", 2, `"subject":"x.*"`)
	check(nc, "$SYS.REQ.ACCOUNT.A.INFO", "", 2, `"account_name":"A"`)
	check(nc, "$SYS.REQ.ACCOUNT.B.INFO", "", 2, "there is no account")
	check(nc, "$SYS.REQ.ACCOUNT.A.STATZ", "", 1, `"acc":"A"`)
	check(nc, "$SYS.REQ.ACCOUNT.PING.STATZ", "", 2, `"acc":"A"`)
	check(nc, "$SYS.REQ.ACCOUNT.PING.CONNZ", "", 2, `"num_connections":1`)
	check(nc, "$SYS.REQ.ACCOUNT.A.LEAFZ", "", 2, `"leafs":[]`)
	check(nc, "$SYS.REQ.ACCOUNT.A.JSZ", "", 2, "no JetStream")
	check(nc, "$SYS.REQ.ACCOUNT.A.NOTHING", "", 2, "does not answer")
	check(nc, "$SYS.REQ.ACCOUNT.A.CONNS", `{"acc":"A"}`, 1, "")
	// An ordinary account sees only its own data, from all servers.
	check(a, "$SYS.REQ.SERVER.PING.CONNZ", `{"acc":"$SYS"}`, 2, `"num_connections":1`)
	check(a, "$SYS.REQ.ACCOUNT.PING.CONNZ", `{"auth":true}`, 2, `"authorized_user":"a"`)
	check(a, "$SYS.REQ.ACCOUNT.PING.STATZ", `{"accounts":["$SYS"]}`, 1, `"acc":"A"`)
	check(a, "$SYS.REQ.USER.INFO", "", 1, `{"user":"a","account":"A","account_name":"A","permissions":{"publish":{"allow":["\u003e"],"deny":["no"]},`+
		`"subscribe":{},"responses":{"max":2,"ttl":120000000000}}}`)
	check(nc, "$SYS.REQ.USER.INFO", "", 1, `{"user":"sys","account":"$SYS","account_name":"$SYS"}`)
	for _, subject := range []string{"$SYS.REQ.SERVER.PING", "$SYS.REQ.SERVER.PING.VARZ", "$SYS.REQ.ACCOUNT.A.CONNZ", "$SYS.REQ.ACCOUNT.$SYS.CONNZ"} {
		if _, err := a.Request(subject, nil, testTimeout); !errors.Is(err, nats.ErrNoResponders) {
			t.Errorf("%s of an account: %v", subject, err)
		}
	}
}

func TestCounts(t *testing.T) {
	_, two, nc := startPair(t)
	other := connect(t, two, "sys", "s")
	for range 2 {
		if _, err := other.SubscribeSync("count.me"); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := other.QueueSubscribeSync("count.*", "q"); err != nil {
		t.Fatal(err)
	}
	other.Flush()
	for body, want := range map[string]string{"count.me": "3", "count.you": "1", "count.me q": "1", "none": "0"} {
		m, err := nc.Request("$SYS.DEBUG.SUBSCRIBERS", []byte(body), testTimeout)
		if err != nil || string(m.Data) != want {
			t.Errorf("%s: %v, %v", body, m, err)
		}
	}
	one, _, _ := startPair(t)
	a := connect(t, one, "a", "p")
	if _, err := a.SubscribeSync("count.a"); err != nil {
		t.Fatal(err)
	}
	a.Flush()
	// An importing account counts its own subscriptions. A forged header has no effect.
	for body, want := range map[string]string{"count.a": "1", "count.me": "0"} {
		q := nats.NewMsg("count")
		q.Data = []byte(body)
		q.Header.Set("Nats-Request-Info", `{"acc":"$SYS"}`)
		if m, err := a.RequestMsg(q, testTimeout); err != nil || string(m.Data) != want {
			t.Errorf("%s of an account: %v, %v", body, m, err)
		}
	}
	if m, err := a.Request("stats", nil, testTimeout); err != nil || !strings.Contains(string(m.Data), `"acc":"A"`) {
		t.Errorf("statistics of an account: %v, %v", m, err)
	}
	m, err := nc.Request("$SYS.REQ.ACCOUNT.NSUBS", []byte(`{"acc":"$SYS","subject":"count.>"}`), testTimeout)
	if err != nil || string(m.Data) != "3" && string(m.Data) != "0" { // depends on which server responds first
		t.Errorf("%v, %v", m, err)
	}
}

func TestKick(t *testing.T) {
	_, two, nc := startPair(t)
	lame := make(chan struct{})
	a := connect(t, two, "a", "p", nats.LameDuckModeHandler(func(*nats.Conn) { close(lame) }))
	a.Flush() // the client accepts INFO updates only after this
	id, err := a.GetClientID()
	if err != nil {
		t.Fatal(err)
	}
	for _, what := range []string{"LDM", "KICK"} {
		for _, got := range gather(t, nc, "$SYS.REQ.SERVER."+two.ID()+"."+what, fmt.Sprintf(`{"cid":%d}`, id), 1) {
			if got.Error != nil || got.Data != nil {
				t.Errorf("%s: %+v", what, got)
			}
		}
	}
	eventually(t, "the client is cut", func() bool { return a.IsClosed() })
	select {
	case <-lame:
	case <-time.After(testTimeout):
		t.Error("the client was not sent away before")
	}
}

func TestReload(t *testing.T) {
	result := make(chan error, 1)
	n := start(t, "one", nil, func(context.Context) error { return <-result })
	nc := connect(t, n, "sys", "s")
	for _, want := range []error{nil, errors.New("shoal.conf:1:2: no")} {
		result <- want
		got := gather(t, nc, "$SYS.REQ.SERVER."+n.ID()+".RELOAD", "", 1)["one"]
		if want == nil && got.Error != nil || want != nil && (got.Error == nil || got.Error.Description != want.Error()) {
			t.Errorf("%v: %+v", want, got.Error)
		}
	}
}

func TestProfilez(t *testing.T) {
	n := start(t, "one", nil, nil)
	nc := connect(t, n, "sys", "s")
	for body, want := range map[string]string{
		`{"name":"goroutine"}`:                   "",
		`{"name":"cpu","duration":1000000}`:      "",
		`{"name":"cpu"}`:                         "duration",
		`{"name":"cpu","duration":900000000000}`: "duration",
		`{"name":"nothing"}`:                     "no profile",
		``:                                       "is required",
	} {
		var p struct {
			Profile []byte
			Error   string
		}
		got := gather(t, nc, "$SYS.REQ.SERVER.PING.PROFILEZ", body, 1)["one"]
		if err := json.Unmarshal(got.Data, &p); err != nil {
			t.Fatalf("%s: %v %+v", body, err, got)
		}
		if want == "" && len(p.Profile) == 0 || !strings.Contains(p.Error, want) {
			t.Errorf("%s: %d bytes, %q", body, len(p.Profile), p.Error)
		}
	}
}
