package clients

import (
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/nats-io/nkeys"
	"golang.org/x/crypto/bcrypt"

	"shoal/node/auth"
	"shoal/node/pubsub"
	"shoal/wire/wiretest"
)

const secret = "correct-horse"

// oldest returns the server's oldest client, once its handshake is done.
func oldest(t *testing.T, s *Server) *client {
	t.Helper()
	wiretest.Eventually(t, "the handshake is done", func() bool {
		all := s.clients.all()
		return len(all) > 0 && all[0].handshakeDone.Load()
	})
	return s.clients.all()[0]
}

// sendPart sends bytes that get no response, and waits until the server has read them.
func sendPart(t *testing.T, p *wiretest.Conn, c *client, part string) {
	t.Helper()
	before := c.State().LastInput
	p.Send(part)
	wiretest.Eventually(t, "the bytes are read", func() bool { return c.State().LastInput != before })
}

// detach detaches the oldest client and passes its state through JSON. It fails if the state has a secret.
func detach(t *testing.T, s *Server, secrets ...string) (nc net.Conn, decoded State) {
	t.Helper()
	nc, state, err := s.Detach(t.Context(), oldest(t, s).ID)
	must(t, err)
	t.Cleanup(func() { nc.Close() })
	data, err := json.Marshal(state)
	must(t, err)
	all := string(slices.Concat(data, state.Unread, state.Unsent))
	for _, text := range append(secrets, secret, string(s.options().StateKey)) {
		sum, encode := sha256.Sum256([]byte(text)), base64.RawStdEncoding.EncodeToString
		for _, form := range []string{text, encode([]byte(text)), encode(sum[:]), fmt.Sprintf("%x", sum)} {
			if strings.Contains(all, form) {
				t.Errorf("the state reveals %q: %s", text, data)
			}
		}
	}
	must(t, pubsub.DecodeState(data, &decoded))
	return nc, decoded
}

func oneUser(t *testing.T, u auth.User) Options {
	return Options{Authenticator: mustUsers(t, auth.Config{Users: []auth.User{u}})}
}

// TestMove moves a client in the middle of a message to another server. The client must notice nothing.
func TestMove(t *testing.T) {
	for _, encrypted := range []bool{false, true} {
		t.Run(fmt.Sprintf("TLS %t", encrypted), func(t *testing.T) {
			o := oneUser(t, auth.User{Name: "u", Password: secret, Account: "A",
				Permissions: &auth.Permissions{Publish: auth.SubjectRules{Deny: []string{"denied"}}}})
			var config *tls.Config
			if encrypted {
				o.TLS, config = testTLS(t)
				o.TLS.HandshakeFirst = true
			}
			from, to := start(t, o, "A"), start(t, o, "A")
			nc := dialRaw(t, from)
			if encrypted {
				nc = tls.Client(nc, config)
			}
			p := wiretest.Open(t, nc, strings.Replace(login("u", secret), "{", `{"protocol":1,"name":"n","lang":"l","version":"v",`, 1))
			p.Sync()
			p.Line() // INFO
			p.Send("SUB work q 1\r\nSUB twice 2\r\nUNSUB 2 2\r\nPUB twice 1\r\na\r\n")
			p.Want(wiretest.Msg("twice", "2", "a"))
			sendPart(t, p, oldest(t, from), "PUB work 11\r\nCONNECT")
			before, _ := from.Connections(ConnectionQuery{Subscribed: true})

			must(t, to.Restore(detach(t, from)))
			if _, total := from.Connections(ConnectionQuery{State: ConnectionAny}); total != 0 {
				t.Errorf("the first server lists %d connections", total)
			}
			after, _ := to.Connections(ConnectionQuery{Subscribed: true})
			before[0].Start, after[0].Start = before[0].Start.UTC(), after[0].Start.UTC()
			if !reflect.DeepEqual(before, after) {
				t.Errorf("got %+v, want %+v", after, before)
			}
			p.Send(" now\r\n")
			p.Want(wiretest.Msg("work", "1", "CONNECT now"))
			p.Send("PUB twice 1\r\nb\r\nPUB twice 1\r\nc\r\n")
			p.Want(wiretest.Msg("twice", "2", "b"))
			reload(t, to, func(*Options) {}, "A")
			p.Sync()
			p.Send("PUB denied 0\r\n\r\n")
			p.Want("-ERR 'Permissions Violation for Publish to \"denied\"'\r\n")
			must(t, to.Advertise("example.com"))
			if line := p.Line(); !strings.Contains(line, `"host":"example.com"`) {
				t.Errorf("got %q, want an INFO update", line)
			}
		})
	}
}

// TestRestoreAuthorizes checks that the options of the restoring server decide about a client.
func TestRestoreAuthorizes(t *testing.T) {
	hash, err := bcrypt.GenerateFromPassword([]byte(secret), bcrypt.MinCost)
	must(t, err)
	user := func(name, password, account string) Options {
		return oneUser(t, auth.User{Name: name, Password: password, Account: account})
	}
	token := func(token string) Options { return Options{Authenticator: mustUsers(t, auth.Config{Token: token})} }
	u, hashed := user("u", secret, "A"), user("u", string(hash), "")
	guests := Options{Authenticator: withNoAuthUser(t, "guest", auth.User{Name: "guest", Password: secret, Account: "A"})}
	overlay := Options{Authenticator: auth.NewOverlay(u.Authenticator.(*auth.Users), nil)}
	asUser, asToken := login("u", secret), `CONNECT {"verbose":false,"auth_token":"`+secret+`","jwt":"`+secret+"\"}\r\n"
	for _, tt := range []struct {
		name     string
		from, to Options
		connect  string
		want     string // user@account, or empty if Restore fails
	}{
		{"same password", u, user("u", secret, "A"), asUser, "u@A"},
		{"same hash", hashed, hashed, asUser, "u@$G"},
		{"same token", token(secret), token(secret), asToken, "[REDACTED]@$G"},
		{"overlay user", overlay, overlay, asUser, "u@A"},
		{"overlay guest", overlay, overlay, login("other", secret), "@$G"},
		{"password changed", u, user("u", "new", "A"), asUser, ""},
		{"password removed", u, user("u", "", "A"), asUser, ""},
		{"token changed", token(secret), token("new"), asToken, ""},
		{"user removed", u, user("other", secret, "A"), asUser, ""},
		{"account changed", u, user("u", secret, ""), asUser, ""},
		{"authentication removed", hashed, Options{}, asUser, "@$G"},
		{"authentication removed, other account", u, Options{}, asUser, ""},
		{"authentication added", Options{}, u, wiretest.ConnectQuiet, ""},
		{"guests added", Options{}, guests, wiretest.ConnectQuiet, "guest@A"},
		{"unchecked credentials", Options{}, Options{}, asUser, "@$G"},
		{"unchecked credentials, guests added", Options{}, guests, asUser, ""},
		{"other key", u, Options{Authenticator: u.Authenticator, StateKey: make([]byte, minStateKey)}, asUser, ""},
		{"no key", Options{}, Options{StateKey: []byte{}}, asUser, ""},
		{"server full", Options{}, Options{MaxConnections: -1}, asUser, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			from, to := start(t, tt.from, "A"), start(t, tt.to, "A")
			p := dial(t, from, tt.connect+"SUB a 1\r\n")
			p.Sync()
			nc, state := detach(t, from, string(hash))
			got, err := "", to.Restore(nc, state)
			if err == nil {
				c := oldest(t, to)
				got = c.user() + "@" + c.Account()
			} else {
				wantEmpty(t, to)
				must(t, from.Restore(nc, state))
			}
			if got != tt.want {
				t.Errorf("got %q and error %v, want %q", got, err, tt.want)
			}
			p.Send("PUB a 0\r\n\r\n")
			p.Want(wiretest.Msg("a", "1", ""))
		})
	}
}

func wantEmpty(t *testing.T, s *Server) {
	t.Helper()
	if n, subs := s.Stats().Connections, s.broker.Index("").Subscriptions; n != 0 || subs != 0 {
		t.Errorf("a failed Restore has left %d clients and %d subscriptions", n, subs)
	}
}

// TestMoveAroundLogin moves a client before it has signed its nonce, and again afterwards.
func TestMoveAroundLogin(t *testing.T) {
	key, err := nkeys.CreateUser()
	must(t, err)
	public, err := key.PublicKey()
	must(t, err)
	o := oneUser(t, auth.User{NKey: public})
	a, b := start(t, o), start(t, o)
	nc := dialRaw(t, a)
	raw, err := key.Sign([]byte(readInfo(t, nc).Nonce))
	must(t, err)
	signature := base64.RawURLEncoding.EncodeToString(raw)
	must(t, b.Restore(detach(t, a)))
	p := wrap(t, nc, fmt.Sprintf(`CONNECT {"verbose":false,"nkey":%q,"sig":%q}`+"\r\n", public, signature))
	p.Sync()
	must(t, a.Restore(detach(t, b, signature)))
	p.Sync()
}

// TestMoveIsNoLogin checks that a client that moves before CONNECT still has to log in.
func TestMoveIsNoLogin(t *testing.T) {
	for send, want := range map[string]string{"PING\r\n": authViolation, "": "-ERR 'Authentication Timeout'\r\n"} {
		o := oneUser(t, auth.User{Name: "u", Password: secret})
		if send == "" {
			o.AuthTimeout = time.Millisecond
		}
		from, to := start(t, Options{}), start(t, o)
		p := dial(t, from, "")
		must(t, to.Restore(detach(t, from)))
		p.Send(send)
		p.WantEnd(want)
	}
}

// TestDetachWithinConnect checks that no state is made while a first or repeated CONNECT is half read.
func TestDetachWithinConnect(t *testing.T) {
	s := start(t, oneUser(t, auth.User{Name: "u", Password: secret}))
	p := dial(t, s, "")
	for range 2 {
		c := oldest(t, s)
		sendPart(t, p, c, strings.TrimSuffix(login("u", secret), "}\r\n"))
		if nc, state, err := s.Detach(t.Context(), c.ID); err != ErrLoggingIn || nc != nil || !reflect.DeepEqual(state, State{}) {
			t.Fatalf("got %+v and error %v", state, err)
		}
		p.Send("}\r\n")
		p.Sync()
	}
	must(t, s.Restore(detach(t, s)))
	p.Sync()
}

func TestDetachWebSocket(t *testing.T) {
	s := startWeb(t, Options{Authenticator: mustUsers(t, auth.Config{Token: secret})}, func(o *WebSocketOptions) { o.TokenCookie = "t" })
	p := dialWeb(t, s, &websocket.DialOptions{HTTPHeader: http.Header{"Cookie": {"t=" + secret}}}, wiretest.ConnectQuiet)
	p.Sync()
	c := oldest(t, s)
	if data, err := json.Marshal(c.snapshot()); err != nil || strings.Contains(string(data), secret) {
		t.Errorf("got %s and error %v, want a state without the cookie", data, err)
	}
	if _, _, err := s.Detach(t.Context(), c.ID); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("got error %v", err)
	}
	p.Sync()
}

// keepIdentity is an authenticator that renews every identity unchanged.
type keepIdentity struct{ Authenticator }

func (keepIdentity) Renew(id *auth.Identity) *auth.Identity { return id }

// TestRestoreGrantsNothing checks that a restricted client gains no permissions, although the state omits its rules.
func TestRestoreGrantsNothing(t *testing.T) {
	o := oneUser(t, auth.User{Name: "u", Password: secret, Permissions: &auth.Permissions{Publish: auth.SubjectRules{Deny: []string{"a"}}}})
	s := start(t, Options{Authenticator: keepIdentity{o.Authenticator}})
	p := dial(t, s, login("u", secret))
	p.Sync()
	must(t, s.Restore(detach(t, s)))
	p.Send("PUB a 0\r\n\r\n")
	p.Want("-ERR 'Permissions Violation for Publish to \"a\"'\r\n")
}

func TestInvalidState(t *testing.T) {
	s := start(t, oneUser(t, auth.User{Name: "u", Password: secret}))
	p := dial(t, s, login("u", secret)+"SUB a 1\r\n")
	p.Sync()
	nc, valid := detach(t, s)
	for field, change := range map[string]func(*State){
		"ID":             func(s *State) { *s = State{} },
		"Account":        func(s *State) { s.Account = "" },
		"Digest":         func(s *State) { s.Identity.Digest = nil },
		"Proven":         func(s *State) { s.Identity.Proven = false },
		"Configured":     func(s *State) { s.Identity.Configured = false },
		"ConnectionType": func(s *State) { s.Identity.ConnectionType = "" },
		"User":           func(s *State) { s.Identity.User, s.Identity.NKey = "", true },
		"Provisional":    func(s *State) { s.Provisional = true },
		"Nonce":          func(s *State) { s.Nonce = "x" },
		"Protocol":       func(s *State) { s.Protocol = 2 },
		"Connected":      func(s *State) { s.Connected = false },
		"AcceptsInfo":    func(s *State) { s.AcceptsInfo, s.Ponged = true, false },
		"TLSFirst":       func(s *State) { s.TLSFirst = true },
		"WebSocket":      func(s *State) { s.WebSocket = true },
		"Unread":         func(s *State) { s.Unread = []byte("PUB a 1\r\nx\r\nconnect {") },
	} {
		state := valid
		state.Identity = new(*valid.Identity)
		change(&state)
		if err := s.Restore(nc, state); err == nil || !strings.Contains(err.Error(), field) {
			t.Fatalf("got error %v, want one about %s", err, field)
		}
		wantEmpty(t, s)
	}
	if err := pubsub.DecodeState([]byte(`{"Password":""}`), new(State)); err == nil || !strings.Contains(err.Error(), "Password") {
		t.Errorf("got error %v, want one about the unknown field", err)
	}
	must(t, s.Restore(nc, valid))
	p.Sync()
}
