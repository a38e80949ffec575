package jetstream_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"shoal/node"
	"shoal/node/pubsub"
	"shoal/streams/api"
	"shoal/streams/cluster"
	"shoal/wire/wiretest"
)

// servers is a cluster of three nodes with streams, and a last one without.
type servers []*server

// startCluster starts nodes in the domain "d". Account A has streams, and B imports its API as "a.>".
func startCluster(t *testing.T) (list servers) {
	var seed *server
	for _, name := range []string{"a", "b", "c", "plain"} {
		seed = startServer(t, inCluster(name, seed), func(o *node.Options) {
			o.Accounts = []pubsub.AccountOptions{
				{Name: "A", Exports: []pubsub.Export{{Subject: "$JS.API.>", Service: true}}},
				{Name: "B", Imports: []pubsub.Import{{Account: "A", Subject: "$JS.API.>", To: "a.>", Service: true}}},
				{Name: "$SYS"},
			}
			o.JetStream.Enabled, o.JetStream.Domain = name != "plain", "d"
			o.JetStream.Accounts = map[string]api.AccountLimits{"A": api.Unlimited()}
		})
		list = append(list, seed)
	}
	for _, s := range list {
		wiretest.Eventually(t, "the cluster is complete", func() bool {
			if s.JetStream() == nil {
				return len(s.Mesh().Peers()) == 3 && s.Mesh().RoundTrip(t.Context(), "", "")
			}
			isMissing := func(n cluster.NodeReport) bool { return !n.Voter || !n.Online }
			return len(slices.DeleteFunc(s.JetStream().Cluster().Report().Nodes, isMissing)) == 3
		})
	}
	list[3].join("A").await("INFO", `"streams":0`)
	return list
}

// await repeats a call until the response contains the text, and returns that response.
func (c *client) await(name, text string) (response string) {
	c.t.Helper()
	wiretest.Eventually(c.t, name+" has "+text, func() bool {
		c.call(name, "")
		response = c.next()
		return strings.Contains(response, text)
	})
	return response
}

// leaderOf returns the leader of a stream, and the other nodes with streams.
func (list servers) leaderOf(c *client, stream string) (leader *server, others servers) {
	c.t.Helper()
	var info api.StreamInfo
	check(c.t, json.Unmarshal([]byte(c.await("STREAM.INFO."+stream, `"leader":`)), &info))
	for _, s := range list[:3] {
		if s.options.ServerName == info.Cluster.Leader {
			leader = s
		} else {
			others = append(others, s)
		}
	}
	return leader, others
}

// store publishes a message, and repeats it after status 503 only. So silence fails the test.
func (c *client) store(subject, body string, seq int) {
	c.t.Helper()
	wiretest.Eventually(c.t, "a stream takes "+subject, func() bool {
		c.ask(subject, body)
		got := c.next()
		if !strings.Contains(got, "Status=503") && !strings.Contains(got, fmt.Sprintf(`"seq":%d}`, seq)) {
			c.t.Fatalf("got %s, want sequence %d", got, seq)
		}
		return !strings.Contains(got, "Status=503")
	})
}

// watch returns a client whose subscription all nodes know.
func (s *server) watch(account, subject string) *client {
	c := s.join(account)
	c.listen(subject)
	check(s.t, c.Flush())
	wiretest.Eventually(s.t, "the peers answer", func() bool { return s.Mesh().RoundTrip(s.t.Context(), "", "") })
	return c
}

// join is connect, but the client gets only its own responses.
func (s *server) join(account string) *client {
	inbox := nats.NewInbox()
	return s.connectWith(account, inbox, inbox)
}
