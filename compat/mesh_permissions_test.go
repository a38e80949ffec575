package compat

import (
	"errors"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/mesh"
)

// TestMeshPermissions restricts the subjects on routes, and changes the restrictions by reloading.
func TestMeshPermissions(t *testing.T) {
	t.Parallel()
	const (
		own        = `"fence.>", "_INBOX.>"` // subjects that the test harness needs
		restricted = `cluster { permissions { import: ["open.*", ` + own + `], export: ["open.*", ` + own + `] } }`
		imports    = `cluster { permissions { import: ["open.*", "closed.*", ` + own + `], export: ["open.*", ` + own + `] } }`
		exports    = `cluster { permissions { import: ["open.*", ` + own + `], export: ["open.*", "closed.*", ` + own + `] } }`
		all        = "# nothing"
		responder  = 1
	)
	// A nats-server with several peers applies new permissions to only one of them.
	forKinds(t, []string{"sn", "ns", "ss", "nn", "sss"}, func(t *testing.T, kinds string) {
		m := startMesh(t, mesh.Options{Kinds: kinds, SharedConfig: restricted})
		clients := connectNodes(t, m.Nodes)
		for _, subject := range []string{"open.a", "closed.a"} {
			_, err := clients[responder].QueueSubscribe(subject, "q", func(m *nats.Msg) { _ = m.Respond(nil) })
			must(t, err)
		}
		flushAll(t, clients...)
		must(t, m.AwaitInterest(meshTimeout))
		answers := func(node int, subject string) bool {
			_, err := clients[node].Request(subject, nil, time.Second)
			if err != nil && !errors.Is(err, nats.ErrNoResponders) && !errors.Is(err, nats.ErrTimeout) {
				t.Fatal(err) // timeouts are allowed: nats-server sometimes drops a route on reload
			}
			return err == nil
		}
		check := func(what string, want bool) {
			t.Helper()
			for node := range m.Nodes {
				awaitTrue(t, what, func() bool { return answers(node, "closed.a") == (want || node == responder) })
				awaitTrue(t, what+", and open.a is reachable", func() bool { return answers(node, "open.a") })
			}
		}
		reload := func(config string, nodes ...int) {
			t.Helper()
			for _, i := range nodes {
				must(t, m.Nodes[i].Reconfigure(config))
			}
		}
		others := []int{0}
		if len(m.Nodes) > 2 {
			others = append(others, 2)
		}
		check("closed.a is not announced", false)
		reload(imports, responder)
		reload(exports, others...)
		check("closed.a is imported and exported", true)
		reload(restricted, others...)
		check("the requester's node stops exporting closed.a", false)
		reload(all, others...)
		check("the other side exports everything", true)
		reload(restricted, responder)
		check("the responder's node stops importing closed.a", false)
		reload(all, responder)
		check("nothing is restricted", true)
		must(t, m.AwaitRoutes(meshTimeout))
	})
}
