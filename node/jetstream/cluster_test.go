package jetstream_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"shoal/wire/wiretest"
)

const replicated = `,"num_replicas":3,"allow_direct":true`

// TestClusterAnswersOnEachNode is not parallel, because its requests must meet the deadlines of the server.
func TestClusterAnswersOnEachNode(t *testing.T) {
	list := startCluster(t)
	c := list[3].join("A")
	c.create("S", replicated)
	c.create("O", `,"allow_direct":true`)
	for i, s := range list {
		c, text := s.join("A"), fmt.Sprint("text", i)
		for _, name := range []string{"S", "O"} {
			c.store(name+".a", text, i+1)
			c.call("DIRECT.GET."+name+"."+name+".a", "", text)
			c.ask("$JS.d.API.STREAM.MSG.GET."+name, `{"last_by_subj":">"}`, fmt.Sprintf(`"seq":%d`, i+1))
			s.join("B").ask("a.STREAM.INFO."+name, "", fmt.Sprintf(`"messages":%d…"cluster":{"name":"c"`, i+1))
		}
		c.call("STREAM.NAMES", "", `["O","S"]`)
		c.call("SERVER.REMOVE", `{"peer":"a"}`, "only the system account")
		s.join("$SYS").call("ACCOUNT.STREAM.MOVE.A.S", "", "use STREAM.PEER.REMOVE")
		c.call("STREAM.LIST", "", `"name":"O"…"leader"…"name":"S"…"replicas"`)
		c.call("CONSUMER.MSG.NEXT.S.none", "", "Status=503")
		c.ask("$O.none.C.1", "", "10008…put the object again")
		c.ask("$O.none.M.1", "", "Status=503")
		c.call("DIRECT.GET.none", `{"seq":1}`, "Status=503")

		for range 2 { // without waiting for the responses
			c.call("STREAM.CREATE.T", `{"name":"T"}`)
			c.call("STREAM.INFO.T", "")
			c.call("STREAM.DELETE.T", "")
			c.call("STREAM.INFO.T", "")
		}
		got := ""
		for range 8 { // they may come from different nodes
			got += c.next()
		}
		for text, want := range map[string]int{"did_create": 2, `"state"`: 4, "success": 2, "10059": 2} {
			if strings.Count(got, text) != want {
				t.Errorf("want %s %d times in %s", text, want, got)
			}
		}
	}

	c.call("CONSUMER.CREATE.S.C", `{"stream_name":"S","config":{"durable_name":"C"}}`, `"num_pending":4…"replicas"`)
	c.call("INFO", "", `"streams":2,"consumers":1`)
	c.call("STREAM.CREATE.M", `{"name":"M","num_replicas":3,"mirror":{"name":"S"}}`, `"mirror_direct":true`)
	c.await("STREAM.INFO.M", `"messages":4`)
	c.call("STREAM.INFO.S", "", `"alternates":[{"name":"S"…{"name":"M"`)
	request, archive, _ := c.snapshot("S", nil)
	c.call("STREAM.DELETE.S", "", "success")
	c.call("DIRECT.GET.S", `{"seq":1}`, "Nats-Stream=M …text0")
	last := c.upload("S", request, archive)
	c.call("STREAM.INFO.S", "", "10059")
	c.ask(last, "", `"messages":4…"consumer_count":1`)
	c.store("S.a", "", 5)
	c.await("STREAM.INFO.M", `"messages":5`)

	system, events := list[3].join("$SYS"), list[0].watch("$SYS", "$JS.EVENT.ADVISORY.DOMAIN.>")
	system.call("META.LEADER.STEPDOWN", "", "success")
	events.want("domain_leader_elected")
	system.call("SERVER.REMOVE", `{"peer":"none"}`, "10044")
	system.call("ACCOUNT.PURGE.A", "", "initiated")
	c.call("STREAM.NAMES", "", `"total":0`)
}

// TestPlannedChanges is not parallel, because its requests must meet the deadlines of the server.
func TestPlannedChanges(t *testing.T) {
	list := startCluster(t)
	c, admin, puller, pushed := list[3].join("A"), list[0].join("A"), list[1].join("A"), list[2].watch("A", "pushed")
	again := list[3].watch("A", "again")
	const fields = `,"republish":{"src":"S.job","dest":"again"}`
	c.create("S", fields)
	c.call("STREAM.CREATE.M", `{"name":"M","sources":[{"name":"S"}]}`, "did_create")
	c.call("CONSUMER.CREATE.S.C", `{"stream_name":"S","config":{"durable_name":"C","ack_policy":"explicit","filter_subject":"S.job"}}`, "created")
	c.call("CONSUMER.CREATE.S", `{"stream_name":"S","config":{"deliver_subject":"pushed","mem_storage":true,"filter_subject":"S.job"}}`, "created")
	seq := 0
	for i, change := range [][2]string{
		{"STREAM.UPDATE.S", `{"name":"S","subjects":["S.>"],"num_replicas":3` + fields + "}"},
		{"STREAM.LEADER.STEPDOWN.S", ""},
		{"CONSUMER.LEADER.STEPDOWN.S.C", ""},
		{"STREAM.UPDATE.S", `{"name":"S","subjects":["S.>"]` + fields + "}"},
	} {
		job, jobSeq := fmt.Sprint("job", i), seq+1
		c.store("S.job", job, jobSeq)
		pushed.want(job)
		again.want(job)
		wiretest.Eventually(t, "the job is pulled", func() bool { // the cluster may balance its leaders meanwhile
			puller.call("CONSUMER.MSG.NEXT.S.C", "2")
			return puller.next() == job
		})
		admin.call(change[0], change[1])
		seq = jobSeq
		for deadline := time.Now().Add(wiretest.Timeout); len(puller.inbox) == 0 && time.Now().Before(deadline); {
			seq++
			c.store("S.load", "", seq)
		}
		puller.want("Leadership Change")
		puller.ask(ackSubject(jobSeq), "", "") // waits for the next leader
		if got := admin.next(); strings.Contains(got, "error") {
			t.Fatal(got)
		}
		c.call("CONSUMER.INFO.S.C", "", fmt.Sprintf(`"delivered":{"consumer_seq":%d…"num_ack_pending":0`, i+1))
	}
	c.store("S.job", "last", seq+1)
	pushed.want("last")
	c.await("STREAM.INFO.M", fmt.Sprintf(`"messages":%d,`, seq+1))
}

func TestFailedLeaders(t *testing.T) {
	t.Parallel()
	list := startCluster(t)
	c := list[3].join("A")
	c.create("S", replicated)
	c.call("CONSUMER.CREATE.S.C", `{"stream_name":"S","config":{"durable_name":"C","ack_policy":"explicit"}}`, "created")
	c.store("S.a", "first", 1)
	c.call("CONSUMER.MSG.NEXT.S.C", "", "first")
	c.ask(ackSubject(1), "", "")

	leader, others := list.leaderOf(c, "S")
	c = others[0].join("A")
	elected, lost := others[0].watch("A", "$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.S"), others[0].watch("A", "$JS.EVENT.ADVISORY.*.QUORUM_LOST.>")
	leader.disk.Kill()
	leader.stop()
	elected.want(`"leader":`)
	c.store("S.a", "second", 2)
	c.send(ackSubject(2), "", "") // for a delivery that this leader does not know
	check(t, c.Flush())
	others[0].join("A").call("CONSUMER.MSG.NEXT.S.C", "", "second")
	c.call("DIRECT.GET.S", `{"seq":2}`, "second")

	others[1].stop()
	c.call("CONSUMER.INFO.S.C", "")
	saver := others[0].watch("A", "archive")
	lost.want("stream_quorum_lost", "consumer_quorum_lost")
	saver.call("STREAM.SNAPSHOT.S", `{"deliver_subject":"archive"}`, `"messages":2…"consumer_count":1`, "…", "")
	c.want("10008")
	c.ask("S.a", "", "Status=503")
	c.call("DIRECT.GET.S", `{"seq":2}`, "second")
}

func TestLeaderWithHangingDisk(t *testing.T) {
	t.Parallel()
	list := startCluster(t)
	c := list[3].join("A")
	c.create("S", replicated)
	leader, _ := list.leaderOf(c, "S")
	elected, waiting := list[3].watch("A", "$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.S"), leader.join("A")
	resume := sync.OnceFunc(leader.disk.Hang())
	defer resume()
	waiting.send("S.a", waiting.reply, "", "Nats-Msg-Id: 1")
	elected.want(`"leader":`)
	c = leader.watch("A", "other") // its node then knows the new subscription
	c.send("S.a", c.reply, "", "Nats-Msg-Id: 1")
	c.want(`"seq":1`)
	c.call("STREAM.INFO.S", "", `"messages":1`)
	resume()
	c.store("S.a", "", 2)
	if len(waiting.inbox) > 0 {
		waiting.want(`"seq":1`) // but never an error
	}
}

func TestOfflineStream(t *testing.T) {
	t.Parallel()
	list := startCluster(t)
	c := list[3].join("A")
	c.create("S", replicated+`,"allow_atomic":true,"allow_batched":true`)
	c.create("O", "")
	home, others := list.leaderOf(c, "O")
	home.stop()
	c = others[0].connect("A")
	c.await("STREAM.LIST", `"missing":["O"],"offline":{"O"`)
	c.call("STREAM.INFO.O", "", "10118")
	c.call("STREAM.DELETE.O", "", "success")
	c.call("STREAM.NAMES", "", `["S"]`)

	c.store("S.a", "", 1)
	c.send("S.a", "", "", "Nats-Batch-Id: b", "Nats-Batch-Sequence: 1")
	c.send("S.a", "r.1", "", "Nats-Batch-Id: b", "Nats-Batch-Sequence: 2", "Nats-Batch-Commit: 1")
	c.want(`"seq":3,"batch":"b"`)
	c.send("S.a", "r.f.10.fail.1.2.$FI", "")
	c.want(`"seq":4,"batch":"f"`)
}

func TestRemovedPeersKeepTheMessages(t *testing.T) {
	t.Parallel()
	list := startCluster(t)
	c, system := list[3].join("A"), list[3].join("$SYS")
	c.create("O", "")
	for i, remove := range []func(body string){
		func(body string) { c.call("STREAM.PEER.REMOVE.O", body, "success") },
		func(body string) { system.call("SERVER.REMOVE", body, "success") },
	} {
		c.store("O.a", "", i+1)
		old, _ := list.leaderOf(c, "O")
		remove(fmt.Sprintf(`{"peer":%q}`, old.options.ServerName))
		wiretest.Eventually(t, "the stream has moved", func() bool {
			home, _ := list.leaderOf(c, "O")
			return home != old
		})
		c.await("STREAM.INFO.O", fmt.Sprintf(`"messages":%d,`, i+1))
	}
}
