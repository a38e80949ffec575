package precheck

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
)

// Package command tests files with the real parser, and compat tests running nats-servers.

func FuzzDescribe(f *testing.F) {
	cases, err := os.ReadFile("../testdata/precheck.txt")
	if err != nil {
		f.Fatal(err)
	}
	for part := range strings.SplitSeq(string(cases), "\n--- ") {
		_, text, _ := strings.Cut(part, "\n")
		text, _, _ = strings.Cut(text, "\n=== ")
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		r := &report{}
		if in, err := describe(r, &file{name: "input", text: text}); (in == nil) == (err == nil) {
			t.Errorf("got %v and %v", in, err)
		}
		if strings.Contains(r.String(), "\x1b") {
			t.Error("the report has a control character")
		}
	})
}

// TestOtherVersions checks answers that only older and newer servers give.
func TestOtherVersions(t *testing.T) {
	pages := map[string]string{
		"varz": `{"server_id": "a", "version": "2.10.7", "jetstream": {"config": {}}, "trusted_operators_jwt": ["x"]}`,
		"jsz": `{"account_details": [{"name": "$G", "stream_detail": [
			{"name": "NEW\u001b", "config": {"name": "NEW", "teleport": true}},
			{"name": "S", "config": {"name": "S", "num_replicas": 3, "sources": [{"name": "O", "external": {"api": "$JS.hub.API"}}]},
			 "consumer_detail": [
				{"name": "new", "config": {"durable_name": "new", "teleport": true}},
				{"name": "one", "config": {"durable_name": "one", "ack_policy": "explicit", "num_replicas": 1}}]}]}]}`,
	}
	r := &report{}
	u := newUsage(r)
	for range 2 {
		if err := u.addServer(func(page string, _ map[string]any, v any) error { return json.Unmarshal([]byte(pages[page]), v) }); err != nil {
			t.Fatal(err)
		}
	}
	u.finish()
	got := strings.Join(strings.Fields(r.String()), " ")
	for _, want := range []string{
		"2 streams with 0 B, 2 consumers", "3 things do not work", `"teleport"): NEW?`, `"teleport"): new of S.`, "JWTs: the clients of a.",
		"as its stream: one of S.", "until you edit it: S.", "another domain", "Stop the consumers",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing in\n%s", want, r)
		}
	}
}
