package jetstream_test

import (
	"fmt"
	"testing"
	"time"

	"shoal/wire/wiretest"
)

func TestPull(t *testing.T) {
	readerCases(t, map[string]func(reader){
		"refusals": func(r reader) {
			r.pull("", "Status=503")
			r.configure(`,"max_waiting":1,"max_batch":5,"max_expires":1000000000,"max_bytes":100`)
			for body, want := range map[string]string{
				"6":                      "Exceeded MaxRequestBatch of 5 Status=409",
				`{"expires":2000000000}`: "Exceeded MaxRequestExpires of 1s Status=409",
				`{"max_bytes":101}`:      "Exceeded MaxRequestMaxBytes of 100 Status=409",
				`{"idle_heartbeat":1}`:   "Bad Request - heartbeat value too large Status=400",
				`{"min_pending":1}`:      "Not a Overflow",
				`{"id":"x"}`:             "Not a Pinned",
				`{"priority":10}`:        "between 0 and 9",
				"{":                      "Status=400",
			} {
				r.pull(body, want)
			}
			r.send("$JS.API.CONSUMER.MSG.NEXT.S.C", "r.1", "", "Nats-Required-Api-Level: 99")
			r.want("Status=412")
			r.pull("")
			r.pull("", "Exceeded MaxWaiting")
			r.pull(`{"expires":2,"idle_heartbeat":1}`)
			r.do("$JS.API.CONSUMER.DELETE.S.C", "")
			r.want("Consumer Deleted Status=409")
		},
		"no_wait": func(r reader) {
			r.configure(`,"max_ack_pending":2`)
			r.pull(`{"no_wait":true}`, "No Messages Status=404")
			r.send("S.a", "", "unconfirmed")
			r.pull(`{"batch":5,"no_wait":true}`, "unconfirmed", "Status=404")
			r.pull(`{"batch":5,"no_wait":true,"expires":9223372036854775807}`)
			r.fill("a")
			r.want("x", "Status=404")
			r.fill("a")
			r.pull(`{"no_wait":true}`)
			r.pull(`{"no_wait":true}`, "Requests Pending Status=408")
			r.ack(1, "")
			r.gets("a3")
		},
		"expiry and heartbeats": func(r reader) {
			r.fill("ab")
			r.configure(`,"filter_subject":"S.z"`)
			r.takes(10*time.Millisecond, func() {
				r.pull(`{"batch":3,"max_bytes":7,"expires":10000000}`, "Timeout…Bytes=7…Messages=3 Status=408")
			})
			r.pull(`{"expires":900000000000,"idle_heartbeat":5000000}`, "Heartbeat Nats-Last-Consumer=0 Nats-Last-Stream=2", "Status=100")
			r.do("$JS.API.STREAM.DELETE.S", "")
			wiretest.Eventually(r.t, "the request ends", func() bool { return r.receive().Header.Get("Description") == "Consumer Deleted" })
		},
		"max_bytes": func(r reader) {
			r.fill("aaaa") // each counts 43 bytes
			r.configure("")
			r.pull(`{"batch":5,"max_bytes":50}`, "x", "Exceeds MaxBytes…Bytes=7…Messages=4")
			r.pull(`{"batch":1,"max_bytes":50}`, "x", "Batch Completed…Bytes=7…Messages=0")
			r.pull(`{"batch":5,"max_bytes":43}`)
			r.gets("a3")
			r.shows("3/3 0/0 3 0 1")
		},
		"a request without a subscriber loses nothing": func(r reader) {
			r.fill("abc")
			r.configure(`,"ack_policy":"none"`)
			r.send("$JS.API.CONSUMER.MSG.NEXT.S.C", "gone", "5")
			check(r.t, r.subscribe("once", "").AutoUnsubscribe(1))
			r.send("$JS.API.CONSUMER.MSG.NEXT.S.C", "once", "5")
			r.gets("a1")
			r.pull("2")
			r.gets("b2 c3")
			r.ask(ackSubject(1), "", "Status=503")
		},
		"requests take turns within a priority": func(r reader) {
			r.configure(`,"priority_policy":"prioritized","priority_groups":["g"]`)
			for i, inbox := range []string{"low", "p", "q"} {
				r.subscribe(inbox, "")
				r.send("$JS.API.CONSUMER.MSG.NEXT.S.C", inbox, fmt.Sprintf(`{"batch":2,"group":"g","priority":%d}`, 1/(i+1)))
			}
			r.fill("aaaaa")
			for _, want := range []string{"p", "q", "p", "q", "low"} {
				if got := r.receive().Sub.Subject; got != want {
					r.t.Fatalf("got %s, want %s", got, want)
				}
			}
		},
		"overflow": func(r reader) {
			r.configure(`,"priority_policy":"overflow","priority_groups":["g"]`)
			r.pull(`{}`, "Group missing")
			r.pull(`{"group":"h"}`, "Invalid Priority Group")
			r.pull(`{"group":"g","batch":9,"min_pending":3}`)
			r.pull(`{"group":"g","min_ack_pending":2}`)
			r.fill("aaa")
			r.gets("a1")
			r.wantNothing()
			r.fill("a")
			r.gets("a2 a3")
		},
		"pinned client": func(r reader) {
			const pinned = `,"priority_policy":"pinned_client","priority_groups":["g"]`
			r.fill("aaaaa")
			r.configure(pinned)
			r.pull(`{"group":"g"}`)
			own := fmt.Sprintf(`{"group":"g","id":%q}`, r.gets("a1").Header.Get("Nats-Pin-Id"))
			r.pull(`{"group":"g"}`)
			r.pull(`{"group":"g","id":"x"}`, "mismatch Status=423")
			r.pull(own, "Nats-Pin-Id="+r.info().PriorityGroups[0].PinnedID)
			r.call("CONSUMER.UNPIN.S.C", `{"group":"h"}`, "10160")
			r.do("$JS.API.CONSUMER.UNPIN.S.C", `{"group":"g"}`)
			r.gets("a3")
			r.listen("$JS.EVENT.ADVISORY.CONSUMER.UNPINNED.S.C")
			r.configure(pinned + `,"priority_timeout":1000000`)
			r.want(`"reason":"timeout"`)
			r.pull(own, "Nats-Wrong-Pin-Id")
		},
	})
}

func TestAcks(t *testing.T) {
	readerCases(t, map[string]func(reader){
		"explicit": func(r reader) {
			r.fill("aaaaa")
			r.configure("")
			r.pull("3", "x", "x", "x")
			r.ack(2, "+ACK")
			r.ack(2, "")
			r.ack(3, "unknown")
			r.ask(ackSubject(4), "")
			r.ask("$JS.ACK.S.C.1.x.1.0.0", "")
			r.ack(1, "-NAK")
			r.shows("3/3 0/0 2 0 2")
			r.pull("")
			r.gets("a1#2")
			r.shows("4/3 0/0 2 1 2")
			r.ack(1, "+TERM")
			r.shows("4/3 2/2 1 0 2")
			r.ask(ackSubject(3), "+NXT 2")
			r.gets("a4 a5")
			r.shows("6/5 4/3 2 0 0")
		},
		"all": func(r reader) {
			r.fill("aaa")
			r.configure(`,"ack_policy":"all"`)
			r.pull("3", "x", "x", "x")
			r.send(ackSubject(2), "", "")
			r.shows("3/3 2/2 1 0 0")
		},
		"order of redeliveries": func(r reader) {
			r.fill("aaaaa")
			r.configure("")
			r.pull("4", "x", "x", "x", "x")
			r.ack(3, "-NAK")
			r.ack(2, "-NAK")
			r.ack(1, "-NAK")
			r.ack(2, "+WPI")
			r.ack(4, `-NAK {"delay":9223372036854775807}`)
			r.pull("9")
			r.gets("a3#2 a1#2 a5")
			r.takes(20*time.Millisecond, func() {
				r.ack(4, "-NAK 20ms")
				r.gets("a4#2")
			})
		},
		"backoff and max_deliver": func(r reader) {
			r.fill("a")
			r.listen("$JS.EVENT.ADVISORY.CONSUMER.MAX_DELIVERIES.S.C")
			r.configure(`,"backoff":[1000000,20000000],"max_deliver":3,"max_ack_pending":1`)
			r.takes(41*time.Millisecond, func() {
				r.pull("9")
				r.gets("a1 a1#2 a1#3")
				r.want(`max_deliver…"deliveries":3,"stream":"S","stream_seq":1`)
			})
			r.shows("3/1 0/0 0 1 0")
		},
		"events": func(r reader) {
			r.fill("aa")
			r.listen("$JS.EVENT.*.CONSUMER.>")
			r.configure(`,"sample_freq":"100%"`)
			r.pull("2", `"action":"create"`, "x", "x")
			r.ask(ackSubject(1), "", `io.nats.jetstream.metric.v1.consumer_ack…"ack_time"`, "")
			r.ask(ackSubject(2), "-NAK", `advisory.v1.nak…"consumer_seq":2`, "")
			r.ask(ackSubject(2), "+TERM bad input", `"reason":"bad input"`, "")
			r.call("CONSUMER.DELETE.S.C", "", `"action":"delete"`, "success")
			r.ask(ackSubject(1), "", "Status=503")
		},
		"removed messages": func(r reader) {
			r.fill("aaaaa")
			r.configure(`,"max_ack_pending":2`)
			r.pull("3", "x", "x")
			r.do("$JS.API.STREAM.MSG.DELETE.S", `{"seq":1}`)
			r.gets("a3")
			r.shows("3/3 1/1 2 0 2")
			r.do("$JS.API.STREAM.PURGE.S", "")
			r.shows("3/5 3/5 0 0 0")
			r.ack(2, "")
		},
	})
}
