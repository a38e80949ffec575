package node

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"shoal/node/auth"
	"shoal/wire/wiretest"
)

// tenants returns the test accounts: A exports to B, and C is isolated.
func tenants() []AccountOptions {
	return []AccountOptions{
		{
			Name: "A",
			Exports: []Export{
				{Subject: "news.>"},
				{Subject: "price.*.*"},
				{Subject: "help", Service: true},
				{Subject: "list.*", Service: true, Response: ResponseStream},
			},
		},
		{
			Name: "B",
			Imports: []Import{
				{Account: "A", Subject: "news.>", To: "from.a.news.>"},
				{Account: "A", Subject: "price.*.*", To: "cost.$2.$1"},
				{Account: "A", Subject: "help", Service: true, To: "a.help"},
				{Account: "A", Subject: "list.*", Service: true},
			},
			Mappings: []Mapping{
				{Subject: "old.*", Destinations: []MappedTo{{Subject: "new.$1", Weight: 100}}},
				{Subject: "gone", Destinations: []MappedTo{{Subject: "a.help", Weight: 100}}},
			},
			Limits: AccountLimits{MaxConnections: 5, MaxSubscriptions: 3, MaxPayload: 1000},
		},
		{Name: "C"},
	}
}

func startTenants(t *testing.T) *Node {
	return startNode(t, Options{Authenticator: accountPerUser{}, Accounts: tenants()})
}

var roundTrip = regexp.MustCompile(`,"rtt":[0-9]+`)

// readRequest reads a request from account B and returns its reply subject.
func readRequest(p *wiretest.Conn, subject, sid, payload string) (reply string) {
	p.T.Helper()
	return readRequestWith(p, subject, sid, `NATS/1.0|Nats-Request-Info: {"acc":"B"}||`+payload)
}

// readRequestWith is like readRequest, but want includes the headers, with | in place of CRLF.
func readRequestWith(p *wiretest.Conn, subject, sid, want string) (reply string) {
	p.T.Helper()
	var header, size int
	line := p.Line()
	if _, err := fmt.Sscanf(line, "HMSG "+subject+" "+sid+" %s %d %d", &reply, &header, &size); err != nil {
		p.T.Fatalf("got %q", line)
	}
	got := p.Read(size + 2)
	if end := strings.Index(got, "\r\n\r\n") + 4; end != header {
		p.T.Fatalf("wrong header size %d for %q", header, got)
	}
	got = strings.TrimSuffix(strings.ReplaceAll(roundTrip.ReplaceAllString(got, ""), "\r\n", "|"), "|")
	if got != want {
		p.T.Fatalf("got %q, want %q", got, want)
	}
	return reply
}

func TestAccountsAreIsolated(t *testing.T) {
	t.Parallel()
	n := startTenants(t)
	for _, user := range []string{"B", "C", "$G"} {
		s := dial(t, n, connectAs(user)+"SUB > 1\r\n")
		s.Sync()
		p := dial(t, n, connectAs("A")+"PUB x 2\r\nhi\r\n")
		p.Sync()
		s.Sync()
	}
}

func TestStreamImport(t *testing.T) {
	t.Parallel()
	n := startTenants(t)
	p := dial(t, n, connectAs("A"))
	for _, tt := range []struct{ sub, pub, want string }{
		{"from.a.news.>", "news.x.y", "from.a.news.x.y"},
		{"from.a.news.x", "news.x", "from.a.news.x"},
		{"from.*.news.*", "news.x", "from.a.news.x"},
		{">", "news.x", "from.a.news.x"},
		{"cost.eur.*", "price.tea.eur", "cost.eur.tea"},
		{"cost.usd.*", "price.tea.eur", ""},
		{"news.x", "news.x", ""},
	} {
		t.Run(tt.sub, func(t *testing.T) {
			s := dial(t, n, connectAs("B")+"SUB "+tt.sub+" 7\r\n")
			s.Sync()
			for range 3 { // later messages use the cache
				p.Send("PUB " + tt.pub + " 2\r\nhi\r\n")
				p.Sync()
				if tt.want != "" {
					s.Want(wiretest.Msg(tt.want, "7", "hi"))
				}
			}
			s.Send("UNSUB 7\r\n")
			s.Sync()
			p.Send("PUB " + tt.pub + " 2\r\nhi\r\n")
			p.Sync()
			s.Sync()
		})
	}
	wiretest.Eventually(t, "no subscription is left", func() bool { return n.Index("").Subscriptions == 0 })
}

func TestStreamImportLimit(t *testing.T) {
	t.Parallel()
	n := startTenants(t)
	s := dial(t, n, connectAs("B")+"SUB from.a.news.x q 7\r\nUNSUB 7 2\r\n")
	s.Sync()
	p := dial(t, n, connectAs("A")+strings.Repeat("PUB news.x 2\r\nhi\r\n", 5))
	p.Sync()
	s.Want(wiretest.Msg("from.a.news.x", "7", "hi") + wiretest.Msg("from.a.news.x", "7", "hi"))
	s.Sync()
	wiretest.Eventually(t, "the subscription has ended", func() bool { return n.Index("").Subscriptions == 0 })
}

func TestServiceImport(t *testing.T) {
	t.Parallel()
	n := startTenants(t)
	service := dial(t, n, connectAs("A")+"SUB help 1\r\nSUB list.* 2\r\n")
	service.Sync()
	client := dial(t, n, connectAs("B")+"SUB inbox.* 9\r\n")
	client.Sync()
	for i := range 3 {
		client.Send(fmt.Sprintf("PUB a.help inbox.%d 2\r\nhi\r\n", i))
		reply := readRequest(service, "help", "1", "hi")
		if !strings.HasPrefix(reply, "_R_.") {
			t.Fatalf("reply subject = %q, want prefix _R_.", reply)
		}
		service.Send("PUB " + reply + " 2\r\nok\r\n")
		client.Want(wiretest.Msg(fmt.Sprintf("inbox.%d", i), "9", "ok"))
		service.Send("PUB " + reply + " 2\r\nno\r\n") // only one response is allowed
		service.Sync()
		client.Sync()
	}
	client.Send("PUB list.x inbox.s 2\r\nhi\r\n")
	reply := readRequest(service, "list.x", "2", "hi")
	for range 3 {
		service.Send("PUB " + reply + " 2\r\nok\r\n")
		client.Want(wiretest.Msg("inbox.s", "9", "ok"))
	}
	client.Send("PUB gone inbox.m 2\r\nhi\r\n")
	service.Send("PUB " + readRequest(service, "help", "1", "hi") + " 2\r\nok\r\n")
	client.Want(wiretest.Msg("inbox.m", "9", "ok"))
}

// TestRequestInfo checks that a client's headers reach the service, except a forged Nats-Request-Info.
func TestRequestInfo(t *testing.T) {
	t.Parallel()
	n := startTenants(t)
	service := dial(t, n, connectAs("A")+"SUB help 1\r\n")
	service.Sync()
	plain := dial(t, n, `CONNECT {"verbose":false,"user":"A"}`+"\r\nSUB help 1\r\n")
	plain.Sync()
	client := dial(t, n, connectAs("B"))
	for _, tt := range []struct{ sent, want string }{
		{"NATS/1.0||", ""},
		{"NATS/1.0|a: b||", "a: b|"},
		{"NATS/1.0|a: b|Nats-Request-Info: {}|c: d||", "a: b|c: d|"},
		{"NATS/1.0|nats-request-info : {}|NATS-REQUEST-INFO:{}||", ""},
		{"NATS/1.0", ""},
		{"", ""},
	} {
		header := strings.ReplaceAll(tt.sent, "|", "\r\n")
		client.Send(fmt.Sprintf("HPUB a.help r %d %d\r\n%shi\r\n", len(header), len(header)+2, header))
		readRequestWith(service, "help", "1", "NATS/1.0|"+tt.want+`Nats-Request-Info: {"acc":"B"}||hi`)
		if line := plain.Line(); !strings.HasPrefix(line, "MSG help 1 _R_.") || !strings.HasSuffix(line, " 2") {
			t.Errorf("without headers, the request is %q", line)
		}
		plain.Want("hi\r\n")
	}
}

func TestRequestInfoThroughAccounts(t *testing.T) {
	t.Parallel()
	n := startNode(t, Options{Authenticator: accountPerUser{}, Accounts: []AccountOptions{
		{Name: "A", Exports: []Export{{Subject: "a", Service: true}}},
		{Name: "B", Exports: []Export{{Subject: "b", Service: true}}, Imports: []Import{{Account: "A", Subject: "a", Service: true, To: "b"}}},
		{Name: "C", Imports: []Import{{Account: "B", Subject: "b", Service: true}}},
	}})
	service := dial(t, n, connectAs("A")+"SUB a 1\r\n")
	service.Sync()
	dial(t, n, connectAs("C")+"PUB b r 2\r\nhi\r\n").Sync()
	readRequestWith(service, "a", "1", `NATS/1.0|Nats-Request-Info: {"acc":"C","svc":"B"}||hi`)
}

// TestStreamedResponseEnds checks that an empty or undeliverable message ends a streamed response.
func TestStreamedResponseEnds(t *testing.T) {
	t.Parallel()
	n := startTenants(t)
	service := dial(t, n, connectAs("A")+"SUB list.* 1\r\n")
	service.Sync()
	client := dial(t, n, connectAs("B")+"SUB r 9\r\nPUB list.x r 2\r\nhi\r\n")
	reply := readRequest(service, "list.x", "1", "hi")
	service.Send(fmt.Sprintf("PUB %[1]s 2\r\n1 \r\nPUB %[1]s 2\r\n2 \r\nPUB %[1]s 0\r\n\r\nPUB %[1]s 2\r\nno\r\n", reply))
	client.Want(wiretest.Msg("r", "9", "1 ") + wiretest.Msg("r", "9", "2 ") + wiretest.Msg("r", "9", ""))
	service.Sync()
	client.Sync()

	client.Send("UNSUB 9\r\nPUB list.x r 2\r\nhi\r\n")
	reply = readRequest(service, "list.x", "1", "hi")
	service.Send(fmt.Sprintf("PUB %s 2\r\nno\r\n", reply)) // has no subscriber, which also ends the stream
	service.Sync()
	client.Send("SUB r 9\r\n")
	client.Sync()
	service.Send(fmt.Sprintf("PUB %s 2\r\nno\r\n", reply))
	service.Sync()
	client.Sync()
}

// TestResponseWithReplySubject checks that the requester can reply once to a response from another account.
func TestResponseWithReplySubject(t *testing.T) {
	t.Parallel()
	n := startTenants(t)
	service := dial(t, n, connectAs("A")+"SUB help 1\r\nSUB more 2\r\n")
	service.Sync()
	client := dial(t, n, connectAs("B")+"SUB r 9\r\nPUB a.help r 2\r\nhi\r\n")
	service.Send("PUB " + readRequest(service, "help", "1", "hi") + " more 5\r\nwhat?\r\n")
	var back string
	if _, err := fmt.Sscanf(client.Line(), "MSG r 9 %s 5", &back); err != nil || !strings.HasPrefix(back, "_R_.") {
		t.Fatalf("reply subject = %q, want prefix _R_.", back)
	}
	client.Want("what?\r\n")
	client.Send(fmt.Sprintf("PUB %[1]s 4\r\nthat\r\nPUB %[1]s 2\r\nno\r\n", back))
	service.Want(wiretest.Msg("more", "2", "that"))
	client.Sync()
	service.Sync()
	dial(t, n, connectAs("B")+"PUB more 2\r\nno\r\n").Sync()
	service.Sync()
}

// TestMappingOfExporter checks that the exporting account's mappings apply to imported requests.
func TestMappingOfExporter(t *testing.T) {
	t.Parallel()
	n := startNode(t, Options{Authenticator: accountPerUser{}, Accounts: []AccountOptions{
		{
			Name:     "A",
			Exports:  []Export{{Subject: "old.*", Service: true}},
			Mappings: []Mapping{{Subject: "old.*", Destinations: []MappedTo{{Subject: "new.$1", Weight: 100}}}},
		},
		{Name: "B", Imports: []Import{{Account: "A", Subject: "old.*", Service: true}}},
	}})
	service := dial(t, n, connectAs("A")+"SUB > 1\r\n")
	service.Sync()
	dial(t, n, connectAs("B")+"PUB old.x r 2\r\nhi\r\n").Sync()
	readRequest(service, "new.x", "1", "hi")
	service.Sync()
}

func TestServiceImportWithoutService(t *testing.T) {
	t.Parallel()
	n := startTenants(t)
	client := dial(t, n, connectAs("B")+"SUB inbox.* 9\r\nPUB a.help inbox.1 2\r\nhi\r\n")
	client.Want(noResponders("inbox.1 9", "a.help"))
	if pending := len(pendingReplies(n)); pending != 0 {
		t.Errorf("%d replies are still awaited", pending)
	}
}

func TestMapping(t *testing.T) {
	t.Parallel()
	n := startTenants(t)
	s := dial(t, n, connectAs("B")+"SUB new.* 1\r\nSUB old.* 2\r\nPUB old.x 2\r\nhi\r\n")
	s.Want(wiretest.Msg("new.x", "1", "hi"))
	s.Sync()
	s.Send("UNSUB 1\r\nSUB r 3\r\nPUB old.y r 2\r\nhi\r\n")
	s.Want(noResponders("r 3", "new.y"))
}

// TestMappingAndPermissions checks that publish permissions apply to the mapped subject, not the original.
func TestMappingAndPermissions(t *testing.T) {
	t.Parallel()
	n := startNode(t, Options{
		Authenticator: users(t,
			auth.User{Name: "from", Permissions: allowOnly([]string{"old"}, nil)},
			auth.User{Name: "to", Permissions: allowOnly([]string{"new"}, nil)}),
		Accounts: []AccountOptions{
			{Name: GlobalAccount, Mappings: []Mapping{{Subject: "old", Destinations: []MappedTo{{Subject: "new", Weight: 100}}}}},
		},
	})
	s := dial(t, n, connectAs("to")+"SUB new 1\r\n")
	s.Sync()
	dial(t, n, connectAs("from")+"PUB old 2\r\nhi\r\n").Want("-ERR 'Permissions Violation for Publish to \"new\"'\r\n")
	s.Send("PUB old 2\r\nho\r\n")
	s.Want(wiretest.Msg("new", "1", "ho"))
}

func TestAccountLimits(t *testing.T) {
	t.Parallel()
	n := startTenants(t)
	s := dial(t, n, connectAs("B")+"SUB a 1\r\nSUB b 2\r\nSUB c 3\r\n")
	s.Sync()
	s.Send("SUB d 4\r\n")
	s.Want("-ERR 'maximum subscriptions exceeded'\r\n")
	for range 4 {
		dial(t, n, connectAs("B")+"SUB a 1\r\n").Sync() // the subscription limit is per connection
	}
	dial(t, n, connectAs("B")).Want("-ERR 'maximum account active connections exceeded'\r\n")
	s.Send("PUB x 1001\r\n")
	s.Want("-ERR 'Maximum Payload Violation'\r\n")
}

// TestTrafficStaysWithItsAccount checks the counters when a client logs in again to another account.
func TestTrafficStaysWithItsAccount(t *testing.T) {
	t.Parallel()
	n := startTenants(t)
	p := dial(t, n, connectAs("A")+"SUB x 1\r\nPUB x 3\r\nabc\r\n"+connectAs("C")+"PUB y 1\r\n1\r\nPUB y 1\r\n2\r\n"+connectAs("A")+"PUB x 2\r\nab\r\n")
	p.Want(wiretest.Msg("x", "1", "abc"))
	p.Sync()
	want := map[string][2]uint64{"A": {2, 5}, "B": {}, "C": {2, 2}}
	check := func(when string) {
		t.Helper()
		for _, a := range n.Accounts() {
			if counted, ok := want[a.Name]; ok && counted != [2]uint64{a.InMsgs, a.InBytes} {
				t.Errorf("%s, %s has %d messages with %d bytes, want %d", when, a.Name, a.InMsgs, a.InBytes, counted)
			}
		}
		if s := n.Stats(); s.InMsgs != 4 || s.InBytes != 7 {
			t.Errorf("%s, there are %d messages with %d bytes, want 4 with 7", when, s.InMsgs, s.InBytes)
		}
	}
	check("connected")
	p.Conn.Close()
	wiretest.Eventually(t, "the client is gone", func() bool { return n.Stats().Connections == 0 })
	check("gone")
}
