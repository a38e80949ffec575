package mesh

import (
	"bufio"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"net/url"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"shoal/node/transport"
	"shoal/wire"
	"shoal/wire/wiretest"
)

// TestPasswordIsNotSent records the traffic of routes with and without pools and compression.
func TestPasswordIsNotSent(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name string
		a, b ClusterOptions
	}{
		{"plain", ClusterOptions{}, ClusterOptions{}},
		{"pools", ClusterOptions{PoolSize: 3}, ClusterOptions{PoolSize: 2}},
		{"compressed", ClusterOptions{Compression: CompressionFast}, ClusterOptions{Compression: CompressionAccept}},
		{"compressed pools", ClusterOptions{PoolSize: 2, Compression: CompressionAccept},
			ClusterOptions{PoolSize: 2, Compression: CompressionBest}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for _, o := range []*ClusterOptions{&tt.a, &tt.b} {
				o.Name, o.User, o.Password = "C", "u", "opensesame"
			}
			a := startPeer(t, "a", tt.a, nil)
			wire := newTap(t, a.Addr().String())
			u := withSecret(a)
			u.Host = wire.addr
			tt.b.Routes = append(tt.b.Routes, u)
			b := startPeer(t, "b", tt.b, nil)
			nodes := []*Mesh{a, b}
			want := max(1, poolSize(tt.a.PoolSize, tt.b.PoolSize))
			for _, m := range nodes {
				wiretest.Eventually(t, "all connections are routes", func() bool { return len(m.Routes(false)) == want && m.Synchronized() })
			}
			wantFullDelivery(t, nodes, subscribeEverywhere(t, nodes))
			if recorded := wire.String(); strings.Contains(recorded, "opensesame") || !strings.Contains(recorded, "shoal_proof") {
				t.Errorf("the wire has seen %q", recorded)
			}
		})
	}
}

// TestMeshWithPassword discovers peers over routes and by gossip.
func TestMeshWithPassword(t *testing.T) {
	t.Parallel()
	for _, gossip := range []bool{false, true} {
		var nodes []*Mesh
		for i := range 3 {
			cluster := secretCluster()
			switch {
			case i > 0 && gossip:
				cluster.Join = []string{nodes[0].Addr().String()}
			case i > 0:
				cluster.Routes = []*url.URL{withSecret(nodes[0])}
			}
			if gossip {
				cluster.GossipProfile = 1
			}
			nodes = append(nodes, startPeer(t, fmt.Sprintf("n%d", i), cluster, nil))
		}
		waitForMesh(t, nodes)
		wantFullDelivery(t, nodes, subscribeEverywhere(t, nodes))
	}
}

// TestBothDialWithPassword is TestBothDial with proofs.
func TestBothDialWithPassword(t *testing.T) {
	t.Parallel()
	for range 20 {
		a := startPeer(t, "a", secretCluster(), nil)
		b := startPeer(t, "b", secretCluster(), nil)
		a.targets.addConfigured(withSecret(b))
		b.targets.addConfigured(routeURL(a)) // with the password of --cluster
		a.wakeDialer()
		b.wakeDialer()
		nodes := []*Mesh{a, b}
		waitForMesh(t, nodes)
		for _, m := range nodes {
			wiretest.Eventually(t, "one connection is left", func() bool { return len(m.routes.connections()) == 1 })
		}
		for _, m := range nodes {
			if err := shutdown(m); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// TestFakePeer dials an impostor whose address comes from gossip. The impostor gets neither the password nor
// interest, and its messages are not delivered.
func TestFakePeer(t *testing.T) {
	t.Parallel()
	shoal := func(nonce, proof string) string {
		return fmt.Sprintf(`"shoal":{"proto":4,"nonce":%q,"proof":%q}`, nonce, proof)
	}
	for _, tt := range []struct {
		name, about string // about holds fields for the INFO
		more        func(nonce string, o *wire.ConnectOptions, info func(about string) string) string
	}{
		{name: "nothing to say", about: `"auth_required":true,` + shoal("abcd", "")},
		{name: "no proof", about: `"auth_required":true,` + shoal("abcd", ""),
			more: func(_ string, _ *wire.ConnectOptions, info func(string) string) string { return info(shoal("", "")) }},
		{name: "made up", about: `"auth_required":true,` + shoal("abcd", ""),
			more: func(_ string, _ *wire.ConnectOptions, info func(string) string) string {
				return info(shoal("", strings.Repeat("00", 32)))
			}},
		{name: "reflected", about: `"auth_required":true,` + shoal("abcd", ""),
			more: func(_ string, o *wire.ConnectOptions, info func(string) string) string {
				return info(shoal("", o.ShoalProof))
			}},
		{name: "impatient", about: `"auth_required":true,` + shoal("abcd", ""),
			more: func(string, *wire.ConnectOptions, func(string) string) string {
				return "PING\r\nPONG\r\nRS+ $G all\r\nRMSG $G all 3\r\nbad\r\n"
			}},
		{name: "tells of another", about: `"auth_required":true,` + shoal("abcd", ""),
			more: func(string, *wire.ConnectOptions, func(string) string) string {
				return `INFO {"server_id":"OTHER","server_name":"other","ip":"nats-route://127.0.0.1:1/","auth_required":true}` + "\r\n"
			}},
		{name: "shoal node that cannot bind a proof", about: `"auth_required":true,"shoal":{"proto":3,"nonce":"abcd"}`},
		{name: "old shoal node", about: `"auth_required":true,"shoal":{"proto":2}`},
		{name: "nats-server", about: `"auth_required":true`},
		{name: "compressed", about: `"auth_required":true,"compression":"s2_fast",` + shoal("abcd", ""),
			more: func(_ string, _ *wire.ConnectOptions, info func(string) string) string { return info(shoal("", "")) }},
		{name: "open nats-server", about: `"headers":true`},
		{name: "open shoal node", about: shoal("", "")},
		{name: "message first", about: "first"},
	} {
		for _, id := range []string{"A", "Z"} { // each side is the arbiter once
			t.Run(tt.name+" "+id, func(t *testing.T) {
				f := newFake(t)
				cluster := secretCluster()
				cluster.Compression = CompressionAccept
				m := startPeer(t, "n", cluster, nil)
				c := dial(t, m, wiretest.ConnectQuiet+"SUB all 1\r\nSUB secret q 2\r\n")
				c.Sync()
				m.targets.addMember(time.Now(), id, f.addr(), time.Now())
				info := func(about string) string {
					if about == "first" {
						return "RMSG $G all 3\r\nbad\r\n"
					}
					return fmt.Sprintf(`INFO {"server_id":%q,"server_name":"fake","host":"127.0.0.1","port":1,"cluster":"C",%s}`+"\r\n", id, about)
				}
				received := f.serve(info(tt.about), func(o *wire.ConnectOptions) string {
					if tt.more == nil {
						f.l.Close()
						m.routes.connections()[0].checkHandshake(time.Time{}) // simulates the timeout
						return ""
					}
					return tt.more("abcd", o, info)
				})
				if strings.Contains(received, "opensesame") || strings.Contains(received, "RS+ ") || strings.Contains(received, "secret") {
					t.Errorf("the fake received %q", received)
				}
				f.l.Close()
				wiretest.Eventually(t, "the connection is gone", func() bool { return len(m.routes.connections()) == 0 })
				c.Sync() // the client received nothing
				if m.broker.Index("").Subscriptions != 2 {
					t.Errorf("%d entries of interest", m.broker.Index("").Subscriptions)
				}
				for _, p := range m.Targets() {
					if p.ID == "OTHER" {
						t.Error("an announcement by the impostor was accepted")
					}
				}
			})
		}
	}
}

// TestFakeDialer checks that the listener refuses every wrong proof.
func TestFakeDialer(t *testing.T) {
	t.Parallel()
	o := Options{ServerName: "a", AuthTimeout: wiretest.Timeout, Cluster: secretCluster()}
	o.Cluster.Host, o.Cluster.Port, o.Cluster.NoGossip = "127.0.0.1", transport.RandomPort, true
	a := startNode(t, o)
	key := a.keyCache.key("u", "opensesame")
	const id, refused = "DIALLER", "-ERR 'Authorization Violation'\r\n"
	for _, tt := range []struct {
		name    string
		connect func(nonce string) (proof, name, cluster string)
		info    string // ID
		ok      bool
	}{
		{"genuine", func(nonce string) (string, string, string) {
			dialer, _ := proofs(key, nonce, "n", a.id, id, "C", "")
			return hex.EncodeToString(dialer), id, "C"
		}, id, true},
		{"made up", func(string) (string, string, string) { return strings.Repeat("00", 32), id, "C" }, id, false},
		{"not hex", func(string) (string, string, string) { return "proof", id, "C" }, id, false},
		{"wrong password", func(nonce string) (string, string, string) {
			dialer, _ := proofs(a.keyCache.key("u", "x"), nonce, "n", a.id, id, "C", "")
			return hex.EncodeToString(dialer), id, "C"
		}, id, false},
		{"wrong user", func(nonce string) (string, string, string) {
			dialer, _ := proofs(a.keyCache.key("v", "opensesame"), nonce, "n", a.id, id, "C", "")
			return hex.EncodeToString(dialer), id, "C"
		}, id, false},
		{"repeated", func(string) (string, string, string) {
			dialer, _ := proofs(key, "an older nonce", "n", a.id, id, "C", "")
			return hex.EncodeToString(dialer), id, "C"
		}, id, false},
		{"for another", func(nonce string) (string, string, string) {
			dialer, _ := proofs(key, nonce, "n", "ANOTHER", id, "C", "")
			return hex.EncodeToString(dialer), id, "C"
		}, id, false},
		{"of the accepting side", func(nonce string) (string, string, string) {
			_, listener := proofs(key, nonce, "n", a.id, id, "C", "")
			return hex.EncodeToString(listener), id, "C"
		}, id, false},
		{"another cluster", func(nonce string) (string, string, string) {
			dialer, _ := proofs(key, nonce, "n", a.id, id, "D", "")
			return hex.EncodeToString(dialer), id, "C"
		}, id, false},
		{"by the node itself", func(nonce string) (string, string, string) {
			dialer, _ := proofs(key, nonce, "n", a.id, a.id, "C", "")
			return hex.EncodeToString(dialer), a.id, "C"
		}, id, false},
		{"of another ID", func(nonce string) (string, string, string) {
			dialer, _ := proofs(key, nonce, "n", a.id, "OTHER", "C", "")
			return hex.EncodeToString(dialer), "OTHER", "C"
		}, id, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			nc, err := testNet.DialContext(context.Background(), "tcp", a.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer nc.Close()
			p := &wiretest.Conn{T: t, Conn: nc, Reader: bufio.NewReader(nc)}
			info, err := wire.ParseInfo([]byte(strings.TrimPrefix(p.Line(), "INFO ")))
			if err != nil || len(info.Shoal.Nonce) != 32 {
				t.Fatalf("INFO %+v, %v", info, err)
			}
			proof, name, cluster := tt.connect(info.Shoal.Nonce)
			o := wire.ConnectOptions{Name: name, Cluster: cluster, Headers: true, Shoal: 3, ShoalNonce: "n", ShoalProof: proof}
			own := wire.ServerInfo{ID: tt.info, Name: "x", Cluster: "C", Headers: true, Shoal: &wire.ShoalInfo{Proto: 3}}
			p.Send(string(o.Append(nil)) + string(own.Append(nil)))
			if !tt.ok {
				p.WantEnd(refused)
				return
			}
			again, err := wire.ParseInfo([]byte(strings.TrimPrefix(p.Line(), "INFO ")))
			_, listener := proofs(key, info.Shoal.Nonce, "n", a.id, id, "C", "")
			if err != nil || !equalMAC(again.Shoal.Proof, listener) {
				t.Errorf("the second INFO is %+v, %v", again, err)
			}
			p.Want("PING\r\n")
			nc.Close()
			wiretest.Eventually(t, "the connection is gone", func() bool { return len(a.routes.connections()) == 0 })
		})
	}
}

// TestClusterPasswordGuessing checks that responses to guesses are delayed, and that hash comparisons are
// limited.
func TestClusterPasswordGuessing(t *testing.T) {
	t.Parallel()
	hash, err := bcrypt.GenerateFromPassword([]byte("opensesame"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	for name, password := range map[string]string{"clear": "opensesame", "hashed": string(hash)} {
		t.Run(name, func(t *testing.T) {
			o := ClusterOptions{Name: "C", User: "u", Password: password, NoGossip: true}
			m := startPeer(t, "n", o, nil)
			// All guesses are sent at once, because ten failures expire per second even on a slow machine.
			guessers := make([]*wiretest.Conn, 40)
			for i := range guessers {
				guessers[i] = dialRoute(t, m, "")
			}
			began := time.Now()
			for _, p := range guessers {
				p.Send(`CONNECT {"user":"u","pass":"guess","name":"X","cluster":"C"}` + "\r\n")
			}
			busy := 0
			for _, p := range guessers {
				p.Conn.SetReadDeadline(time.Now().Add(wiretest.Timeout))
				got, _ := io.ReadAll(p.Reader)
				if len(got) == 0 {
					busy++
				}
			}
			if hashed := name == "hashed"; (busy > 0) != hashed {
				t.Errorf("%d guesses were refused unchecked", busy)
			}
			if took := time.Since(began); took < 300*time.Millisecond {
				t.Errorf("all answers came within %v, none was held back", took)
			}
		})
	}
}

// TestPeerBesideGuessers logs in from an address that is also guessing a hashed password. The second attempt
// must succeed at the latest.
func TestPeerBesideGuessers(t *testing.T) {
	hash, err := bcrypt.GenerateFromPassword([]byte("opensesame"), bcrypt.MinCost+2)
	if err != nil {
		t.Fatal(err)
	}
	m := startPeer(t, "n", ClusterOptions{Name: "C", User: "u", Password: string(hash), NoGossip: true}, nil)
	wiretest.Guess(t, testNet.DialContext, m.Addr(), func(i int) string {
		return fmt.Sprintf(`CONNECT {"user":"u","pass":"wrong%d","name":"X","cluster":"C"}`+"\r\n", i)
	})
	wiretest.Eventually(t, "the address is suspect", func() bool { return m.logins.IsSuspect("127.0.0.1", time.Now()) })
	for range 2 {
		p := dialRoute(t, m, strings.Replace(wiretest.RouteHandshake("Y"), "CONNECT {", `CONNECT {"user":"u","pass":"opensesame",`, 1))
		p.Conn.SetReadDeadline(time.Now().Add(wiretest.Timeout))
		if line, _ := p.Reader.ReadString('\n'); line == "PING\r\n" {
			return
		}
	}
	t.Error("the server does not get in")
}

// TestHashedPassword connects servers of which one has only the password's hash.
func TestHashedPassword(t *testing.T) {
	t.Parallel()
	hash, err := bcrypt.GenerateFromPassword([]byte("opensesame"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	hashed := secretCluster()
	hashed.Password = string(hash)
	a := startPeer(t, "a", hashed, nil)
	b := startPeer(t, "b", secretCluster(), nil)
	// A discovered address gets no password.
	b.targets.addHeard(time.Now(), a.id, a.Addr().String(), gossipDefault, false)
	wiretest.Eventually(t, "an attempt has failed", func() bool {
		peers := b.Targets()
		return len(peers) == 1 && peers[0].Attempts > 0
	})
	if len(a.Routes(false)) > 0 {
		t.Fatal("there is a route")
	}
	// A configured address does. The server with the hash makes its proof from the password in the URL.
	b.targets.addConfigured(withSecret(a))
	b.wakeDialer()
	waitForMesh(t, []*Mesh{a, b})
	c := startPeer(t, "c", secretCluster(), nil)
	a.targets.addConfigured(withSecret(c))
	a.wakeDialer()
	wiretest.Eventually(t, "there are two routes", func() bool { return len(a.Routes(false)) == 2 })
}

// TestNatsServerNeedsPassword checks that a nats-server gets the password if an authenticated peer announces
// it.
func TestNatsServerNeedsPassword(t *testing.T) {
	t.Parallel()
	m := startPeer(t, "n", secretCluster(), nil)
	p := dialRoute(t, m, strings.Replace(wiretest.RouteHandshake("X"), "CONNECT {", `CONNECT {"user":"u","pass":"opensesame",`, 1))
	p.Want("PING\r\n")
	p.Send("PONG\r\n")
	p.Sync()
	f := newFake(t)
	p.Send(fmt.Sprintf(`INFO {"server_id":"Y","cluster":"C","auth_required":true,"ip":"nats-route://%s/"}`+"\r\n", f.addr()))
	received := f.serve(`INFO {"server_id":"Y","server_name":"Y","cluster":"C","auth_required":true}`+"\r\n",
		func(o *wire.ConnectOptions) string {
			if o.User != "u" || o.Pass != "opensesame" {
				t.Errorf("CONNECT has %q and %q", o.User, o.Pass)
			}
			f.l.Close()
			return "-ERR 'enough'\r\n"
		})
	if received == "" {
		t.Error("nothing was heard")
	}
}
