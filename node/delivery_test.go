package node

import (
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"shoal/wire/wiretest"
)

// TestOrderAcrossOverlappingSubscriptions publishes from two clients at once to subscribers whose
// subscriptions overlap, so that they are in several sets of receivers, and checks that each
// publisher's messages arrive in order, completely, and once per subscription.
func TestOrderAcrossOverlappingSubscriptions(t *testing.T) {
	t.Run("written by the reader", func(t *testing.T) { testOrder(t, defaultWideFanOut) })
	t.Run("written by other goroutines", func(t *testing.T) { testOrder(t, 1) })
}

func testOrder(t *testing.T, wideFanOut int) {
	const messages = 1500
	n := startTuned(t, Options{}, tuning{wideFanOut: wideFanOut})
	subscribers := [][]string{
		{"SUB s.* 1", "SUB s.a 2", "SUB > 3"},
		{"SUB s.* 1"},
		{"SUB s.a 1", "SUB s.b 1b"},
		{"SUB s.> 9", "SUB s.b 2"},
		{"SUB s.b 27", "SUB s.> 28", "SUB s.* 5", "SUB s.* 6"},
		{"SUB s.> 38", "SUB s.c 39"},
	}
	matches := func(sub, subject string) bool {
		pattern := strings.Fields(sub)[1]
		return pattern == subject || strings.ContainsAny(pattern, "*>")
	}
	var peers []*wiretest.Conn
	for _, subs := range subscribers {
		p := dial(t, n, wiretest.ConnectQuiet+strings.Join(subs, "\r\n")+"\r\n")
		p.Sync()
		peers = append(peers, p)
	}
	subjectOf := func(i int) string { return []string{"s.a", "s.b", "s.c"}[i%3] }
	var publishers sync.WaitGroup
	for name := range 2 {
		p := dial(t, n, wiretest.ConnectQuiet)
		publishers.Go(func() {
			var b strings.Builder
			for i := range messages {
				payload := fmt.Sprintf("%d %d %s", name, i, strings.Repeat("x", i%300))
				fmt.Fprintf(&b, "PUB %s %d\r\n%s\r\n", subjectOf(i), len(payload), payload)
				if b.Len() > 5000 || i == messages-1 {
					if _, err := io.WriteString(p.Conn, b.String()); err != nil {
						t.Error(err)
					}
					b.Reset()
				}
			}
		})
	}
	for k, p := range peers {
		total := 0
		for i := range messages {
			for _, sub := range subscribers[k] {
				if matches(sub, subjectOf(i)) {
					total += 2 // one from each publisher
				}
			}
		}
		last := make(map[string]int)  // by publisher: the newest message seen on any subscription
		count := make(map[string]int) // by publisher, message and sid
		for range total {
			fields := strings.Fields(p.Line())
			size, _ := strconv.Atoi(fields[3])
			payload := make([]byte, size+2)
			if _, err := io.ReadFull(p.Reader, payload); err != nil {
				t.Fatal(err)
			}
			parts := strings.SplitN(string(payload), " ", 3)
			from := parts[0]
			seq, err := strconv.Atoi(parts[1])
			if err != nil || subjectOf(seq) != fields[1] {
				t.Fatalf("subscriber %d: bad message %q %q", k, fields, payload)
			}
			if seq < last[from] {
				t.Fatalf("subscriber %d: message %d of %s after %d", k, seq, from, last[from])
			}
			last[from] = seq
			count[from+" "+parts[1]+" "+fields[2]]++
		}
		if len(count) != total {
			t.Fatalf("subscriber %d: %d deliveries differ, want %d", k, len(count), total)
		}
		p.Sync()
	}
	publishers.Wait()
}

// TestUnsubscribeIsFinal unsubscribes while publishers are active. After the next PONG, no message may arrive
// for the old subscription, even if a new one reuses its ID.
func TestUnsubscribeIsFinal(t *testing.T) {
	n := startNode(t, Options{})
	for range 2 {
		keepPublishing(t, n, strings.Repeat("PUB busy 4\r\nbusy\r\n", 200))
	}
	p := dial(t, n, wiretest.ConnectQuiet)
	for range 100 {
		p.Send("SUB busy 1\r\n")
		p.Want(wiretest.Msg("busy", "1", "busy"))
		p.Send("UNSUB 1\r\nSUB calm 1\r\nPING\r\n")
		readUntil(p, "PONG")
		p.Send("PUB calm 1\r\n!\r\n")
		p.Want(wiretest.Msg("calm", "1", "!"))
		p.Send("UNSUB 1\r\n")
		p.Sync()
	}
}

// TestLimitIsExact races several publishers for the last deliveries of a limited subscription.
func TestLimitIsExact(t *testing.T) {
	t.Parallel()
	const limit, publishers, each = 500, 4, 1000
	n := startNode(t, Options{})
	for _, limitFirst := range []bool{true, false} {
		p := dial(t, n, wiretest.ConnectQuiet+"SUB s 1\r\n")
		if limitFirst {
			p.Send(fmt.Sprintf("UNSUB 1 %d\r\n", limit))
		}
		p.Sync()
		var wg sync.WaitGroup
		for range publishers {
			q := dial(t, n, wiretest.ConnectQuiet)
			wg.Go(func() { q.Send(strings.Repeat("PUB s 1\r\nx\r\n", each)); q.Sync() })
		}
		if !limitFirst {
			p.Send(fmt.Sprintf("UNSUB 1 %d\r\n", limit))
		}
		wg.Wait()
		p.Send("PING\r\n")
		got := 0
		for p.Line() != "PONG" {
			got++
		}
		got /= 2 // a message is two lines
		if limitFirst && got != limit || got < limit || got > publishers*each {
			t.Errorf("limit first: %v: got %d messages, want %d", limitFirst, got, limit)
		}
		q := dial(t, n, wiretest.ConnectQuiet+"PUB s 1\r\nx\r\n")
		q.Sync()
		p.Sync()
	}
	wiretest.Eventually(t, "no subscription is left", func() bool { return n.Stats().Subscriptions == 0 })
}

// TestQueueMemberChurn publishes to a queue group whose members keep unsubscribing and subscribing. No
// message may be lost.
func TestQueueMemberChurn(t *testing.T) {
	const messages, churners, batch = 60000, 3, 500
	n := startNode(t, Options{})
	stop := make(chan struct{})
	received := make(chan int)
	read := func(p *wiretest.Conn, left bool) (got int) {
		for line := p.Line(); line != "PONG"; line = p.Line() {
			if left {
				t.Errorf("got %q after UNSUB was confirmed", line)
			}
			got++
			p.Line()
		}
		return got
	}
	for range churners {
		p := dial(t, n, wiretest.ConnectQuiet)
		go func() {
			got := 0
			for {
				p.Send("SUB work q 1\r\nPING\r\n")
				got += read(p, false)
				p.Send("UNSUB 1\r\nPING\r\n")
				got += read(p, false)
				p.Send("PING\r\n")
				read(p, true)
				select {
				case <-stop:
					received <- got
					return
				default:
				}
			}
		}()
	}
	steady := dial(t, n, wiretest.ConnectQuiet+"SUB work q 1\r\n")
	steady.Sync()
	go func() { received <- read(steady, false) }()
	p := dial(t, n, wiretest.ConnectQuiet)
	for range messages / batch {
		p.Send(strings.Repeat("PUB work 1\r\nx\r\n", batch))
		p.Sync()
	}
	close(stop)
	total := 0
	for range churners {
		total += <-received
	}
	steady.Send("PING\r\n")
	if total += <-received; total != messages {
		t.Errorf("the group received %d messages, want %d", total, messages)
	}
}

// TestQueueMemberWithProtocolError checks that a member is no longer chosen once it has been sent a fatal
// error.
func TestQueueMemberWithProtocolError(t *testing.T) {
	const messages = 2000
	n := startNode(t, Options{})
	steady := dial(t, n, wiretest.ConnectQuiet+"SUB work q 1\r\n")
	steady.Sync()
	bad := dial(t, n, wiretest.ConnectQuiet+"SUB work q 1\r\n")
	bad.Sync()
	bad.Send("nonsense\r\n")
	got := make(chan int)
	go func() {
		data, _ := io.ReadAll(bad.Reader)
		got <- strings.Count(string(data), "MSG ")
	}()
	p := dial(t, n, wiretest.ConnectQuiet)
	for range messages {
		p.Send("PUB work 1\r\nx\r\n")
		p.Sync()
	}
	steady.Send("PING\r\n")
	total := <-got
	for line := steady.Line(); line != "PONG"; line = steady.Line() {
		total++
		steady.Line()
	}
	if total != messages {
		t.Errorf("the group received %d messages, want %d", total, messages)
	}
}

// TestOneMessageToManySubscriptions delivers a message so often to one connection that it must be
// flushed in parts.
func TestOneMessageToManySubscriptions(t *testing.T) {
	const subs, size = 300, 64 << 10
	n := startTuned(t, Options{}, tuning{wideFanOut: 1 + rand.IntN(2)})
	p := dial(t, n, wiretest.ConnectQuiet)
	var b strings.Builder
	for sid := range subs {
		fmt.Fprintf(&b, "SUB s %d\r\n", sid)
	}
	p.Send(b.String() + "UNSUB 0\r\n")
	p.Sync()
	payload := strings.Repeat("x", size)
	for _, from := range []*wiretest.Conn{p, dial(t, n, wiretest.ConnectQuiet)} { // the subscriber itself, then another client
		from.Send(fmt.Sprintf("UNSUB 0\r\nPUB s %d\r\n%s\r\n", size, payload))
		seen := make(map[string]bool)
		for range subs - 1 {
			fields := strings.Fields(p.Line())
			if len(fields) != 4 || fields[0] != "MSG" || seen[fields[2]] {
				t.Fatalf("got %q", fields)
			}
			seen[fields[2]] = true
			p.Want(payload + "\r\n")
		}
		p.Sync()
	}
}

func TestQueueGroups(t *testing.T) {
	t.Parallel()
	const messages = 6000
	n := startNode(t, Options{})
	var members []*wiretest.Conn
	for range 3 {
		p := dial(t, n, wiretest.ConnectQuiet+"SUB work q 1\r\nSUB work.> q 2\r\nSUB work other 3\r\n")
		p.Sync()
		members = append(members, p)
	}
	p := dial(t, n, wiretest.ConnectQuiet+strings.Repeat("PUB work 1\r\nx\r\n", messages))
	p.Sync()
	counts := make(map[string]int)
	for i, m := range members {
		m.Send("PING\r\n")
		for line := m.Line(); line != "PONG"; line = m.Line() {
			sid := strings.Fields(line)[2]
			counts[sid]++
			counts[fmt.Sprint(i, " ", sid)]++
			m.Line()
		}
	}
	if counts["1"] != messages || counts["3"] != messages || counts["2"] != 0 {
		t.Errorf("the groups received %v, want %d each", counts, messages)
	}
	for i := range members {
		if got := counts[fmt.Sprint(i, " 1")]; got < messages/3/2 || got > messages/3*2 {
			t.Errorf("member %d received %d of %d", i, got, messages)
		}
	}
}

// TestManyReceivers compares the deliveries to random subscriptions with a model. The subscription IDs vary
// in value and length.
func TestManyReceivers(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		n := startTuned(t, Options{}, tuning{wideFanOut: rapid.SampledFrom([]int{1, defaultWideFanOut}).Draw(rt, "wide")})
		subjects := []string{"a", "b", "a.b", "a.c"}
		patterns := map[string][]string{
			"a": {"a"}, "b": {"b"}, "a.b": {"a.b"}, "a.*": {"a.b", "a.c"}, ">": subjects, "*": {"a", "b"},
		}
		names := rapid.SampledFrom([]string{"a", "b", "a.b", "a.*", ">", "*"})
		var peers []*wiretest.Conn
		want := make([]map[string]int, rapid.IntRange(1, 4).Draw(rt, "clients"))
		published := rapid.SliceOfN(rapid.SampledFrom(subjects), 1, 40).Draw(rt, "published")
		for i := range want {
			want[i] = make(map[string]int)
			p := dial(t, n, wiretest.ConnectQuiet)
			sids := rapid.SliceOfNDistinct(rapid.SampledFrom([]int{1, 2, 3, 40, 50, 60, 700, 800}), 0, 6, rapid.ID)
			for _, sid := range sids.Draw(rt, "sids") {
				pattern := names.Draw(rt, "pattern")
				p.Send(fmt.Sprintf("SUB %s %d\r\n", pattern, sid))
				for k, s := range published {
					for _, m := range patterns[pattern] {
						if m == s {
							want[i][fmt.Sprintf("MSG %s %d %d", s, sid, len(strconv.Itoa(k)))+" "+strconv.Itoa(k)]++
						}
					}
				}
			}
			p.Sync()
			peers = append(peers, p)
		}
		var b strings.Builder
		for k, s := range published {
			fmt.Fprintf(&b, "PUB %s %d\r\n%d\r\n", s, len(strconv.Itoa(k)), k)
		}
		sender := dial(t, n, wiretest.ConnectQuiet+b.String())
		sender.Sync()
		for i, p := range peers {
			p.Send("PING\r\n")
			got := make(map[string]int)
			last := -1
			for line := p.Line(); line != "PONG"; line = p.Line() {
				payload := p.Line()
				k, _ := strconv.Atoi(payload)
				if k < last {
					rt.Fatalf("client %d: message %d after %d", i, k, last)
				}
				last = k
				got[line+" "+payload]++
			}
			if fmt.Sprint(got) != fmt.Sprint(want[i]) {
				rt.Fatalf("client %d: got %v, want %v", i, got, want[i])
			}
		}
	})
}
