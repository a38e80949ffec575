package transfer_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/nats-io/nkeys"
	"golang.org/x/crypto/bcrypt"

	"shoal/node"
	"shoal/node/auth"
	"shoal/node/handover"
	"shoal/wire"
	"shoal/wire/wiretest"
)

// eachTransport runs test with a server and a function that dials it, for each kind of connection.
func eachTransport(t *testing.T, o node.Options, test func(t *testing.T, s *server, dial func() net.Conn)) {
	for _, kind := range []string{"TCP", "TLS", "WebSocket"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			o, config := o, new(tls.Config)
			o.WebSocket = &node.WebSocketOptions{Port: node.RandomPort, NoTLS: true, Compression: true, HandshakeTimeout: wiretest.Timeout}
			if kind == "TLS" {
				o.TLS, config = mutualTLS(t)
				o.TLS.HandshakeFirst = true
			}
			s := start(t, o)
			addr, url := s.Addr(), s.WebSocketURL()
			test(t, s, func() net.Conn {
				switch kind {
				case "TLS":
					return tls.Client(dialRaw(t, addr), config)
				case "WebSocket":
					return dialWeb(t, url, nil)
				}
				return dialRaw(t, addr)
			})
		})
	}
}

func dialWeb(t *testing.T, url string, o *websocket.DialOptions) net.Conn {
	ws, _, err := websocket.Dial(t.Context(), url, o)
	must(t, err)
	t.Cleanup(func() { ws.CloseNow() })
	return websocket.NetConn(t.Context(), ws, websocket.MessageBinary)
}

func describeClients(s *server) []node.Connection {
	all, _ := s.Connections(node.ConnectionQuery{Subscribed: true, State: node.ConnectionAny})
	for i, c := range all {
		all[i].Start, all[i].Stop, all[i].Pending = c.Start.UTC(), c.Stop.UTC(), 0
	}
	return all
}

func TestClientNoticesNothing(t *testing.T) {
	o := node.Options{Accounts: []node.AccountOptions{{Name: "A"}}, Authenticator: users(t, auth.User{Name: "u", Password: secret, Account: "A",
		Permissions: &auth.Permissions{Publish: auth.SubjectRules{Deny: []string{"denied"}}}})}
	eachTransport(t, o, func(t *testing.T, s *server, dial func() net.Conn) {
		gone := s.open(dial(), login("u")+"PUB a 1\r\nx\r\n")
		gone.Sync()
		gone.Conn.Close()
		wiretest.Eventually(t, "the client has left", func() bool { return len(s.Broker().Sessions()) == 0 })
		p := s.open(dial(), strings.Replace(login("u"), "{", `{"protocol":1,"name":"n","lang":"l","version":"v",`, 1))
		p.Sync()
		p.Line() // INFO
		p.Send("SUB work q 1\r\nSUB twice\xff 2\r\nUNSUB 2 2\r\nPUB twice\xff 1\r\na\r\n")
		p.Want(wiretest.Msg("twice\xff", "2", "a"))
		s.sendPart(p, "PUB work 11\r\nCONNECT")
		first, before, stats := s.Node, describeClients(s), s.Stats()

		relayed := s.upgrade().Relayed
		second := s.Node
		if got := s.upgrade(); got.Clients != 1 || got.Relayed != 0 || s.ID() != first.ID() {
			t.Errorf("got %+v", got)
		}
		wantDone(t, second)
		if count, _ := s.Relayed(); count != relayed || (count == 0) != strings.HasSuffix(t.Name(), "TCP") {
			t.Errorf("%d clients are relayed, and were %d", count, relayed)
		}
		wiretest.Eventually(t, "the closed client is listed", func() bool { return len(describeClients(s)) == 2 })
		if after := describeClients(s); !reflect.DeepEqual(before, after) {
			t.Errorf("got %+v, want %+v", after, before)
		}
		after := s.Stats()
		after.Start, stats.Start, stats.CacheBytes, stats.PendingBytes, after.PendingBytes = after.Start.UTC(), stats.Start.UTC(), 0, 0, 0
		if after != stats {
			t.Errorf("got %+v, want %+v", after, stats)
		}

		p.Send(" now\r\nPUB twice\xff 1\r\nb\r\nPUB twice\xff 1\r\nc\r\n")
		p.Want(wiretest.Msg("work", "1", "CONNECT now") + wiretest.Msg("twice\xff", "2", "b"))
		must(t, s.Reload(t.Context(), s.Options()))
		p.Send("PUB denied 0\r\n\r\n")
		p.Want("-ERR 'Permissions Violation for Publish to \"denied\"'\r\n")
		must(t, s.Advertise("example.com"))
		p.WantInfo(func([]string, bool) bool { return true })
		p.Conn.Close()
		wantDone(t, first)
	})
}

// TestTraffic cuts messages anywhere while upgrades succeed, or fail at each step. The subscriber reads only
// afterwards, so it has a backlog and a blocked writer.
func TestTraffic(t *testing.T) {
	eachTransport(t, node.Options{}, func(t *testing.T, s *server, dial func() net.Conn) {
		const large = 24
		payload := func(i int) string {
			if i < large {
				return strings.Repeat(fmt.Sprintf("%8d", i), 32<<10)
			}
			return fmt.Sprint(i)
		}
		subscriber := s.open(dial(), wiretest.ConnectQuiet+"SUB a 1\r\n")
		subscriber.Sync()
		publisher, sent := s.open(dial(), wiretest.ConnectQuiet), 0
		publish := func() {
			b := fmt.Appendf(nil, "SUB b%d %[1]d\r\nUNSUB %d\r\nPUB a %d\r\n%s\r\n", sent, sent-3, len(payload(sent)), payload(sent))
			cut := sent % len(b)
			publisher.Conn.SetDeadline(time.Time{})
			publisher.Conn.Write(b[:cut])
			time.Sleep(100 * time.Microsecond)
			publisher.Conn.Write(b[cut:])
			sent++
		}
		for range large {
			publish()
		}
		ctx, stop := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		wg.Go(func() {
			for ctx.Err() == nil {
				publish()
			}
		})
		for _, kind := range []string{"key", "draft", "streams", "updated", "final", "prepared"} {
			if _, err := s.try(func(m *handover.Message) bool { return m.Kind != kind }); err == nil {
				t.Errorf("an upgrade without %q has succeeded", kind)
			}
		}
		_, err := s.try(func(m *handover.Message) bool {
			if m.Kind == "prepared" {
				m.Kind = "" // the new process hangs
			}
			return true
		})
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("got %v, want a timeout", err)
		}
		s.upgrade()
		s.upgrade()
		stop()
		wg.Wait()
		publisher.Sync()
		subscriber.Reader.Reset(subscriber.Conn.(withoutPings).Conn) // a ping may be cut in two here
		for i := range sent {
			line := subscriber.Line()
			if line == "PING" {
				line = subscriber.Line()
			}
			if got := line + "\r\n" + subscriber.Read(len(payload(i))+2); got != wiretest.Msg("a", "1", payload(i)) {
				t.Fatalf("message %d is %.40q", i, got)
			}
		}
		if got := s.Stats(); got.Subscriptions != 4 || got.InMsgs != uint64(sent) || got.OutMsgs != got.InMsgs {
			t.Errorf("after %d messages: %+v", sent, got)
		}
	})
}

func TestBacklogsStayShared(t *testing.T) {
	s := start(t, node.Options{})
	for range 8 {
		s.dial(wiretest.ConnectQuiet + "SUB a 1\r\n").Sync()
	}
	s.dial(wiretest.ConnectQuiet + strings.Repeat("PUB a 200000\r\n"+strings.Repeat("x", 200000)+"\r\n", 60)).Sync()
	before := s.Stats().PendingBytes
	s.upgrade()
	s.try(func(*handover.Message) bool { return false }) // waits for the backlogs
	if after := s.Stats(); after.PendingBytes > 2*before || after.PendingBytes == 0 || after.SlowConsumers > 0 {
		t.Errorf("%d bytes were pending, and now: %+v", before, after)
	}
}

// TestChangesAfterDraft has clients come, go and log in again between the rounds.
func TestChangesAfterDraft(t *testing.T) {
	o := node.Options{Authenticator: users(t, auth.User{Name: "u", Password: secret}, auth.User{Name: "v", Password: secret})}
	eachTransport(t, o, func(t *testing.T, s *server, dial func() net.Conn) {
		leaving, again, sid := s.open(dial(), login("u")), s.open(dial(), login("u")+"SUB a 1\r\n"), s.open(dial(), login("u")+"SUB old 1\r\n")
		leaving.Sync()
		again.Sync()
		sid.Sync()
		var coming *wiretest.Conn
		var during net.Conn
		s.upgradeWith(func(m *handover.Message) bool {
			if m.Kind == "updated" && coming == nil {
				leaving.Send("BAD\r\n")
				again.Send(login("v") + "SUB a 2\r\n")
				again.Sync()
				sid.Send("UNSUB 1\r\nSUB a 1\r\n")
				sid.Sync()
				coming = s.open(dial(), login("u")+"SUB a 3\r\n")
				coming.Sync()
			}
			if m.Kind == "prepared" && during == nil {
				during = dial()
			}
			return true
		})
		leaving.Line()
		if _, err := leaving.Reader.ReadByte(); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the connection stays open: %v", err)
		}
		s.open(during, login("u")+"PUB old 0\r\n\r\nPUB a 0\r\n\r\n").Sync()
		for want, p := range map[string]*wiretest.Conn{"1": sid, "2": again, "3": coming} {
			p.Want(wiretest.Msg("a", want, ""))
			p.Sync()
		}
		if _, n := s.Connections(node.ConnectionQuery{User: "v"}); n != 1 || s.Stats().TotalConnections != 5 {
			t.Errorf("%d clients are v, of %+v", n, s.Stats())
		}
	})
}

func TestRelayEnds(t *testing.T) {
	eachTransport(t, node.Options{}, func(t *testing.T, s *server, dial func() net.Conn) {
		p, first := s.open(dial(), wiretest.ConnectQuiet), s.Node
		p.Sync()
		relayed := s.upgrade().Relayed
		s.relayTime = 0 // applies to the relays of earlier processes too
		if s.upgrade(); relayed > 0 {
			p.WantEnd("")
			p.Conn.Close()
		} else {
			p.Sync()
		}
		wantDone(t, first)
	})
}

// keepIdentity is an authenticator that renews every identity unchanged.
type keepIdentity struct{ node.Authenticator }

func (keepIdentity) Renew(id *auth.Identity) *auth.Identity { return id }

func TestNewOptionsDecide(t *testing.T) {
	hash, err := bcrypt.GenerateFromPassword([]byte(secret), bcrypt.MinCost)
	must(t, err)
	with := func(c auth.Config) node.Options {
		u, err := auth.New(c)
		must(t, err)
		return node.Options{Authenticator: u}
	}
	user := func(name, password, account string) node.Options {
		return with(auth.Config{Users: []auth.User{{Name: name, Password: password, Account: account}}})
	}
	open, u, hashed, token := node.Options{}, user("u", secret, "A"), user("u", string(hash), ""), with(auth.Config{Token: secret})
	guests := with(auth.Config{NoAuthUser: "guest", Users: []auth.User{{Name: "guest", Password: secret, Account: "A"}}})
	overlay := node.Options{Authenticator: auth.NewOverlay(u.Authenticator.(*auth.Users), nil)}
	denying := func(subject string) *auth.Users {
		return users(t, auth.User{Name: "u", Password: secret, Account: "A", Permissions: &auth.Permissions{Subscribe: auth.SubjectRules{Deny: []string{subject}}}})
	}
	kept := node.Options{Authenticator: keepIdentity{denying("b")}}
	asUser, asToken := login("u"), `CONNECT {"verbose":false,"auth_token":"`+secret+`","jwt":"`+secret+"\"}\r\n"
	const denied = "-ERR 'Permissions Violation for Subscription to \"a\" (sid \"1\")'\r\n"
	for _, tt := range []struct {
		name     string
		from, to node.Options
		connect  string
		want     string // user@account, or what the client is told
	}{
		{"same password", u, user("u", secret, "A"), asUser, "u@A"},
		{"same hash", hashed, hashed, asUser, "u@$G"},
		{"same token", token, token, asToken, "[REDACTED]@$G"},
		{"overlay user", overlay, overlay, asUser, "u@A"},
		{"overlay guest", overlay, overlay, login("other"), "@$G"},
		{"password changed", u, user("u", "new", "A"), asUser, ""},
		{"password removed", u, user("u", "", "A"), asUser, ""},
		{"token changed", token, with(auth.Config{Token: "new"}), asToken, ""},
		{"user removed", u, user("other", secret, "A"), asUser, ""},
		{"account changed", u, user("u", secret, ""), asUser, ""},
		{"authentication removed", hashed, open, asUser, "@$G"},
		{"authentication removed, other account", u, open, asUser, ""},
		{"authentication added", open, u, wiretest.ConnectQuiet, ""},
		{"guests added", open, guests, wiretest.ConnectQuiet, "guest@A"},
		{"unchecked credentials", open, open, asUser, "@$G"},
		{"unchecked credentials, guests added", open, guests, asUser, ""},
		{"server full", open, node.Options{MaxConnections: -1}, asUser, "-ERR 'maximum connections exceeded'\r\n"},
		{"subscription denied", u, node.Options{Authenticator: denying("a")}, asUser, denied},
		{"omitted rules grant nothing", kept, kept, asUser, denied},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			tt.from.Accounts, tt.to.Accounts = []node.AccountOptions{{Name: "A"}}, []node.AccountOptions{{Name: "A"}}
			s := start(t, tt.from)
			p := s.dial(tt.connect + "SUB a 1\r\n")
			p.Sync()
			s.options = tt.to
			s.try(func(m *handover.Message) bool { return m.Kind != "prepared" })
			p.Sync() // a failed upgrade refuses nobody
			switch s.upgrade(); {
			case tt.want == denied:
				p.Want(denied)
			case !strings.Contains(tt.want, "@"):
				p.WantEnd(tt.want)
			default:
				p.Send("PUB a 0\r\n\r\n")
				p.Want(wiretest.Msg("a", "1", ""))
				if c := describeClients(s)[0]; c.User+"@"+c.Account != tt.want {
					t.Errorf("got %+v, want %s", c, tt.want)
				}
			}
		})
	}
}

func TestUpgradeDuringLogin(t *testing.T) {
	key, err := nkeys.CreateUser()
	must(t, err)
	public, _ := key.PublicKey()
	s := start(t, node.Options{Authenticator: users(t, auth.User{NKey: public}, auth.User{Name: "u", Password: secret}),
		WebSocket: &node.WebSocketOptions{Port: node.RandomPort, NoTLS: true, UserCookie: "u", PassCookie: "p"}})
	signer := dialRaw(t, s.Addr())
	reader := bufio.NewReader(signer)
	line, _ := reader.ReadBytes('\n')
	info, err := wire.ParseInfo(bytes.TrimSpace(line[len("INFO "):]))
	must(t, err)
	intruder, half, repeated := s.dial(""), s.dial(""), s.dial(login("u"))
	repeated.Sync()
	s.sendPart(half, strings.TrimSuffix(login("u"), "}\r\n"))
	s.sendPart(repeated, strings.TrimSuffix(login("u"), "}\r\n"))
	cookie := s.open(dialWeb(t, s.WebSocketURL(), &websocket.DialOptions{HTTPHeader: http.Header{"Cookie": {"u=u; p=" + secret}}}), "")
	s.upgrade()

	for p, rest := range map[*wiretest.Conn]string{half: "}\r\n", repeated: "}\r\n", cookie: wiretest.ConnectQuiet} {
		p.Send(rest)
		p.Sync()
	}
	signature, _ := key.Sign([]byte(info.Nonce))
	fmt.Fprintf(signer, `CONNECT {"verbose":false,"nkey":%q,"sig":%q}`+"\r\nPING\r\n", public, base64.RawURLEncoding.EncodeToString(signature))
	if line, err := reader.ReadString('\n'); line != "PONG\r\n" {
		t.Errorf("got %q, %v", line, err)
	}
	intruder.Send("PING\r\n")
	intruder.WantEnd("-ERR 'Authorization Violation'\r\n")

	silent := s.dial("")
	s.options.AuthTimeout = time.Millisecond
	if got := s.upgrade(); got.Clients != 4 {
		t.Errorf("got %+v", got)
	}
	silent.WantEnd("-ERR 'Authentication Timeout'\r\n")
}

func TestDrainGoesOn(t *testing.T) {
	s := start(t, node.Options{LameDuckGrace: time.Hour, LameDuckDuration: time.Hour})
	p := s.dial(wiretest.ConnectQuiet)
	p.Sync()
	must(t, s.Drain(t.Context(), true))
	s.options.LameDuckGrace = time.Millisecond
	s.upgrade()
	p.WantEnd("")
	must(t, s.Undrain())
	s.dial(wiretest.ConnectQuiet).Sync()
}

func TestFixedOptions(t *testing.T) {
	s := start(t, node.Options{})
	s.options.WebSocket = &node.WebSocketOptions{Port: node.RandomPort, NoTLS: true}
	s.upgrade()
	s.open(dialWeb(t, s.WebSocketURL(), nil), wiretest.ConnectQuiet).Sync()
	for want, o := range map[string]node.Options{"websocket: ": {}, "name: ": {ServerName: "other"}} {
		o.Predecessor = new(s.Identity())
		if _, err := node.New(withDefaults(o)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
