package jetstream_test

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"shoal/node"
	"shoal/node/jetstream"
	"shoal/streams/api"
	"shoal/wire/wiretest"
)

func TestPush(t *testing.T) {
	readerCases(t, map[string]func(reader){
		"only the exact subject and group start it": func(r reader) {
			r.fill("a")
			r.configure(`,"deliver_subject":"d.1","deliver_group":"q"`)
			r.pull("", "Consumer is push based Status=409")
			for subject, queue := range map[string]string{"d.1": "", "d.*": "q"} {
				sub := r.subscribe(subject, queue)
				if r.info().PushBound {
					r.t.Errorf("%s %s binds", subject, queue)
				}
				check(r.t, sub.Unsubscribe())
			}
			sub := r.subscribe("d.1", "q")
			r.gets("a1")
			r.call("CONSUMER.CREATE.S.C", consumerBody(`,"deliver_subject":"e"`), "10013")
			check(r.t, sub.Unsubscribe())
			r.fill("b")
			r.configure(`,"deliver_subject":"e"`)
			r.listen("e")
			r.gets("a1#2 b2")
		},
		"last per subject": func(r reader) {
			r.fill("abacb")
			r.listen("d")
			r.call("CONSUMER.CREATE.S", `{"stream_name":"S","config":{"deliver_subject":"d","deliver_policy":"last_per_subject",
				"filter_subject":"S.>","headers_only":true,"mem_storage":true}}`, `"num_pending":3`)
			for i, want := range []string{"a3", "c4", "b5"} {
				if m := r.gets(want); !strings.HasSuffix(m.Reply, fmt.Sprint(".", 2-i)) || len(m.Data) > 0 || m.Header.Get("Nats-Msg-Size") != "1" {
					r.t.Errorf("got %+v", m)
				}
			}
			r.fill("aa")
			r.gets("a6 a7")
		},
		"rate limit": func(r reader) {
			r.do("$JS.API.STREAM.UPDATE.S", `{"name":"S","subjects":["S.>"],"max_msg_size":1}`) // limits the burst
			r.fill("aaa")
			r.configure(`,"deliver_subject":"d","rate_limit_bps":17200`) // 50 messages of 43 bytes
			r.takes(40*time.Millisecond, func() {
				r.listen("d")
				r.gets("a1 a2 a3")
			})
		},
		"original timing": func(r reader) {
			r.configure(`,"filter_subject":"S.z"`)
			r.fill("a")
			r.pull(`{"expires":30000000}`, "Status=408")
			r.fill("b")
			r.do("$JS.API.CONSUMER.CREATE.S", `{"stream_name":"S","config":{"deliver_subject":"d","replay_policy":"original"}}`)
			r.takes(30*time.Millisecond, func() {
				r.listen("d")
				r.gets("a1 b2")
			})
		},
		"another stream stores the deliver subject": func(r reader) {
			r.do("$JS.API.STREAM.CREATE.T", `{"name":"T"}`)
			r.listen("T")
			r.fill("a")
			r.configure(`,"deliver_subject":"T"`)
			r.gets("a1")
			wiretest.Eventually(r.t, "T has the message", func() bool {
				return strings.Contains(string(r.request("$JS.API.STREAM.MSG.GET.T", `{"seq":1}`)), `"subject":"T"`)
			})
		},
	})
}

func TestFlowControl(t *testing.T) {
	t.Parallel()
	r := startServer(t).newReader(`,"storage":"memory"`, "")
	for range 5 {
		r.do("S.a", strings.Repeat("x", 600_000))
	}
	r.configure(`,"deliver_subject":"d","flow_control":true,"idle_heartbeat":100000000`)
	r.listen("d")
	request := ""
	wiretest.Eventually(t, "the consumer stalls", func() bool {
		m := r.receive()
		if m.Header.Get("Description") == "FlowControl Request" {
			request = m.Reply
		}
		return m.Header.Get("Nats-Last-Consumer") == "4" && m.Header.Get("Nats-Consumer-Stalled") == request
	})
	r.send("$JS.FC.S.C.wrong", "", "")
	r.shows("4/4 0/0 4 0 1")
	r.send(request, "", "")
	wiretest.Eventually(t, "the last message arrives", func() bool { return len(r.receive().Data) > 0 })
}

func TestSlowClientIsNotOverrun(t *testing.T) {
	t.Parallel()
	const messages = 120
	s := startServer(t, func(o *node.Options) { o.MaxPending, o.WriteDeadline = 1<<20, time.Minute })
	r := s.newReader(`,"storage":"memory"`, "")
	for range messages {
		r.do("S.a", strings.Repeat("x", 100_000))
	}
	for fields, request := range map[string]string{`,"deliver_subject":"d"`: "", "": "PUB $JS.API.CONSUMER.MSG.NEXT.S.C d 3\r\n999\r\n"} {
		r.configure(fields)
		nc, err := net.Dial("tcp", strings.TrimPrefix(s.ClientURL(), "nats://"))
		check(t, err)
		defer nc.Close()
		fmt.Fprint(nc, "CONNECT {}\r\nSUB d 1\r\n", request)
		var sent, unchanged int
		wiretest.Eventually(t, "the delivery stops", func() bool {
			if n := r.info().NumAckPending; n != sent || n == 0 {
				sent, unchanged = n, 0
			}
			unchanged++
			return unchanged > 3
		})
		nc.SetReadDeadline(time.Now().Add(wiretest.Timeout))
		for in, n := bufio.NewReaderSize(nc, 128<<10), 0; n < messages; {
			line, err := in.ReadSlice('\n')
			if check(t, err); line[0] == 'x' {
				n++
			}
		}
		r.do("$JS.API.CONSUMER.DELETE.S.C", "")
		nc.Close()
	}
}

func TestSourcingConsumerOfWorkQueue(t *testing.T) {
	t.Parallel()
	r := startServer(t).newReader(`,"retention":"workqueue"`, "abcd")
	const sourcing = `,"durable_name":"","direct":true,"sourcing":true,"ack_policy":"none","max_deliver":1,"max_ack_pending":4`
	sub, err := r.SubscribeSync("d")
	check(t, err)
	r.configure(sourcing + `,"deliver_subject":"d"`)
	wiretest.Eventually(t, "flow control is requested", func() bool {
		m, err := sub.NextMsg(wiretest.Timeout)
		if check(t, err); !strings.HasPrefix(m.Reply, "$JS.FC.") {
			return false
		}
		r.send(m.Reply, "", "", "Nats-Last-Consumer: 1", "Nats-Last-Stream: 1")
		return true
	})
	r.shows("4/4 1/1 3 0 0")
	r.holds(3)
	check(t, sub.Unsubscribe())
	r.configure(sourcing + `,"deliver_subject":"e","deliver_policy":"by_start_sequence","opt_start_seq":3`)
	r.holds(2)
	r.listen("e")
	r.gets("c3 d4")
}

func TestDeliveryAcrossAccountsAndRoutes(t *testing.T) {
	t.Parallel()
	accounts := func(o *node.Options) {
		o.Accounts = []node.AccountOptions{
			{Name: "A", Exports: []node.Export{{Subject: "$JS.>", Service: true, Response: node.ResponseStream}, {Subject: "d.>"}}},
			{Name: "B", Imports: []node.Import{{Account: "A", Service: true, Subject: "$JS.API.>"}, {Account: "A", Service: true, Subject: "$JS.ACK.>"}, {Account: "A", Subject: "d.>"}}},
		}
		o.JetStream.Accounts, o.JetStream.AckV2 = map[string]api.AccountLimits{"A": api.Unlimited()}, true
	}
	a := startServer(t, accounts, inCluster("a", nil))
	b := startServer(t, accounts, inCluster("b", a), func(o *node.Options) { o.JetStream = jetstream.Options{} })
	owner := reader{a.connect("A")}
	owner.create("S", "")
	owner.do("S.a", "") // an empty message must not end the responses
	owner.send("S.b", "r.1", "x", "Color: red")
	owner.want(`"seq":2`)
	owner.Close()
	for i, c := range []*client{a.connect("B"), b.connect("A"), b.connect("B")} {
		r := reader{c}
		wiretest.Eventually(t, "the API is reachable", func() bool {
			_, err := r.Request("$JS.API.INFO", nil, wiretest.Timeout)
			return err == nil
		})
		for _, mode := range []string{"pull", "", "queue"} {
			if subject := fmt.Sprint("d.", i, mode); mode == "pull" {
				r.configure("")
				r.listen(subject[2:])
				r.send("$JS.API.CONSUMER.MSG.NEXT.S.C", subject[2:], "2")
			} else {
				r.configure(fmt.Sprintf(`,"deliver_subject":%q,"deliver_group":%q`, subject, mode))
				r.subscribe(subject, mode)
			}
			m := r.gets("a1 b2")
			if !strings.HasPrefix(m.Reply, "$JS.ACK._.") || !strings.HasSuffix(m.Reply, ".0") || m.Header.Get("Color") != "red" {
				t.Errorf("client %d, %q: got %+v", i, mode, m)
			}
			r.do(m.Reply, "")
			r.shows("2/2 0/0 1 0 0")
			r.do("$JS.API.CONSUMER.DELETE.S.C", "")
		}
	}
}
