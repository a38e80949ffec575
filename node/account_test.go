package node

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"shoal/node/auth"
	"shoal/node/pubsub"
	"shoal/wire/wiretest"
)

// tenants are the accounts of the tests: A exports to B, of which C knows nothing.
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

// byName lets users in by their names, which are those of their accounts.
type byName struct{}

func (byName) Authenticate(c auth.Credentials) (*auth.Identity, error) {
	return &auth.Identity{User: c.User, Account: c.User}, nil
}
func (byName) Cost(auth.Credentials) auth.Cost        { return auth.CostFree }
func (byName) Anonymous(string) *auth.Identity        { return nil }
func (byName) Challenges() bool                       { return false }
func (byName) Renew(id *auth.Identity) *auth.Identity { return id }

// as is the CONNECT line of a user.
func as(user string) string {
	return fmt.Sprintf(`CONNECT {"verbose":false,"pedantic":false,"user":%q,"pass":"p","headers":true,"no_responders":true}`+"\r\n", user)
}

func startTenants(t *testing.T) *Node {
	return startNode(t, Options{Authenticator: byName{}, Accounts: tenants()})
}

var roundTrip = regexp.MustCompile(`,"rtt":[0-9]+`)

// requested reads a request of account B and returns the subject that is to be replied to.
func requested(p *wiretest.Conn, subject, sid, payload string) (reply string) {
	p.T.Helper()
	return requestedWith(p, subject, sid, `NATS/1.0|Nats-Request-Info: {"acc":"B"}||`+payload)
}

// requestedWith is requested for a message with headers, whose lines end with | instead of CRLF.
func requestedWith(p *wiretest.Conn, subject, sid, want string) (reply string) {
	p.T.Helper()
	var header, size int
	line := p.Line()
	if _, err := fmt.Sscanf(line, "HMSG "+subject+" "+sid+" %s %d %d", &reply, &header, &size); err != nil {
		p.T.Fatalf("got %q", line)
	}
	got := p.Read(size + 2)
	if end := strings.Index(got, "\r\n\r\n") + 4; end != header {
		p.T.Fatalf("the headers are said to end at %d in %q", header, got)
	}
	got = strings.TrimSuffix(strings.ReplaceAll(roundTrip.ReplaceAllString(got, ""), "\r\n", "|"), "|")
	if got != want {
		p.T.Fatalf("got %q, want %q", got, want)
	}
	return reply
}

func TestAccountsAreApart(t *testing.T) {
	n := startTenants(t)
	for _, user := range []string{"B", "C", "$G"} {
		s := dial(t, n, as(user)+"SUB > 1\r\n")
		s.Sync()
		p := dial(t, n, as("A")+"PUB x 2\r\nhi\r\n")
		p.Sync()
		s.Sync()
	}
}

func TestStreamImport(t *testing.T) {
	n := startTenants(t)
	p := dial(t, n, as("A"))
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
			s := dial(t, n, as("B")+"SUB "+tt.sub+" 7\r\n")
			s.Sync()
			for range 3 { // the later ones are remembered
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
	if left := n.Index("").Subscriptions; left != 0 {
		wiretest.Eventually(t, "nothing is left", func() bool { return n.Index("").Subscriptions == 0 })
	}
}

func TestStreamImportLimit(t *testing.T) {
	n := startTenants(t)
	s := dial(t, n, as("B")+"SUB from.a.news.x q 7\r\nUNSUB 7 2\r\n")
	s.Sync()
	p := dial(t, n, as("A")+strings.Repeat("PUB news.x 2\r\nhi\r\n", 5))
	p.Sync()
	s.Want(wiretest.Msg("from.a.news.x", "7", "hi") + wiretest.Msg("from.a.news.x", "7", "hi"))
	s.Sync()
	wiretest.Eventually(t, "the subscription has ended", func() bool { return n.Index("").Subscriptions == 0 })
}

func TestServiceImport(t *testing.T) {
	n := startTenants(t)
	service := dial(t, n, as("A")+"SUB help 1\r\nSUB list.* 2\r\n")
	service.Sync()
	client := dial(t, n, as("B")+"SUB inbox.* 9\r\n")
	client.Sync()
	for i := range 3 {
		client.Send(fmt.Sprintf("PUB a.help inbox.%d 2\r\nhi\r\n", i))
		reply := requested(service, "help", "1", "hi")
		if !strings.HasPrefix(reply, "_R_.") {
			t.Fatalf("the service is to reply to %q", reply)
		}
		service.Send("PUB " + reply + " 2\r\nok\r\n")
		client.Want(wiretest.Msg(fmt.Sprintf("inbox.%d", i), "9", "ok"))
		service.Send("PUB " + reply + " 2\r\nno\r\n") // one is enough
		service.Sync()
		client.Sync()
	}
	client.Send("PUB list.x inbox.s 2\r\nhi\r\n")
	reply := requested(service, "list.x", "2", "hi")
	for range 3 {
		service.Send("PUB " + reply + " 2\r\nok\r\n")
		client.Want(wiretest.Msg("inbox.s", "9", "ok"))
	}
	client.Send("PUB gone inbox.m 2\r\nhi\r\n")
	service.Send("PUB " + requested(service, "help", "1", "hi") + " 2\r\nok\r\n")
	client.Want(wiretest.Msg("inbox.m", "9", "ok"))
}

// TestRequestInfo sends headers along, of which those must not reach the service that only a server may
// write.
func TestRequestInfo(t *testing.T) {
	n := startTenants(t)
	service := dial(t, n, as("A")+"SUB help 1\r\n")
	service.Sync()
	plain := dial(t, n, `CONNECT {"verbose":false,"user":"A"}`+"\r\nSUB help 1\r\n")
	plain.Sync()
	client := dial(t, n, as("B"))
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
		requestedWith(service, "help", "1", "NATS/1.0|"+tt.want+`Nats-Request-Info: {"acc":"B"}||hi`)
		if line := plain.Line(); !strings.HasPrefix(line, "MSG help 1 _R_.") || !strings.HasSuffix(line, " 2") {
			t.Errorf("without headers, the request is %q", line)
		}
		plain.Want("hi\r\n")
	}
}

func TestRequestInfoThroughAccounts(t *testing.T) {
	n := startNode(t, Options{Authenticator: byName{}, Accounts: []AccountOptions{
		{Name: "A", Exports: []Export{{Subject: "a", Service: true}}},
		{Name: "B", Exports: []Export{{Subject: "b", Service: true}}, Imports: []Import{{Account: "A", Subject: "a", Service: true, To: "b"}}},
		{Name: "C", Imports: []Import{{Account: "B", Subject: "b", Service: true}}},
	}})
	service := dial(t, n, as("A")+"SUB a 1\r\n")
	service.Sync()
	dial(t, n, as("C")+"PUB b r 2\r\nhi\r\n").Sync()
	requestedWith(service, "a", "1", `NATS/1.0|Nats-Request-Info: {"acc":"C","svc":"B"}||hi`)
}

// TestAnswersThatEnd has services answer in several parts, of which an empty one is the last.
func TestAnswersThatEnd(t *testing.T) {
	n := startTenants(t)
	service := dial(t, n, as("A")+"SUB list.* 1\r\n")
	service.Sync()
	client := dial(t, n, as("B")+"SUB r 9\r\nPUB list.x r 2\r\nhi\r\n")
	reply := requested(service, "list.x", "1", "hi")
	service.Send(fmt.Sprintf("PUB %[1]s 2\r\n1 \r\nPUB %[1]s 2\r\n2 \r\nPUB %[1]s 0\r\n\r\nPUB %[1]s 2\r\nno\r\n", reply))
	client.Want(wiretest.Msg("r", "9", "1 ") + wiretest.Msg("r", "9", "2 ") + wiretest.Msg("r", "9", ""))
	service.Sync()
	client.Sync()

	client.Send("UNSUB 9\r\nPUB list.x r 2\r\nhi\r\n")
	reply = requested(service, "list.x", "1", "hi")
	service.Send(fmt.Sprintf("PUB %s 2\r\nno\r\n", reply)) // reaches nobody, so that is the end as well
	service.Sync()
	client.Send("SUB r 9\r\n")
	client.Sync()
	service.Send(fmt.Sprintf("PUB %s 2\r\nno\r\n", reply))
	service.Sync()
	client.Sync()
}

// TestAnswerThatAsks has a service ask back.
func TestAnswerThatAsks(t *testing.T) {
	n := startTenants(t)
	service := dial(t, n, as("A")+"SUB help 1\r\nSUB more 2\r\n")
	service.Sync()
	client := dial(t, n, as("B")+"SUB r 9\r\nPUB a.help r 2\r\nhi\r\n")
	service.Send("PUB " + requested(service, "help", "1", "hi") + " more 5\r\nwhat?\r\n")
	var back string
	if _, err := fmt.Sscanf(client.Line(), "MSG r 9 %s 5", &back); err != nil || !strings.HasPrefix(back, "_R_.") {
		t.Fatalf("who asks is to answer to %q", back)
	}
	client.Want("what?\r\n")
	client.Send(fmt.Sprintf("PUB %[1]s 4\r\nthat\r\nPUB %[1]s 2\r\nno\r\n", back))
	service.Want(wiretest.Msg("more", "2", "that"))
	client.Sync()
	service.Sync()
	dial(t, n, as("B")+"PUB more 2\r\nno\r\n").Sync()
	service.Sync()
}

// TestMappingOfExporter has a service under a subject that its account replaces.
func TestMappingOfExporter(t *testing.T) {
	n := startNode(t, Options{Authenticator: byName{}, Accounts: []AccountOptions{
		{
			Name:     "A",
			Exports:  []Export{{Subject: "old.*", Service: true}},
			Mappings: []Mapping{{Subject: "old.*", Destinations: []MappedTo{{Subject: "new.$1", Weight: 100}}}},
		},
		{Name: "B", Imports: []Import{{Account: "A", Subject: "old.*", Service: true}}},
	}})
	service := dial(t, n, as("A")+"SUB > 1\r\n")
	service.Sync()
	dial(t, n, as("B")+"PUB old.x r 2\r\nhi\r\n").Sync()
	requested(service, "new.x", "1", "hi")
	service.Sync()
}

func TestServiceImportWithoutService(t *testing.T) {
	n := startTenants(t)
	client := dial(t, n, as("B")+"SUB inbox.* 9\r\nPUB a.help inbox.1 2\r\nhi\r\n")
	header := "NATS/1.0 503\r\nNats-Subject: a.help\r\n\r\n"
	client.Want(fmt.Sprintf("HMSG inbox.1 9 %d %d\r\n%s\r\n", len(header), len(header), header))
	if owed := len(pendingReplies(n)); owed != 0 {
		t.Errorf("%d replies are still awaited", owed)
	}
}

func TestMapping(t *testing.T) {
	n := startTenants(t)
	s := dial(t, n, as("B")+"SUB new.* 1\r\nSUB old.* 2\r\nPUB old.x 2\r\nhi\r\n")
	s.Want(wiretest.Msg("new.x", "1", "hi"))
	s.Sync()
	header := "NATS/1.0 503\r\nNats-Subject: new.y\r\n\r\n"
	s.Send("UNSUB 1\r\nSUB r 3\r\nPUB old.y r 2\r\nhi\r\n")
	s.Want(fmt.Sprintf("HMSG r 3 %d %d\r\n%s\r\n", len(header), len(header), header))
}

// TestMappingAndPermissions has users publish by way of a mapping who may publish to its one end only.
func TestMappingAndPermissions(t *testing.T) {
	n := startNode(t, Options{
		Authenticator: users(t,
			auth.User{Name: "from", Permissions: only([]string{"old"}, nil)},
			auth.User{Name: "to", Permissions: only([]string{"new"}, nil)}),
		Accounts: []AccountOptions{
			{Name: GlobalAccount, Mappings: []Mapping{{Subject: "old", Destinations: []MappedTo{{Subject: "new", Weight: 100}}}}},
		},
	})
	s := dial(t, n, as("to")+"SUB new 1\r\n")
	s.Sync()
	dial(t, n, as("from")+"PUB old 2\r\nhi\r\n").Want("-ERR 'Permissions Violation for Publish to \"new\"'\r\n")
	s.Send("PUB old 2\r\nho\r\n")
	s.Want(wiretest.Msg("new", "1", "ho"))
}

func TestAccountLimits(t *testing.T) {
	n := startTenants(t)
	s := dial(t, n, as("B")+"SUB a 1\r\nSUB b 2\r\nSUB c 3\r\n")
	s.Sync()
	s.Send("SUB d 4\r\n")
	s.Want("-ERR 'maximum subscriptions exceeded'\r\n")
	for range 4 {
		dial(t, n, as("B")+"SUB a 1\r\n").Sync() // the limit is one of each
	}
	dial(t, n, as("B")).Want("-ERR 'maximum account active connections exceeded'\r\n")
	s.Send("PUB x 1001\r\n")
	s.Want("-ERR 'Maximum Payload Violation'\r\n")
}

// TestTrafficStaysWithItsAccount has a client log in a second time, to another account.
func TestTrafficStaysWithItsAccount(t *testing.T) {
	n := startTenants(t)
	p := dial(t, n, as("A")+"SUB x 1\r\nPUB x 3\r\nabc\r\n"+as("C")+"PUB y 1\r\n1\r\nPUB y 1\r\n2\r\n"+as("A")+"PUB x 2\r\nab\r\n")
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

func TestAccountErrors(t *testing.T) {
	for _, tt := range []struct {
		name     string
		accounts []AccountOptions
		want     string
	}{
		{"no name", []AccountOptions{{}}, "no name"},
		{"twice", []AccountOptions{{Name: "A"}, {Name: "A"}}, `two called "A"`},
		{"blank", []AccountOptions{{Name: "BANK x"}}, `account "BANK x": a name has no blanks`},
		{"line end", []AccountOptions{{Name: "BANK\n"}}, `account "BANK\n": a name has no blanks`},
		{"all accounts", []AccountOptions{{Name: "PING"}}, `account "PING": that stands for all accounts`},
		{"export with a blank", []AccountOptions{{Name: "A", Exports: []Export{{Subject: "x y"}}}}, `account "A": export of "x y": that is not a subject`},
		{"import with a blank", []AccountOptions{
			{Name: "A", Exports: []Export{{Subject: ">"}}}, {Name: "B", Imports: []Import{{Account: "A", Subject: "x y"}}},
		}, `"x y" is not a subject`},
		{"import to a blank", []AccountOptions{
			{Name: "A", Exports: []Export{{Subject: ">"}}}, {Name: "B", Imports: []Import{{Account: "A", Subject: "x", To: "y z"}}},
		}, `"y z" is not a subject`},
		{"mapping to a blank", []AccountOptions{
			{Name: "A", Mappings: []Mapping{{Subject: "x", Destinations: []MappedTo{{Subject: "y z", Weight: 100}}}}},
		}, `"y z" is not a subject`},
		{"unknown", []AccountOptions{{Name: "A", Imports: []Import{{Account: "B", Subject: "x"}}}}, `no account "B"`},
		{"not exported", []AccountOptions{{Name: "A", Imports: []Import{{Account: "B", Subject: "x"}}}, {Name: "B"}}, "exports no such stream"},
		{"other kind", []AccountOptions{{Name: "A", Imports: []Import{{Account: "B", Subject: "x", Service: true}}}, {Name: "B", Exports: []Export{{Subject: "x"}}}}, "exports no such service"},
		{"private", []AccountOptions{{Name: "A", Imports: []Import{{Account: "B", Subject: "x"}}}, {Name: "B", Exports: []Export{{Subject: "x", Accounts: []string{}}}}}, "does not export"},
		{"token", []AccountOptions{{Name: "A", Imports: []Import{{Account: "B", Subject: "x.C"}}}, {Name: "B", Exports: []Export{{Subject: "x.*", TokenPosition: 2}}}}, "does not export"},
		{"cycle", []AccountOptions{
			{Name: "A", Imports: []Import{{Account: "B", Subject: "x"}}, Exports: []Export{{Subject: "x"}}},
			{Name: "B", Imports: []Import{{Account: "A", Subject: "x"}}, Exports: []Export{{Subject: "x"}}},
		}, "comes from itself"},
		{"weights", []AccountOptions{{Name: "A", Mappings: []Mapping{{Subject: "x", Destinations: []MappedTo{{Subject: "y", Weight: 60}, {Subject: "z", Weight: 60}}}}}}, "more than 100"},
		{"traced to a pattern", []AccountOptions{{Name: "A", TraceDest: "a.>"}}, `cannot be traced to "a.>"`},
		{"traced too often", []AccountOptions{{Name: "A", TraceDest: "a", TraceSampling: 101}}, "101 percent"},
		{"traced stream", []AccountOptions{{Name: "A", Exports: []Export{{Subject: "x", AllowTrace: true}}}}, "only a service"},
		{"traced service", []AccountOptions{
			{Name: "A", Imports: []Import{{Account: "B", Subject: "x", Service: true, AllowTrace: true}}},
			{Name: "B", Exports: []Export{{Subject: "x", Service: true}}},
		}, "only of a stream"},
		{"stream twice", []AccountOptions{
			{Name: "A", Imports: []Import{{Account: "B", Subject: "x"}, {Account: "B", Subject: "x", To: "y"}}},
			{Name: "B", Exports: []Export{{Subject: "x"}}},
		}, `import of "x": it is there twice`},
		{"services of one subject", []AccountOptions{
			{Name: "A", Imports: []Import{{Account: "B", Subject: "x", Service: true}, {Account: "B", Subject: "y", To: "x", Service: true}}},
			{Name: "B", Exports: []Export{{Subject: "*", Service: true}}},
		}, `import of "y": another service of account "B" has the subject "x" already`},
		{"subject", []AccountOptions{{Name: "A", Exports: []Export{{Subject: "x..y"}}}}, "not a subject"},
	} {
		_, err := New(Options{Accounts: tt.accounts})
		if err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.name, err, tt.want)
		}
	}
}

// TestAccountsAcrossMesh has the one who gives, the one who takes and the one who looks on at different nodes.
func TestAccountsAcrossMesh(t *testing.T) {
	var nodes []*Node
	for i := range 3 {
		nodes = append(nodes, startTenantPeer(t, fmt.Sprintf("n%d", i), nodes))
	}
	waitForMesh(t, nodes)
	for i, giver := range nodes {
		for k, taker := range nodes {
			t.Run(fmt.Sprintf("from %d to %d", i, k), func(t *testing.T) {
				service := dial(t, giver, as("A")+"SUB help q 1\r\n")
				service.Sync()
				other := dial(t, taker, as("C")+"SUB > 1\r\n")
				other.Sync()
				client := dial(t, taker, as("B")+"SUB inbox.* 9\r\nSUB from.a.> 8\r\n")
				client.Sync()
				wiretest.Eventually(t, "the giver knows of it", func() bool {
					return matches(giver, "A", "news.x") && matches(taker, "A", "help")
				})
				for n := range 3 {
					service.Send("PUB news.x 2\r\nhi\r\n")
					client.Want(wiretest.Msg("from.a.news.x", "8", "hi"))
					client.Send(fmt.Sprintf("PUB a.help inbox.%d 2\r\nhi\r\n", n))
					reply := requested(service, "help", "1", "hi")
					service.Send("PUB " + reply + " 2\r\nok\r\n")
					client.Want(wiretest.Msg(fmt.Sprintf("inbox.%d", n), "9", "ok"))
				}
				other.Sync()
				for _, p := range []*wiretest.Conn{service, client, other} {
					p.Conn.Close()
				}
				wiretest.Eventually(t, "they are gone", func() bool { return !matches(giver, "A", "news.x") && !matches(taker, "A", "help") })
			})
		}
	}
}

// TestAnswersReachOtherNodes has answers awaited at other nodes than the one at which was asked, as by a
// client that has moved meanwhile.
func TestAnswersReachOtherNodes(t *testing.T) {
	var nodes []*Node
	for i := range 3 {
		nodes = append(nodes, startTenantPeer(t, fmt.Sprintf("n%d", i), nodes))
	}
	waitForMesh(t, nodes)
	service := dial(t, nodes[0], as("A")+"SUB list.* 1\r\n")
	service.Sync()
	client := dial(t, nodes[1], as("B"))
	client.Sync()
	wiretest.Eventually(t, "the service is known", func() bool { return matches(nodes[1], "A", "list.x") })
	known := func(subject string) {
		t.Helper()
		wiretest.Eventually(t, subject+" is known", func() bool { return matches(nodes[1], "B", subject) })
	}
	ask := func(inbox string) (reply string) {
		t.Helper()
		client.Send("PUB list.x " + inbox + " 2\r\nhi\r\n")
		return requested(service, "list.x", "1", "hi")
	}

	for i, n := range nodes {
		s := dial(t, n, as("B")+fmt.Sprintf("SUB alone.%d 7\r\n", i))
		s.Sync()
		known(fmt.Sprintf("alone.%d", i))
		reply := ask(fmt.Sprintf("alone.%d", i))
		for range 3 {
			service.Send("PUB " + reply + " 2\r\nok\r\n")
			s.Want(wiretest.Msg(fmt.Sprintf("alone.%d", i), "7", "ok"))
		}
		s.Conn.Close()
	}

	// A client of the same node changes neither that, nor who is chosen of a queue group.
	var all []*wiretest.Conn
	for i, n := range nodes {
		s := dial(t, n, as("B")+fmt.Sprintf("SUB all 7\r\nSUB node.%d 8\r\n", i))
		s.Sync()
		known(fmt.Sprintf("node.%d", i))
		all = append(all, s)
	}
	member := dial(t, nodes[2], as("B")+"SUB all q 9\r\nSUB member 8\r\n")
	member.Sync()
	known("member")
	reply := ask("all")
	for range 3 {
		service.Send("PUB " + reply + " 2\r\nok\r\n")
		for _, s := range all {
			s.Want(wiretest.Msg("all", "7", "ok"))
		}
		member.Want(wiretest.Msg("all", "9", "ok"))
	}
	// What a peer sends in the account itself goes no further.
	all[0].Send("PUB all 2\r\nho\r\n")
	for _, s := range all {
		s.Want(wiretest.Msg("all", "7", "ho"))
	}
	for _, s := range append(all, member, service) {
		if s == member {
			s.Want(wiretest.Msg("all", "9", "ho"))
		}
		s.Sync()
	}
}

func startTenantPeer(t *testing.T, name string, others []*Node) *Node {
	cluster := ClusterOptions{Host: "127.0.0.1", Port: RandomPort, NoGossip: true}
	for _, other := range others {
		cluster.Routes = append(cluster.Routes, routeURL(other))
	}
	return startNode(t, Options{
		ServerName:    name,
		Authenticator: byName{},
		Accounts:      tenants(),
		Cluster:       cluster,
	})
}

// matches reports whether a node knows of somebody who gets messages on a subject of an account.
func matches(n *Node, account, subject string) bool {
	l, err := n.broker.NewLocal(pubsub.LocalOptions{Account: account})
	if err != nil {
		panic(err)
	}
	defer l.Close()
	return l.HasInterest(subject)
}

// pendingReplies returns the responses that services still have to send to other accounts.
func pendingReplies(n *Node) (all []pubsub.PendingReply) {
	for _, a := range n.broker.AccountStates() {
		all = append(all, a.Replies...)
	}
	return all
}

// waitForEmptyAccounts waits until no account counts a client.
func waitForEmptyAccounts(t *testing.T, n *Node) {
	t.Helper()
	wiretest.Eventually(t, "no account counts a client", func() bool {
		return !slices.ContainsFunc(n.broker.AccountStates(), func(a pubsub.AccountState) bool { return a.Connections != 0 })
	})
}
