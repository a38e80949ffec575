package node

import (
	"fmt"
	"strings"
	"testing"

	"shoal/wire/wiretest"
)

// TestPushedMessagesThroughImports sends JetStream push messages from a peer to an exporting account.
// Importers must see the original subject, whatever the length of the delivery subject.
func TestPushedMessagesThroughImports(t *testing.T) {
	t.Parallel()
	n := startNode(t, Options{
		ServerName:    "n",
		Authenticator: accountPerUser{},
		Accounts: []AccountOptions{
			{Name: "A", Exports: []Export{{Subject: "deliver.>"}}},
			{Name: "B", Imports: []Import{{Account: "A", Subject: "deliver.>", To: "d.>"}}},
			{Name: "C", Imports: []Import{{Account: "A", Subject: "deliver.>", To: "a.far.longer.subject.than.that.of.the.export.>"}}},
		},
		Cluster: ClusterOptions{Name: "C", Host: "127.0.0.1", Port: RandomPort, NoGossip: true},
	})
	p := dialRoute(t, n, wiretest.RouteHandshake("X")+"PONG\r\n")
	long := "orders.of.a.customer.with.a.long.name"
	const ack = "$JS.ACK.S.C.1.1.1.17.4"
	for i, tt := range []struct{ user, subject string }{
		{"A", "deliver." + long},
		{"B", "d." + long},
		{"C", "a.far.longer.subject.than.that.of.the.export." + long},
		{"B", ">"},
	} {
		for _, sid := range []string{"1", strings.Repeat("7", 60)} {
			t.Run(tt.user+" "+tt.subject+" "+sid, func(t *testing.T) {
				group := fmt.Sprint("group-", i, "-", len(sid)) // unique to this subtest
				c := dial(t, n, connectAs(tt.user)+"SUB "+tt.subject+" "+sid+"\r\nSUB "+tt.subject+" "+group+" q"+sid+"\r\n")
				c.Sync()
				for range 3 { // later messages use the cache
					p.Send("RMSG A deliver." + long + " " + ack + "@ev.0 2\r\nhi\r\n")
					c.Want("MSG ev.0 " + sid + " " + ack + " 2\r\nhi\r\n")
					p.Send("HMSG A deliver." + long + " + " + ack + "@ev.0 " + group + " 12 14\r\nNATS/1.0\r\n\r\nhi\r\n")
					c.Want("HMSG ev.0 " + sid + " " + ack + " 12 14\r\nNATS/1.0\r\n\r\nhi\r\n")
					c.Want("HMSG ev.0 q" + sid + " " + ack + " 12 14\r\nNATS/1.0\r\n\r\nhi\r\n")
				}
				c.Sync()
			})
		}
	}
}
