package compat

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/mesh"
)

// streamsConfig defines a JetStream account and an account that imports its push subjects.
const streamsConfig = `
accounts {
  A { jetstream: enabled, users: [ { user: a, password: a } ], exports: [ { stream: "push.>" } ] }
  B {
    users: [ { user: b, password: b } ]
    imports: [ { stream: { account: A, subject: "push.>" }, to: "imported.>" } ]
  }
}
no_auth_user: a
`

// TestMeshStreams pushes JetStream messages from nats-servers to the clients of a peer. It covers both reply
// subject formats, and names that contain the separator "@". Clients must see the original subject, and their
// acknowledgements must arrive.
func TestMeshStreams(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]string{
		"short replies": "",
		"long replies":  "feature_flags { js_ack_fc_v2: true }\n",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			forKinds(t, []string{"nnn", "nns"}, func(t *testing.T, kinds string) {
				m := newMesh(t, mesh.Options{
					Kinds: kinds, SharedConfig: streamsConfig, Config: "jetstream { domain: \"here@home\" }\n" + config,
					ShoalFlags: []string{"--ignore_unsupported"},
				})
				for _, n := range m.Nodes {
					if !isShoal(n) {
						n.Flags = append(n.Flags, "-sd", t.TempDir())
					}
				}
				must(t, m.Start())
				awaitMesh(t, m)
				for _, stream := range []string{"S", "S@1"} {
					for _, consumer := range []string{"C", "C@2"} {
						pushThrough(t, m, stream, consumer)
					}
				}
			})
		})
	}
}

// pushThrough pushes a stream to two clients of the last node: one in the stream's account, which
// acknowledges, and one in the importing account. They connect one at a time, because nats-server may show
// the import's subject to the second client in either account.
func pushThrough(t *testing.T, m *mesh.Mesh, stream, consumer string) {
	t.Helper()
	const messages = 3
	js, err := connectNode(t, m.Nodes[0]).JetStream(nats.MaxWait(meshTimeout))
	must(t, err)
	config := &nats.StreamConfig{Name: stream, Subjects: []string{"ev." + stream + ".>"}, Storage: nats.MemoryStorage}
	awaitTrue(t, "there are streams", func() bool {
		_, err := js.AddStream(config, nats.MaxWait(time.Second)) // times out until a leader is elected
		return err == nil
	})
	defer func() { must(t, js.DeleteStream(stream)) }()
	for i := range messages {
		_, err := js.Publish(fmt.Sprintf("ev.%s.%d@x", stream, i), number(i))
		must(t, err)
	}
	target := fmt.Sprintf("push.%s.%s", stream, consumer)
	subscribe(t, connectNode(t, m.Nodes[0]), target) // an import alone does not trigger delivery
	for user, subject := range map[string]string{"a": target, "b": "imported.>"} {
		receiver := connectNode(t, m.Nodes[len(m.Nodes)-1], nats.UserInfo(user, user))
		sub := subscribe(t, receiver, subject)
		must(t, m.AwaitInterest(meshTimeout))
		_, err = js.AddConsumer(stream, &nats.ConsumerConfig{Durable: consumer, DeliverSubject: target, AckPolicy: nats.AckExplicitPolicy})
		must(t, err)
		for i := range messages {
			msg := next(t, sub)
			if want := fmt.Sprintf("ev.%s.%d@x", stream, i); msg.Subject != want || string(msg.Data) != string(number(i)) {
				t.Errorf("%s of %s: user %s got %q on %s with reply %s, want it on %s", consumer, stream, user, msg.Data, msg.Subject, msg.Reply, want)
			}
			if user == "a" { // account B does not import the acknowledgement subjects
				must(t, msg.AckSync(nats.AckWait(meshTimeout)))
			}
		}
		receiver.Close()
		must(t, js.DeleteConsumer(stream, consumer))
	}
}
