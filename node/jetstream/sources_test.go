package jetstream_test

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/node"
	"shoal/node/pubsub"
	"shoal/streams/api"
	"shoal/wire/wiretest"
)

// awaitStream polls until the info of a stream contains the pattern, in which "…" matches any text.
func (c *client) awaitStream(name, pattern string) {
	c.t.Helper()
	expr := regexp.MustCompile(strings.ReplaceAll(regexp.QuoteMeta(pattern), "…", ".*"))
	for deadline := time.Now().Add(wiretest.Timeout); ; time.Sleep(5 * time.Millisecond) {
		c.call("STREAM.INFO."+name, "")
		if got := c.next(); expr.MatchString(got) {
			return
		} else if time.Now().After(deadline) {
			c.t.Fatalf("got  %s\nwant %s", got, pattern)
		}
	}
}

// configure creates or updates a stream that allows direct gets.
func (c *client) configure(verb, name, fields string) {
	c.t.Helper()
	c.call("STREAM."+verb+"."+name, fmt.Sprintf(`{"name":%q,"allow_direct":true,%s}`, name, fields), `"created"`)
}

// storeOn publishes each subject as its own payload.
func (c *client) storeOn(subjects ...string) {
	c.t.Helper()
	for _, subject := range subjects {
		c.ask(subject, subject, `{"stream"`)
	}
}

// rebootAfterPowerCut restarts the server with only what it had synced.
func (s *server) rebootAfterPowerCut() *client {
	s.disk.PowerCut()
	s.Shutdown(context.Background())
	s.options.JetStream.FS = s.disk.FS()
	s.start()
	return s.connect("")
}

func TestMirror(t *testing.T) {
	c := startServer(t).connect("")
	c.configure("CREATE", "M", `"mirror_direct":true,"mirror":{"name":"O","filter_subject":"O.a"}`)
	c.awaitStream("M", `"active":-1,"error":…10059`)
	c.create("O", "")
	c.storeOn("O.a", "O.b", "O.a")
	c.awaitStream("M", `"messages":2…"last_seq":3…"mirror":{"name":"O","lag":0,"active"`)
	c.call("STREAM.MSG.GET.O", `{"seq":3}`)
	c.call("STREAM.MSG.GET.M", `{"seq":3}`, c.next())
	c.call("DIRECT.GET.O", `{"seq":3}`, "Nats-Stream=M")
	c.call("STREAM.INFO.O", "", `"consumer_count":0`)

	c.configure("CREATE", "T", `"mirror":{"name":"O","opt_start_seq":2},"subject_transform":{"src":">","dest":"t.>"}`)
	c.awaitStream("T", `"messages":2…"first_seq":2`)
	c.call("DIRECT.GET.T", `{"seq":2}`, "Nats-Subject=t.O.b")

	c.configure("UPDATE", "M", `"subjects":["M"]`)
	c.storeOn("O.a")
	c.awaitStream("T", `"last_seq":4`)
	c.ask("M", "promoted", `"seq":4`)
}

func TestSources(t *testing.T) {
	c := startServer(t).connect("")
	c.create("A", "")
	c.create("B", "")
	c.send("A.1", "r.1", "", "Nats-Expected-Stream: A", "Mine: x")
	c.want(`"seq":1`)
	both := `"sources":[{"name":"A"},{"name":"B","subject_transforms":[{"src":"B.1","dest":"x"},{"src":"B.2"}]}]`
	c.configure("CREATE", "S", both)
	c.awaitStream("S", `"messages":1`)
	c.storeOn("B.1", "B.3", "B.2")
	c.awaitStream("S", `"messages":3…"name":"B","lag":0,"seq":3`)
	c.call("DIRECT.GET.S", `{"seq":1}`, "Mine=x Nats-Sequence=1 Nats-Stream=S Nats-Stream-Source=A 1 > > A.1 ")
	c.call("DIRECT.GET.S", `{"seq":2}`, "Nats-Subject=x")

	// Neither a purge nor the return of a source repeats messages.
	c.configure("UPDATE", "S", `"sources":[{"name":"A"}]`)
	c.call("STREAM.PURGE.S", "", `"purged":3`)
	c.storeOn("B.2")
	c.configure("UPDATE", "S", both)
	c.awaitStream("S", `"last_seq":4…"name":"B","lag":0,"seq":4`)

	// A new stream with the same name is read from its start.
	c.call("STREAM.DELETE.A", "", "success")
	c.create("A", "")
	c.storeOn("A.new")
	c.awaitStream("S", `"last_seq":5`)
	c.call("DIRECT.GET.S", `{"seq":5}`, "A 1 > > A.new")
}

func TestSourceWaitsForRoom(t *testing.T) {
	t.Parallel()
	c := startServer(t).connect("")
	c.create("W", `,"retention":"workqueue"`)
	c.storeOn("W.1", "W."+strings.Repeat("large", 50), "W.3", "W.4")
	c.configure("CREATE", "S", `"max_msgs":2,"max_msg_size":200,"discard":"new","sources":[{"name":"W"}]`)
	c.awaitStream("S", `"lag":1,"seq":3…maximum messages exceeded`)
	c.call("STREAM.MSG.GET.W", `{"seq":4}`, `"W.4"`)
	c.call("STREAM.PURGE.S", "", `"purged":2`)
	c.awaitStream("W", `"messages":0…"consumer_count":1`)
	c.call("DIRECT.GET.S", `{"seq":3}`, "W.4")
	c.call("STREAM.DELETE.S", "", "success")
	c.awaitStream("W", `"consumer_count":0`)
}

func TestSourceWithConsumer(t *testing.T) {
	t.Parallel()
	c := startServer(t).connect("")
	c.create("W", `,"retention":"workqueue"`)
	c.call("CONSUMER.CREATE.W.d", `{"stream_name":"W","config":{"durable_name":"d","deliver_subject":"d",
		"ack_policy":"flow_control","flow_control":true,"idle_heartbeat":1000000000}}`, `"created"`)
	c.storeOn("W.1", "W.2")
	c.configure("CREATE", "S", `"sources":[{"name":"W","consumer":{"name":"d","deliver_subject":"d"}}]`)
	c.awaitStream("W", `"messages":0`)
	c.call("STREAM.INFO.S", "", `"messages":2`)
}

func TestExternalOrigins(t *testing.T) {
	s := startServer(t, func(o *node.Options) {
		o.Accounts = []node.AccountOptions{
			{Name: "A", Exports: []node.Export{{Subject: "$JS.API.CONSUMER.>", Service: true}, {Subject: "$JS.FC.>", Service: true}, {Subject: "to.B.>"}}},
			{Name: "B", Imports: []node.Import{
				{Account: "A", Service: true, Subject: "$JS.API.CONSUMER.>", To: "A.API.CONSUMER.>"},
				{Account: "A", Service: true, Subject: "$JS.FC.>"},
				{Account: "A", Subject: "to.B.>"},
			}},
		}
		o.JetStream.Accounts = map[string]api.AccountLimits{"A": api.Unlimited(), "B": api.Unlimited()}
		o.JetStream.Domain, o.JetStream.AckV2 = "hub", true
	})
	a, b := s.connect("A"), s.connect("B")
	a.create("O", `,"storage":"memory"`)
	for range 12 { // more than one window of flow control
		a.ask("O.a", strings.Repeat("x", 256<<10), `{"stream"`)
	}
	b.configure("CREATE", "M", `"storage":"memory","mirror":{"name":"O","external":{"api":"A.API","deliver":"to.B"}}`)
	b.configure("CREATE", "S", `"sources":[{"name":"M","opt_start_seq":12,"external":{"api":"$JS.hub.API"}}]`)
	b.awaitStream("S", `"messages":1,`)
	b.call("DIRECT.GET.S", `{"seq":1}`, "Nats-Stream-Source=M:… 12 > > O.a")
}

// TestLossyOrigin plays an older server that loses a delivery.
func TestLossyOrigin(t *testing.T) {
	s := startServer(t)
	c := s.connect("")
	origin, err := s.Broker().NewLocal(pubsub.LocalOptions{Account: pubsub.GlobalAccount})
	check(t, err)
	defer origin.Close()
	_, err = c.Subscribe("far.CONSUMER.CREATE.O", func(m *nats.Msg) {
		var r api.ConsumerRequest
		if api.Decode(m.Data, &r, true) != nil || r.Config.Sourcing {
			m.Respond([]byte(`{"error":{"err_code":10025}}`))
			return
		}
		for n, seq := 1, max(r.Config.OptStartSeq, 1); seq <= 4; n, seq = n+1, seq+1 {
			if n != 3 {
				origin.Publish(pubsub.Message{Subject: r.Config.DeliverSubject, Reply: fmt.Sprintf("$JS.ACK.O.c.1.%d.%d.1.%d", seq, n, 4-seq)})
			}
		}
		m.Respond([]byte(`{"name":"c","config":{}}`))
	})
	check(t, err)
	c.configure("CREATE", "S", `"sources":[{"name":"O","external":{"api":"far"}}]`)
	c.awaitStream("S", `"messages":4…"lag":0,"seq":4`)
}

func TestSourcesSurvivePowerCuts(t *testing.T) {
	const rounds, each = 4, 100
	s := startServer(t)
	c := s.connect("")
	c.create("O", "")
	c.create("W", `,"retention":"workqueue"`)
	c.configure("CREATE", "S", `"sources":[{"name":"O"},{"name":"W"}]`)
	c.configure("CREATE", "M", `"mirror":{"name":"S"}`)
	for range rounds {
		for range each {
			c.send("O.a", "", "")
			c.send("W.a", "", "")
		}
		c.storeOn("O.a", "W.a")
		c = s.rebootAfterPowerCut()
	}
	const n = rounds * (each + 1)
	c.awaitStream("S", fmt.Sprintf(`"messages":%d,…"seq":%d,…"seq":%[2]d,`, 2*n, n))
	c.awaitStream("M", fmt.Sprintf(`"messages":%d,`, 2*n))
}
