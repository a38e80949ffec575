package jetstream_test

import (
	"strings"
	"testing"

	"shoal/node"
	"shoal/streams/api"
)

func TestAccountLimits(t *testing.T) {
	s := startServer(t, func(o *node.Options) {
		o.Accounts = []node.AccountOptions{{Name: "A"}, {Name: "B"}}
		o.JetStream.MaxStorage = 2000
		o.JetStream.Accounts = map[string]api.AccountLimits{"A": {MaxStorage: 1000, MaxStreams: 2, StorageMaxStreamBytes: 800}}
	})
	a, b := s.connect("A"), s.connect("B")
	b.call("INFO", "", "10039")
	a.call("STREAM.CREATE.S", `{"name":"S","max_bytes":900}`, "10122")
	a.call("STREAM.CREATE.S", `{"name":"S","storage":"memory"}`, "10028")
	a.create("S", `,"max_bytes":800`)
	a.create("T", "")
	a.call("STREAM.UPDATE.T", `{"name":"T","max_bytes":201}`, "10047")
	a.call("STREAM.CREATE.U", `{"name":"U"}`, "10027")
	a.ask("T.a", strings.Repeat("x", 1000), "10002")
	a.ask("S.a", "", `"seq":1`)

	s.options.JetStream.Accounts = map[string]api.AccountLimits{"B": api.Unlimited()}
	check(t, s.Reload(t.Context(), s.options))
	a.call("INFO", "", "10039")
	a.ask("S.a", "", "Status=503")
	b.call("STREAM.CREATE.S", `{"name":"S","max_bytes":1201}`, "10047")
	b.create("S", "")

	s.options.JetStream.Accounts = map[string]api.AccountLimits{"A": api.Unlimited()}
	check(t, s.Reload(t.Context(), s.options))
	a.ask("S.a", "", `"seq":2`)
	a.ask("T.a", strings.Repeat("x", 1000), `"seq":1`)

	s.options.JetStream.StoreDir = "elsewhere"
	if err := s.Reload(t.Context(), s.options); err == nil || !strings.HasPrefix(err.Error(), "store_dir:") {
		t.Errorf("got %v", err)
	}
}

func TestImports(t *testing.T) {
	s := startServer(t, func(o *node.Options) {
		service := func(subject, to string) node.Import {
			return node.Import{Account: "A", Service: true, Subject: subject, To: to}
		}
		o.Accounts = []node.AccountOptions{
			{Name: "A", Exports: []node.Export{{Subject: "$JS.API.>", Service: true}, {Subject: "S.>", Service: true}}},
			{Name: "B", Imports: []node.Import{service("$JS.API.STREAM.>", "A.>"), service("$JS.API.DIRECT.GET.S", ""), service("S.>", "")}},
			{Name: "C", Imports: []node.Import{service("$JS.API.>", "")}},
		}
		o.JetStream.Accounts = map[string]api.AccountLimits{"A": api.Unlimited(), "B": api.Unlimited()}
	})
	b, c := s.connect("B"), s.connect("C")
	c.create("S", `,"allow_direct":true`)
	b.ask("S.a", "x", `"seq":1`)
	b.call("DIRECT.GET.S", `{"seq":1}`, "Nats-Stream=S")
	b.ask("A.MSG.GET.S", `{"seq":1}`, `"seq":1,"data"`) // without the header that names the importer
	b.call("STREAM.INFO.S", "", "10059")
	c.call("INFO", "", `"streams":1`)
}

func TestDomain(t *testing.T) {
	c := startServer(t, func(o *node.Options) { o.JetStream.Domain = "hub" }).connect("")
	c.create("$KV", "")
	c.ask("$JS.hub.API.INFO", "", `"domain":"hub"`)
	c.ask("$JS.hub.API.$KV.b.k", "", `{"stream":"$KV","domain":"hub","seq":1}`)
	c.ask("$JS.other.API.INFO", "", "Status=503")
}

// twoAccounts configures A and B with streams, and the system account SYS.
func twoAccounts(o *node.Options) {
	o.Accounts, o.SystemAccount = []node.AccountOptions{{Name: "A"}, {Name: "B"}, {Name: "SYS"}}, "SYS"
	o.JetStream.Accounts = map[string]api.AccountLimits{"A": api.Unlimited(), "B": api.Unlimited()}
}

func TestAccountPurge(t *testing.T) {
	const initiated = `account_purge_response","initiated":true}`
	s := startServer(t, twoAccounts)
	a, b, system := s.connect("A"), s.connect("B"), s.connect("SYS")
	a.create("S", "")
	a.create("M", `,"storage":"memory"`)
	b.create("S", "")
	a.call("ACCOUNT.PURGE.B", "", "10003")
	system.call("ACCOUNT.PURGE.unknown", "", initiated)
	system.call("ACCOUNT.PURGE.A", "", initiated)
	a.call("INFO", "", `"streams":0`)
	a.create("S", "")
	b.call("INFO", "", `"streams":1`)

	without := s.options
	without.JetStream.Accounts = map[string]api.AccountLimits{"A": api.Unlimited()}
	check(t, s.Reload(t.Context(), without))
	b.call("ACCOUNT.PURGE.A", "", "10039")
	system.call("ACCOUNT.PURGE.B", "", initiated)
	check(t, s.Reload(t.Context(), s.options))
	b.call("INFO", "", `"streams":0`)
}

func TestLimitReachedAdvisory(t *testing.T) {
	s := startServer(t, twoAccounts, func(o *node.Options) { o.JetStream.MaxRequests = 1 })
	a, system := s.connect("A"), s.connect("SYS")
	system.listen("$JS.EVENT.ADVISORY.API.LIMIT_REACHED")
	check(t, system.Flush())
	defer s.disk.Hang()()
	a.call("STREAM.CREATE.S", `{"name":"S"}`)
	a.call("INFO", "", "10167")
	system.want(`advisory.v1.api_limit_reached…"dropped":1,"server"`)
}
