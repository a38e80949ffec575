package mesh

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"shoal/node/pubsub"
	"shoal/node/transport"
	"shoal/wire"
	"shoal/wire/wiretest"
)

// traceRecorder collects message traces, so that the test can publish them later.
type traceRecorder struct{ pending []func(*pubsub.Local) }

func (*traceRecorder) UserInfo(pubsub.Asker) []byte { return nil }

func (g *traceRecorder) Traced(account, subject string, t *pubsub.MessageTrace) {
	g.pending = append(g.pending, func(l *pubsub.Local) {
		text, err := json.Marshal(t)
		if err != nil {
			panic(err)
		}
		l.PublishIn(account, pubsub.Message{Subject: subject, Payload: text}) // the subject may be invalid
	})
}

// linkedAccounts returns accounts with many paths for messages: imports to shorter and longer subjects,
// through a third account, services and mappings.
func linkedAccounts() []pubsub.AccountOptions {
	all := func(to string) []pubsub.MappedTo { return []pubsub.MappedTo{{Subject: to, Weight: 100}} }
	return []pubsub.AccountOptions{
		{
			Name: "A", TraceDest: "told",
			Exports: []pubsub.Export{
				{Subject: "deliver.>"}, {Subject: "p.*.*"},
				{Subject: "ask", Service: true, AllowTrace: true}, {Subject: "list.*", Service: true, Response: pubsub.ResponseStream},
			},
			Mappings: []pubsub.Mapping{{Subject: "m.*", Destinations: all("deliver.$1")}, {Subject: "to.*", Destinations: all("deliver.to.$1")}},
		},
		{
			Name: "B",
			Imports: []pubsub.Import{
				{Account: "A", Subject: "deliver.>", To: "d.>", AllowTrace: true}, {Account: "A", Subject: "p.*.*", To: "price.in.$2.of.$1"},
				{Account: "A", Subject: "ask", Service: true, To: "a.much.longer.question"}, {Account: "A", Subject: "list.*", Service: true, To: "l.*"},
			},
			Exports:  []pubsub.Export{{Subject: "d.>"}, {Subject: "l.*", Service: true, Response: pubsub.ResponseStream}},
			Mappings: []pubsub.Mapping{{Subject: "x", Destinations: all("y")}},
		},
		{
			Name: "C",
			Imports: []pubsub.Import{
				{Account: "B", Subject: "d.>", To: "what.has.come.over.two.accounts.>"}, {Account: "B", Subject: "l.*", Service: true, To: "*"},
			},
		},
	}
}

// listeners are the clients in FuzzPeer. Each publishes before and after the peer's input.
var listeners = []struct{ account, subscribe, publish string }{
	{"A", "SUB > 1\r\nSUB ask q 22\r\nSUB list.* q 333\r\n", "PUB deliver.x 2\r\nhi\r\nPUB m.x r 2\r\nhi\r\nHPUB m.x r" + tracedTail},
	{"B", "SUB > 1\r\nSUB d.x 22\r\nSUB d.> q " + strings.Repeat("7", 60) + "\r\nSUB price.> q 4\r\nSUB d.> 5\r\nUNSUB 5 3\r\n",
		"PUB a.much.longer.question d.x 2\r\nhi\r\nPUB l.x r 2\r\nhi\r\nHPUB l.x r" + tracedTail + "PUB x 1\r\n1\r\n"},
	{"C", "SUB what.> 1\r\nSUB > q 22\r\nSUB r 333\r\n", "PUB x r 2\r\nhi\r\nHPUB x r" + tracedTail},
	{pubsub.GlobalAccount, "SUB > 1\r\nSUB a.* q 22\r\n", "PUB a.b r 2\r\nhi\r\n"},
}

// FuzzPeer sends arbitrary bytes and generated operations from an authenticated peer to linked accounts.
// Nothing may panic, and all output must be whole operations. OWED in the input stands for a pending reply
// subject.
func FuzzPeer(f *testing.F) {
	const ack = "$JS.ACK.S.C.1.1.1.17.4"
	for _, seed := range []string{
		"RMSG A deliver.orders.of.a.customer.with.a.long.name " + ack + "@ev.0 2\r\nhi\r\nRMSG A deliver.x " + ack + "@a.very.long.subject 2\r\nhi\r\n",
		"HMSG A deliver.x + " + ack + "@ev q 12 14\r\nNATS/1.0\r\n\r\nhi\r\nRMSG B d.x + $JS.ACK.D.H.S.C.1.1.1.17.4@ev q q 0\r\n\r\n",
		"RMSG A deliver.x $JS.ACK.a@b.C.1.1.1.17.4@ev 2\r\nhi\r\nRMSG A p.x.y $JS.ACK........@@ 2\r\nhi\r\n",
		"RMSG A p.tea.eur | q nobody 2\r\nhi\r\nLMSG l A p.tea.eur r 0 2\r\nhi\r\nRMSG A deliver.x | 2\r\nhi\r\n",
		"RS+ A > \r\nRS+ A ask q 3\r\nLS+ l A list.* q 1\r\nRS+ B > q 9\r\nRS+ C r\r\nRS- A >\r\n",
		"RMSG A OWED 2\r\nhi\r\nRMSG A OWED + r q 2\r\nhi\r\nHMSG A OWED" + tracedTail + "RMSG A OWED 0\r\n\r\n",
		"RS+ B >\r\nRS+ A >\r\nHMSG A deliver.x" + tracedTail + "HMSG A deliver.x + " + ack + "@ev q" + tracedTail + "HMSG B l.x r" + tracedTail,
		"HMSG A deliver.x 74 76\r\nNATS/1.0\r\nNats-Trace-Dest: to.b\r\nNats-Trace-Hop: 1\r\nNats-Trace-Only: 1\r\n\r\nhi\r\n",
	} {
		f.Add([]byte(seed), []byte(seed))
	}
	f.Fuzz(runPeerInput)
}

// runPeerInput runs one input of FuzzPeer on a new mesh.
func runPeerInput(t *testing.T, input, choices []byte) {
	g := new(traceRecorder)
	m := newMesh(t, Options{ServerName: "n", Cluster: ClusterOptions{Name: "C", Port: transport.RandomPort}}, linkedAccounts()...)
	m.broker.SetSystem(g)
	local, err := m.broker.NewLocal(pubsub.LocalOptions{Account: pubsub.SystemAccount})
	if err != nil {
		t.Fatal(err)
	}
	var scripts []*wiretest.Script
	var sessions []*pubsub.Session
	must := func(p *wiretest.Script, text string) {
		t.Helper()
		if !p.Feed([]byte(text)) {
			t.Fatalf("closed after %.200q", text)
		}
	}
	for _, l := range listeners {
		p, s := playClient(m)
		scripts, sessions = append(scripts, p), append(sessions, s)
		must(p, strings.Replace(wiretest.ConnectQuiet, "{", `{"user":"`+l.account+`",`, 1)+l.subscribe)
	}
	r, _ := playRoute(m)
	must(r, wiretest.RouteHandshake("X")+"PONG\r\n")
	publish := func() {
		for i, l := range listeners {
			must(scripts[i], l.publish)
		}
	}
	publish()
	owed := "none"
	if all := m.broker.ReplyChanges(); len(all) > 0 {
		owed = all[0].Open[0].Subject
	}
	m.broker.StopTracking()
	if len(choices) > 1000 {
		choices = choices[:1000] // limits the run time
	}
	must(r, wiretest.Routed(choices, owed))
	r.Feed(bytes.ReplaceAll(input, []byte("OWED"), []byte(owed)))
	publish()
	for range 3 { // a trace may cause further traces
		pending := g.pending
		g.pending = nil
		for _, f := range pending {
			f(local)
		}
	}

	sids := make([][]string, len(sessions))
	for i, s := range sessions {
		for _, sub := range s.Subscriptions() {
			sids[i] = append(sids[i], sub.SID)
		}
	}
	local.Close()
	closeAll(t, m, append(scripts, r)...)
	checkOutput(t, r, wire.FromRoute, nil)
	for i, p := range scripts {
		checkOutput(t, p, wire.FromServer, sids[i])
	}
}

// checkOutput checks that a connection got whole operations, and a client only messages for its subscriptions.
func checkOutput(t *testing.T, script *wiretest.Script, role wire.Role, sids []string) {
	t.Helper()
	p := wire.Parser{Role: role, Headers: true, MaxControlLine: 32 << 20}
	for text := []byte(script.String()); len(text) > 0; {
		k, err := p.Next(text)
		op := &p.Op
		if err == nil && k == 0 {
			err = errors.New("incomplete")
		}
		if err == nil && op.Subject != nil {
			// Clients of nats-servers can put CR into a subject, and libraries know that.
			if bytes.ContainsAny(op.Subject, " \t\n") || bytes.ContainsAny(op.Reply, " \t\n") {
				err = errors.New("a blank in a subject")
			}
			if role == wire.FromServer && !slices.Contains(sids, string(op.SID)) && string(op.SID) != "5" {
				err = fmt.Errorf("no subscription has the ID %q", op.SID)
			}
		}
		if err != nil {
			t.Fatalf("the connection with the subscriptions %q got %.200q: %v", sids, text, err)
		}
		text = text[k:]
	}
}
