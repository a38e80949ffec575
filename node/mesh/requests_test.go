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

// echo registers the test commands.
func echo(m *Mesh) {
	m.requests.commands["echo"] = command{handle: func(_ context.Context, from string, body json.RawMessage) (any, error) {
		var text string
		if err := json.Unmarshal(body, &text); err != nil {
			return nil, err
		}
		return from + ": " + text, nil
	}}
	m.requests.commands["change"] = command{mutates: true, handle: func(context.Context, string, json.RawMessage) (any, error) {
		return "changed", nil
	}}
	m.requests.commands["refuse"] = command{handle: func(context.Context, string, json.RawMessage) (any, error) {
		return nil, errors.New("not today")
	}}
}

func TestRequest(t *testing.T) {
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
		t.Errorf("an unknown command: %v", err)
	}
	if err := a.Request(t.Context(), b.id, "echo", strings.Repeat("x", maxRequestSize), nil); err == nil {
		t.Error("an oversized request was sent")
	}
	if err := a.Request(t.Context(), "NOBODY", "echo", "hi", nil); !errors.Is(err, errNoRoute) {
		t.Errorf("nobody: %v", err)
	}
}

// TestRequestBusy floods a server with slow requests.
func TestRequestBusy(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	slow := func(m *Mesh) {
		m.requests.commands["slow"] = command{handle: func(ctx context.Context, _ string, _ json.RawMessage) (any, error) {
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
	for range 3 * maxHandlers {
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
		return busy == 2*maxHandlers
	})
	close(release)
	wg.Wait()
	if done != maxHandlers {
		t.Errorf("%d were answered", done)
	}
}

// TestRequestTimeout sends a request whose handler never responds.
func TestRequestTimeout(t *testing.T) {
	t.Parallel()
	mute := func(m *Mesh) {
		m.requests.commands["mute"] = command{handle: func(ctx context.Context, _ string, _ json.RawMessage) (any, error) {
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
	nodes[0].requests.mu.Lock()
	defer nodes[0].requests.mu.Unlock()
	if n := len(nodes[0].requests.pending); n != 0 {
		t.Errorf("%d requests are still pending", n)
	}
}

// TestRequestOnlyShoalPeers checks that requests are closed to a nats-server and invisible to clients.
func TestRequestOnlyShoalPeers(t *testing.T) {
	t.Parallel()
	m := startPeer(t, "n", ClusterOptions{}, nil, echo)
	spy := dial(t, m, wiretest.ConnectQuiet+"SUB > 1\r\n")
	spy.Sync()
	for _, shoal := range []bool{false, true} {
		id := fmt.Sprintf("N%055d", len(t.Name()))
		r := dialRoute(t, m, "")
		info := wire.ServerInfo{ID: id, Name: "x" + fmt.Sprint(shoal), Headers: true, Cluster: "c", ClusterDynamic: true}
		connect := `CONNECT {"verbose":false,"headers":true,"cluster":"c","cluster_dynamic":true}` + "\r\n"
		if shoal {
			info.Shoal = &wire.ShoalInfo{Proto: requestProto}
			connect = `CONNECT {"verbose":false,"headers":true,"cluster":"c","cluster_dynamic":true,"shoal":2}` + "\r\n"
		}
		req := string(controlMessage(m.id, "echo", controlPrefix+id+".re.1", []byte(`{"number":1,"body":"hi"}`)))
		r.Send(connect + string(info.Append(nil)))
		for r.Line() != "PING" { // the test is the arbiter, by its lower ID or as a nats-server
		}
		r.Send("PONG\r\nPING\r\n")
		for r.Line() != "PONG" { // skips the client's interest
		}
		r.Send(req + "PING\r\n")
		resp := controlPrefix + id + ".re.1"
		seen := false
		for line := r.Line(); line != "PONG"; line = r.Line() {
			seen = seen || strings.HasPrefix(line, "RMSG $SYS "+resp)
		}
		if shoal && !seen {
			// The response comes from another goroutine, and may follow the PONG.
			seen = strings.HasPrefix(r.Line(), "RMSG $SYS "+resp)
		}
		if seen != shoal {
			t.Errorf("shoal %v: answered %v", shoal, seen)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel() // the test sends no response
		if err := m.Request(ctx, id, "echo", "hi", nil); !shoal && (err == nil || !strings.Contains(err.Error(), "not a shoal node")) {
			t.Errorf("a server that is not a shoal node is asked: %v", err)
		}
		r.Conn.Close()
		wiretest.Eventually(t, "the route is gone", func() bool { return len(m.Routes(false)) == 0 })
	}
	spy.Sync() // the client received nothing
}

// TestProof sends authenticated requests in both directions of a route.
func TestProof(t *testing.T) {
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
	// b is the dialer, so it verifies each request.
	r := b.routes.to(a.id)[0]
	q := &request{Number: 1000}
	if r.verifyRequest("change", q) {
		t.Error("a missing proof is accepted")
	}
	for _, wrong := range []string{"", "P"} {
		if q.Proof = hex.EncodeToString(requestMAC(a.keyCache.key("u", wrong), a.id, b.id, "change", q)); r.verifyRequest("change", q) {
			t.Errorf("the password %q is accepted", wrong)
		}
	}
	q.Proof = a.prove(b.id, "change", q)
	if r.verifyRequest("echo", q) {
		t.Error("a proof is accepted for another command")
	}
	if !r.verifyRequest("change", q) || r.verifyRequest("change", q) {
		t.Error("a request is not accepted exactly once")
	}
}

// TestMalformedRequests checks that invalid requests and responses leave the route working.
func TestMalformedRequests(t *testing.T) {
	t.Parallel()
	nodes := startMesh(t, 2, echo)
	a, b := nodes[0], nodes[1]
	a.requests.number = 1000 // no pending request may match the numbers below
	r := a.routes.to(b.id)[0]
	to, re := controlPrefix+b.id+".", controlPrefix+a.id+".re."
	long := []byte(`{"number":9,"body":"` + strings.Repeat("x", maxRequestSize) + `"}`)
	for _, tt := range []struct {
		subject, reply string
		payload        []byte
	}{
		{to + "echo", "", nil},
		{to + "echo", re + "1", nil},
		{to + "echo", re + "2", []byte("{")},
		{to + "echo", re + "3", []byte(`{"number":4,"body":"hi"}`)},
		{to + "echo", re + "5", []byte(`{"number":-5}`)},
		{to + "echo", re + "x", []byte(`{"number":6}`)},
		{to + "echo", controlPrefix + "SOMEBODY.re.7", []byte(`{"number":7}`)},
		{to + "echo", "_INBOX.1", []byte(`{"number":8}`)},
		{to + "echo", re + "9", long},
		{to, re + "10", nil},
		{to + "re.1", "", []byte(`{"body":"unasked"}`)},
		{to + "re.x", "", nil},
		{to + "re.18446744073709551616", "", []byte("{}")},
		{controlPrefix, "", nil},
		{controlPrefix + "SOMEBODY.echo", re + "11", []byte(`{"number":11}`)},
	} {
		op := wire.Op{Verb: wire.RMsg, Account: []byte(pubsub.SystemAccount), Subject: []byte(tt.subject), Reply: []byte(tt.reply), Payload: tt.payload}
		r.SendLine(op.Append(nil))
	}
	var got string
	if err := a.Request(t.Context(), b.id, "echo", "still there", &got); err != nil || got != "n0: still there" {
		t.Errorf("afterwards: %q, %v", got, err)
	}
}
