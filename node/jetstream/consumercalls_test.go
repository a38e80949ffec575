package jetstream_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/wire/wiretest"
)

func TestConsumerCalls(t *testing.T) {
	readerCases(t, map[string]func(reader){
		"create and list": func(r reader) {
			r.do("$JS.API.STREAM.UPDATE.S", `{"name":"S","max_consumers":2}`)
			body := func(action, fields string) string { return `{"action":"` + action + `",` + consumerBody(fields)[1:] }
			r.call("CONSUMER.CREATE.S.C", body("update", ""), "10149")
			r.call("CONSUMER.DURABLE.CREATE.S.C", body("create", ""), `"created"`)
			r.call("CONSUMER.CREATE.S.C", body("create", ""), `"created"`)
			r.call("CONSUMER.CREATE.S.C", body("create", `,"max_deliver":2`), "10148")
			r.call("CONSUMER.CREATE.S.C", body("update", `,"max_deliver":2`), `"max_deliver":2`)
			r.call("CONSUMER.CREATE.S.C", body("", `,"ack_policy":"all"`), "10012")
			r.call("CONSUMER.CREATE.S.B", body("", `,"durable_name":"B"`), `"created"`)
			r.call("CONSUMER.CREATE.S", body("", `,"durable_name":""`), "10026")
			r.call("CONSUMER.CREATE.S.M", body("", `,"durable_name":"","direct":true,"sourcing":true,"deliver_subject":"d"`), `"name":"M-`)
			r.call("CONSUMER.NAMES.S", "", `"total":2…["B","C"]`)
			r.call("CONSUMER.LIST.S", `{"offset":1}`, `"consumers":[{"stream_name":"S","name":"C"`)
			r.call("STREAM.INFO.S", "", `"consumer_count":2`)
			r.call("CONSUMER.INFO.S.X", "", "10014")
			r.call("CONSUMER.NAMES.X", "", `10059…"consumers":[]`)
		},
		"start positions": func(r reader) {
			r.fill("aabab")
			for policy, want := range map[string]string{
				`"all"`:                                  "0/0 0/0 0 0 3",
				`"new"`:                                  "0/5 0/5 0 0 0",
				`"last"`:                                 "0/3 0/3 0 0 1",
				`"last_per_subject"`:                     "0/3 0/3 0 0 1",
				`"by_start_sequence","opt_start_seq":99`: "0/98 0/98 0 0 0",
				`"by_start_time","opt_start_time":"2000-01-01T00:00:00Z"`: "0/0 0/0 0 0 3",
				`"by_start_time","opt_start_time":"9000-01-01T00:00:00Z"`: "0/5 0/5 0 0 0",
			} {
				r.configure(`,"filter_subject":"S.a","deliver_policy":` + policy)
				r.shows(want)
				r.do("$JS.API.CONSUMER.DELETE.S.C", "")
			}
		},
		"a new filter does not go back": func(r reader) {
			r.fill("bab")
			r.configure(`,"filter_subject":"S.a"`)
			r.pull("2")
			r.gets("a2")
			r.configure(`,"filter_subjects":["S.b","S.c"]`)
			r.fill("ac")
			r.gets("c5")
		},
		"pause": func(r reader) {
			r.fill("a")
			r.configure(`,"pause_until":"9000-01-01T00:00:00Z"`)
			r.configure(`,"description":"stays paused"`)
			r.pull(`{"no_wait":true}`, "Status=404")
			r.pull("")
			r.call("CONSUMER.INFO.S.C", "", `"num_waiting":1…"paused":true`)
			r.do("$JS.API.CONSUMER.PAUSE.S.C", fmt.Sprintf(`{"pause_until":%q}`, time.Now().Add(20*time.Millisecond).Format(time.RFC3339Nano)))
			r.gets("a1")
		},
		"reset": func(r reader) {
			r.fill("aaaa")
			r.configure(`,"deliver_policy":"by_start_sequence","opt_start_seq":2`)
			r.pull("5", "x", "x", "x")
			r.ack(2, "")
			r.call("CONSUMER.RESET.S.C", "", `"num_pending":2…"reset_seq":3`)
			r.gets("a3 a4")
			r.call("CONSUMER.RESET.S.C", `{"seq":1}`, "10204")
			r.call("CONSUMER.RESET.S.C", `{"seq":2}`, `"reset_seq":2`)
			r.shows("0/1 0/1 0 0 3")
		},
		"inactivity": func(r reader) {
			r.listen("$JS.EVENT.ADVISORY.CONSUMER.DELETED.S.C")
			for _, fields := range []string{"", `,"deliver_subject":"d"`} {
				sub := r.subscribe("d", "")
				if r.configure(fields); fields == "" {
					r.send("$JS.API.CONSUMER.MSG.NEXT.S.C", "d", "")
				}
				r.configure(fields + `,"inactive_threshold":1`)
				r.wantNothing()
				check(r.t, sub.Unsubscribe())
				r.want(`"action":"delete"`)
				r.pull("", "Status=503")
			}
		},
		"a consumer in memory counts as interest": func(r reader) {
			r.fill("aab")
			r.configure(`,"mem_storage":true,"filter_subject":"S.a"`)
			r.do("$JS.API.STREAM.UPDATE.S", `{"name":"S","subjects":["S.>"],"retention":"interest"}`)
			r.pull("2", "x", "x")
			r.ack(2, "")
			r.holds(1)
			r.do("$JS.API.CONSUMER.DELETE.S.C", "")
			r.holds(0)
		},
	})
}

func TestConfirmedAckSurvivesPowerCut(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	r := s.newReader(`,"retention":"workqueue"`, "aaaaa")
	r.configure(`,"max_deliver":2`)
	r.call("CONSUMER.CREATE.S.D", consumerBody(`,"durable_name":"D"`), "10099")
	r.pull("4", "x", "x", "x", "x")
	r.ack(1, "-NAK")
	r.pull("", "x")
	r.ack(1, "-NAK")
	r.ack(3, "-NAK")
	r.holds(5)

	resume := sync.OnceFunc(s.disk.Hang())
	defer resume()
	for range 2 { // the repetition changes nothing, and waits too
		r.ask(ackSubject(2), "")
		r.pull("{", "Status=400")
	}
	r.pull("{", "Status=400")
	resume()
	r.want("", "")

	s.disk.PowerCut()
	r.Close()
	s.Shutdown(context.Background()) // fails without a disk
	s.options.JetStream.FS = s.disk.FS()
	s.start()
	r = reader{s.connect("")}
	r.shows("5/4 2/2 2 1 1")
	r.holds(4)
	r.ack(1, "") // late, but still removes the message
	r.holds(3)
	r.pull("5")
	r.gets("a3#2 a5")
	s.stop()
	r.want("Server Shutdown…Messages=3")
}

// Workers reject, drop and acknowledge at random while the publisher runs. No wake may get lost.
func TestWorkersDrainQueue(t *testing.T) {
	t.Parallel()
	const messages = 2000
	s := startServer(t)
	r := s.newReader(`,"retention":"workqueue"`, "")
	r.configure(`,"ack_wait":50000000,"max_ack_pending":100`)
	var seen [messages]atomic.Bool
	for i := range 3 {
		c, inbox := s.connect(""), fmt.Sprint("worker.", i)
		_, err := c.Subscribe(inbox, func(m *nats.Msg) {
			switch meta, err := m.Metadata(); {
			case err != nil:
				return
			case rand.IntN(10) == 0:
				m.Nak()
			case rand.IntN(50) > 0:
				seen[meta.Sequence.Stream-1].Store(true)
				m.Ack()
			}
			c.PublishRequest("$JS.API.CONSUMER.MSG.NEXT.S.C", inbox, nil)
		})
		check(t, err)
		c.send("$JS.API.CONSUMER.MSG.NEXT.S.C", inbox, "20")
	}
	for range messages / 50 {
		for range 49 {
			r.send("S.a", "", "")
		}
		r.fill("a")
	}
	for i := range seen {
		wiretest.Eventually(t, "each message is processed", seen[i].Load)
	}
	wiretest.Eventually(t, "the acknowledgements arrive", func() bool { return r.info().AckFloor.Stream == messages })
	r.holds(0)
}

func TestLastAttemptIsCommittedFirst(t *testing.T) {
	for _, tt := range []struct{ name, fields, last, position string }{
		{"only attempt", `,"max_deliver":1`, "a1", "1/1 0/0 1 0 0"},
		{"redelivery", `,"max_deliver":2`, "a1#2", "2/1 0/0 1 1 0"},
		{"push", `,"max_deliver":1,"deliver_subject":"d"`, "a1", "1/1 0/0 1 0 0"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := startServer(t)
			r := s.newReader("", "a")
			if r.configure(tt.fields); tt.name == "redelivery" {
				r.pull("", "x")
				r.ack(1, "-NAK")
			}
			resume := sync.OnceFunc(s.disk.Hang())
			defer resume()
			if tt.name == "push" {
				r.subscribe("d", "")
			} else {
				r.pull(`{"batch":1,"max_bytes":1000}`)
			}
			wiretest.Eventually(t, "the attempt is counted", func() bool { return r.info().NumPending == 0 })
			r.wantNothing()
			resume()
			if r.gets(tt.last); tt.name != "push" {
				r.want("Batch Completed")
			}
			reader{s.rebootAfterPowerCut()}.shows(tt.position)
		})
	}
}
