package mesh

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"shoal/node/pubsub"
	"shoal/wire"
	"shoal/wire/wiretest"
)

// echo is a verb for tests.
func echo(n *Mesh) {
	n.asks.verbs["echo"] = verb{answer: func(_ context.Context, from string, body json.RawMessage) (any, error) {
		var text string
		if err := json.Unmarshal(body, &text); err != nil {
			return nil, err
		}
		return from + ": " + text, nil
	}}
	n.asks.verbs["change"] = verb{changes: true, answer: func(context.Context, string, json.RawMessage) (any, error) {
		return "changed", nil
	}}
	n.asks.verbs["refuse"] = verb{answer: func(context.Context, string, json.RawMessage) (any, error) {
		return nil, errors.New("not today")
	}}
}

func TestAsk(t *testing.T) {
	t.Parallel()
	nodes := startMesh(t, 3, echo)
	for _, from := range nodes {
		for _, to := range nodes {
			var got string
			if err := from.Request(t.Context(), to.id, "echo", "hi", &got); err != nil || got != from.host.Name()+": hi" {
				t.Errorf("%s asks %s: %q, %v", from.host.Name(), to.host.Name(), got, err)
			}
		}
	}
	a, b := nodes[0], nodes[1]
	var answered *AskError
	if err := a.Request(t.Context(), b.id, "refuse", nil, nil); !errors.As(err, &answered) || answered.Text != "not today" || answered.Name != "n1" {
		t.Errorf("refuse: %v", err)
	}
	if err := a.Request(t.Context(), b.id, "dance", nil, nil); !errors.As(err, &answered) || !strings.Contains(answered.Text, "dance") {
		t.Errorf("an unknown verb: %v", err)
	}
	if err := a.Request(t.Context(), b.id, "echo", strings.Repeat("x", longestQuestion), nil); err == nil {
		t.Error("a long question was sent")
	}
	if err := a.Request(t.Context(), "NOBODY", "echo", "hi", nil); !errors.Is(err, errNoRoute) {
		t.Errorf("nobody: %v", err)
	}
}

// TestAskBusy floods a node with questions that take long.
func TestAskBusy(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	slow := func(n *Mesh) {
		n.asks.verbs["slow"] = verb{answer: func(ctx context.Context, _ string, _ json.RawMessage) (any, error) {
			select {
			case <-release:
			case <-ctx.Done():
			}
			return "done", nil
		}}
	}
	nodes := startMesh(t, 2, slow)
	var wg sync.WaitGroup
	var mu sync.Mutex
	busy, done := 0, 0
	for range 3 * answersAtOnce {
		wg.Go(func() {
			err := nodes[0].Request(t.Context(), nodes[1].id, "slow", nil, nil)
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				done++
			} else if strings.Contains(err.Error(), "busy") {
				busy++
			} else {
				t.Error(err)
			}
		})
	}
	wiretest.Eventually(t, "the others are turned away", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return busy == 2*answersAtOnce
	})
	close(release)
	wg.Wait()
	if done != answersAtOnce {
		t.Errorf("%d were answered", done)
	}
}

// TestAskWithoutAnswer asks a node that has stopped to answer.
func TestAskWithoutAnswer(t *testing.T) {
	t.Parallel()
	mute := func(n *Mesh) {
		n.asks.verbs["mute"] = verb{answer: func(ctx context.Context, _ string, _ json.RawMessage) (any, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}}
	}
	nodes := startMesh(t, 2, mute)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := nodes[0].Request(ctx, nodes[1].id, "mute", nil, nil); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v", err)
	}
	nodes[0].asks.mu.Lock()
	defer nodes[0].asks.mu.Unlock()
	if n := len(nodes[0].asks.waiting); n != 0 {
		t.Errorf("%d answers are still waited for", n)
	}
}

// TestAskOnlyPeers has somebody ask who is no shoal node, and clients look on.
func TestAskOnlyPeers(t *testing.T) {
	t.Parallel()
	n := startPeer(t, "n", ClusterOptions{}, nil, echo)
	spy := dial(t, n, wiretest.ConnectQuiet+"SUB > 1\r\n")
	spy.Sync()
	for _, shoal := range []bool{false, true} {
		id := fmt.Sprintf("N%055d", len(t.Name()))
		r := dialRoute(t, n, "")
		info := wire.ServerInfo{ID: id, Name: "x" + fmt.Sprint(shoal), Headers: true, Cluster: "c", ClusterDynamic: true}
		connect := `CONNECT {"verbose":false,"headers":true,"cluster":"c","cluster_dynamic":true}` + "\r\n"
		if shoal {
			info.Shoal = &wire.ShoalInfo{Proto: askProto}
			connect = `CONNECT {"verbose":false,"headers":true,"cluster":"c","cluster_dynamic":true,"shoal":2}` + "\r\n"
		}
		question := string(askLine(n.id, "echo", askPrefix+id+".re.1", []byte(`{"number":1,"body":"hi"}`)))
		r.Send(connect + string(info.Append(nil)))
		for r.Line() != "PING" { // the lower ID is the judge, and so is nats-server
		}
		r.Send("PONG\r\nPING\r\n")
		for r.Line() != "PONG" { // before it comes the interest of the client
		}
		r.Send(question + "PING\r\n")
		answer := askPrefix + id + ".re.1"
		seen := false
		for line := r.Line(); line != "PONG"; line = r.Line() {
			seen = seen || strings.HasPrefix(line, "RMSG $SYS "+answer)
		}
		if shoal && !seen {
			// The answer comes from another goroutine, and may be behind the PONG.
			seen = strings.HasPrefix(r.Line(), "RMSG $SYS "+answer)
		}
		if seen != shoal {
			t.Errorf("shoal %v: answered %v", shoal, seen)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel() // the test sends no response
		if err := n.Request(ctx, id, "echo", "hi", nil); !shoal && (err == nil || !strings.Contains(err.Error(), "no shoal node")) {
			t.Errorf("a server that is no shoal node is asked: %v", err)
		}
		r.Conn.Close()
		wiretest.Eventually(t, "the route is gone", func() bool { return len(n.Routes(false)) == 0 })
	}
	spy.Sync() // and has seen nothing
}

// TestProof has nodes with a password ask each other, whoever of the two has dialled.
func TestProof(t *testing.T) {
	t.Parallel()
	secret := ClusterOptions{User: "u", Password: "p"}
	a := startPeer(t, "a", secret, nil, echo)
	to := routeURL(a)
	to.User = url.UserPassword("u", "p")
	secret.Routes = append(secret.Routes, to)
	b := startPeer(t, "b", secret, nil, echo)
	waitForMesh(t, []*Mesh{a, b})
	for _, pair := range [][2]*Mesh{{a, b}, {b, a}} {
		var got string
		if err := pair[0].Request(t.Context(), pair[1].id, "change", nil, &got); err != nil || got != "changed" {
			t.Errorf("%s asks %s: %q, %v", pair[0].host.Name(), pair[1].host.Name(), got, err)
		}
	}
	// b has dialled, so it does not take a's word.
	r := b.routes.to(a.id)[0]
	q := &question{Number: 1000}
	if r.proves("change", q) {
		t.Error("no proof is one")
	}
	for _, wrong := range []string{"", "P"} {
		if q.Proof = hex.EncodeToString(questionCode(a.secrets.key("u", wrong), a.id, b.id, "change", q)); r.proves("change", q) {
			t.Errorf("the password %q is one", wrong)
		}
	}
	q.Proof = a.prove(b.id, "change", q)
	if r.proves("echo", q) {
		t.Error("a proof counts for another verb")
	}
	if !r.proves("change", q) || r.proves("change", q) {
		t.Error("a question does not count once")
	}
}

// TestMalformedQuestions sends what no node would.
func TestMalformedQuestions(t *testing.T) {
	t.Parallel()
	nodes := startMesh(t, 2, echo)
	a, b := nodes[0], nodes[1]
	a.asks.number = 1000 // so that answers to what follows are for nobody
	r := a.routes.to(b.id)[0]
	to, re := askPrefix+b.id+".", askPrefix+a.id+".re."
	long := []byte(`{"number":9,"body":"` + strings.Repeat("x", longestQuestion) + `"}`)
	for _, m := range []struct {
		subject, reply string
		payload        []byte
	}{
		{to + "echo", "", nil},
		{to + "echo", re + "1", nil},
		{to + "echo", re + "2", []byte("{")},
		{to + "echo", re + "3", []byte(`{"number":4,"body":"hi"}`)},
		{to + "echo", re + "5", []byte(`{"number":-5}`)},
		{to + "echo", re + "x", []byte(`{"number":6}`)},
		{to + "echo", askPrefix + "SOMEBODY.re.7", []byte(`{"number":7}`)},
		{to + "echo", "_INBOX.1", []byte(`{"number":8}`)},
		{to + "echo", re + "9", long},
		{to, re + "10", nil},
		{to + "re.1", "", []byte(`{"body":"unasked"}`)},
		{to + "re.x", "", nil},
		{to + "re.18446744073709551616", "", []byte("{}")},
		{askPrefix, "", nil},
		{askPrefix + "SOMEBODY.echo", re + "11", []byte(`{"number":11}`)},
	} {
		op := wire.Op{Verb: wire.RMsg, Account: []byte(pubsub.SystemAccount), Subject: []byte(m.subject), Reply: []byte(m.reply), Payload: m.payload}
		r.SendLine(op.Append(nil))
	}
	var got string
	if err := a.Request(t.Context(), b.id, "echo", "still there", &got); err != nil || got != "n0: still there" {
		t.Errorf("afterwards: %q, %v", got, err)
	}
}
