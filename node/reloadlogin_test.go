package node

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nkeys"
	"golang.org/x/crypto/bcrypt"

	"shoal/node/auth"
	"shoal/wire"
	"shoal/wire/wiretest"
)

// loginAndRequest connects, logs in, sends a request to itself, responds, and disconnects. credentials
// returns the CONNECT for a nonce.
func loginAndRequest(addr, subject string, secure *tls.Config, credentials func(nonce string) string) error {
	nc, err := net.DialTimeout("tcp", addr, wiretest.Timeout)
	if err != nil {
		return err
	}
	defer nc.Close()
	nc.SetDeadline(time.Now().Add(wiretest.Timeout))
	r := bufio.NewReader(nc)
	line, err := r.ReadString('\n')
	if err != nil {
		return fmt.Errorf("INFO: %w", err)
	}
	info, err := wire.ParseInfo([]byte(strings.TrimPrefix(line, "INFO ")))
	if err != nil {
		return fmt.Errorf("%q: %w", line, err)
	}
	if secure != nil {
		t := tls.Client(nc, secure)
		if err := t.Handshake(); err != nil {
			return err
		}
		nc, r = t, bufio.NewReader(t)
	}
	inbox := "inbox." + subject
	for _, step := range []struct{ send, want string }{
		{credentials(info.Nonce) + "PING\r\n", "PONG\r\n"},
		{"SUB " + subject + " 1\r\nSUB " + inbox + " 2\r\nPUB " + subject + " " + inbox + " 2\r\nhi\r\n",
			"MSG " + subject + " 1 " + inbox + " 2\r\nhi\r\n"},
		{"PUB " + inbox + " 2\r\nyo\r\n", wiretest.Msg(inbox, "2", "yo")},
	} {
		if _, err := io.WriteString(nc, step.send); err != nil {
			return err
		}
		got := make([]byte, len(step.want))
		if n, err := io.ReadFull(r, got); err != nil || string(got) != step.want {
			return fmt.Errorf("got %q (%v), want %q", got[:n], err, step.want)
		}
	}
	return nil
}

// TestReloadDuringLogins switches between two configurations while clients log in. Both configurations accept
// the clients' user, so no login may fail.
func TestReloadDuringLogins(t *testing.T) {
	hash, err := bcrypt.GenerateFromPassword([]byte("p"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := nkeys.CreateUser()
	if err != nil {
		t.Fatal(err)
	}
	key, err := pair.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	byKey := func(nonce string) string {
		signature, err := pair.Sign([]byte(nonce))
		if err != nil {
			t.Error(err)
		}
		return fmt.Sprintf(`CONNECT {"verbose":false,"nkey":%q,"sig":%q}`+"\r\n", key, base64.RawURLEncoding.EncodeToString(signature))
	}
	byPassword := func(string) string { return login("u", "p") }
	anonymous := func(string) string { return wiretest.ConnectQuiet }

	user := auth.User{Name: "u", Password: "p", Account: "A"}
	hashed := auth.User{Name: "u", Password: string(hash), Account: "A"}
	keyed := auth.User{NKey: key, Account: "A"}
	allowed := []string{"guest.*", "inbox.guest.*"}
	guest := auth.User{Name: "guest", Password: "g", Account: "G", Permissions: allowOnly(allowed, allowed)}
	other := auth.User{Name: "other", Password: "o", Account: "B", Permissions: allowOnly([]string{"x"}, []string{"y"})}
	list := func(users ...auth.User) *auth.Config { return &auth.Config{Users: users} }
	withGuests := func(users ...auth.User) *auth.Config { return &auth.Config{Users: users, NoAuthUser: "guest"} }

	// Each name says which change the client must not notice.
	for name, change := range map[string]authChange{
		"another user is replaced, for a client with a password": {
			before: list(user, guest), after: list(user, other), connect: byPassword,
		},
		"another user is replaced, for a client with a hashed password": {
			before: list(hashed, guest), after: list(hashed, other), connect: byPassword,
		},
		"another user is replaced, for a client with an nkey": {
			before: list(keyed, guest), after: list(keyed, other), connect: byKey,
		},
		"another user is replaced, for a guest": {
			before: withGuests(user, guest), after: withGuests(guest, other), connect: anonymous, guest: true,
		},
		"another user is replaced while a system user exists": {
			before: list(user, guest), after: list(user, other), connect: byPassword, systemUser: true,
		},
		"the certificate is replaced": {
			before: list(user, guest), after: list(user, other), connect: byPassword, tls: true,
		},
		"a user is added while guests are allowed": {
			before: withGuests(user, guest), after: withGuests(user, guest, other), connect: byPassword,
		},
		"guests are no longer allowed": {
			before: withGuests(user, guest), after: list(user, guest), connect: byPassword,
		},
		"the accounts change while only the system user has to log in": {
			connect: anonymous, systemUser: true,
		},
		"the single user becomes part of a list": {
			before: &auth.Config{User: "u", Password: "p"}, after: list(auth.User{Name: "u", Password: "p"}, other), connect: byPassword,
		},
	} {
		t.Run(name, change.run)
	}
}

// authChange is a pair of configurations that both accept the same client.
type authChange struct {
	before, after *auth.Config // nil if no login is required
	systemUser    bool         // add a user of the system account to both
	tls           bool         // use TLS, with a different certificate in each
	guest         bool         // the client uses the only subjects that guests may use
	connect       func(nonce string) string
}

// authenticator builds a new authenticator, as every real reload does.
func (c authChange) authenticator(t *testing.T, config *auth.Config) Authenticator {
	var users *auth.Users
	if config != nil {
		users = mustUsers(t, *config)
	}
	if !c.systemUser {
		return users
	}
	system := auth.Config{Users: []auth.User{{Name: "sys", Password: "s", Account: SystemAccount}}}
	return auth.NewOverlay(mustUsers(t, system), users)
}

// run switches back and forth between the configurations while many clients log in.
func (c authChange) run(t *testing.T) {
	const clients, reloads = 16, 50
	var clientTLS *tls.Config
	var tlsBefore, tlsAfter *TLSOptions
	if c.tls {
		p := newPKI(t)
		clientTLS, tlsBefore = p.client(""), p.options(nil)
		p.server = p.issue("another")
		tlsAfter = p.options(nil)
	}
	before := func(o *Options) {
		o.Authenticator, o.TLS, o.MaxConnections, o.MaxPayload = c.authenticator(t, c.before), tlsBefore, 1000, 1000
		o.Accounts = []AccountOptions{{Name: "A"}, {Name: "G"}}
	}
	after := func(o *Options) {
		o.Authenticator, o.TLS, o.MaxConnections, o.MaxPayload = c.authenticator(t, c.after), tlsAfter, 1001, 1001
		o.Accounts = []AccountOptions{{Name: "A"}, {Name: "B"}, {Name: "G", Limits: AccountLimits{MaxConnections: 999}}}
	}
	o := Options{AuthTimeout: wiretest.Timeout}
	before(&o)
	n := startNode(t, o)
	prefix := "user."
	if c.guest {
		prefix = "guest."
	}
	var logins atomic.Int64
	client := func(i int) error {
		defer logins.Add(1)
		return loginAndRequest(n.Addr().String(), fmt.Sprint(prefix, i), clientTLS, c.connect)
	}
	// The first login caches the result of hashing, so that later logins do not queue.
	if err := client(0); err != nil {
		t.Fatal(err)
	}

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	for i := range clients {
		wg.Go(func() {
			for ctx.Err() == nil {
				if err := client(i); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for i := range reloads {
		seen := logins.Load()
		if i%2 == 0 {
			reload(t, n, after)
		} else {
			reload(t, n, before)
		}
		wiretest.Eventually(t, "another client has logged in", func() bool { return t.Failed() || logins.Load() > seen })
	}
	stop()
	wg.Wait()
	wiretest.Eventually(t, "no client is left", func() bool { return n.clients.Stats().Connections == 0 })
	waitForEmptyAccounts(t, n)
}

// TestReloadAddsNoAuthUser checks that active anonymous clients become the new default user and stay
// connected.
func TestReloadAddsNoAuthUser(t *testing.T) {
	t.Parallel()
	n := startNode(t, Options{})
	clients := make([]*wiretest.Conn, 100)
	for i := range clients {
		clients[i] = dial(t, n, wiretest.ConnectQuiet+"SUB end 1\r\nSUB secret 2\r\n")
		clients[i].Sync()
	}
	busy := clients[0]
	busy.Send("SUB tick 3\r\n")
	guest := auth.User{Name: "guest", Password: "p", Permissions: &auth.Permissions{Subscribe: auth.SubjectRules{Deny: []string{"secret"}}}}
	opts := *n.options()
	opts.Authenticator = withNoAuthUser(t, "guest", guest)
	done := make(chan struct{})
	defer func() { <-done }()
	go func() {
		defer close(done)
		if err := n.Reload(context.Background(), opts); err != nil {
			t.Error(err)
		}
	}()
	refused := `-ERR 'Permissions Violation for Subscription to "secret" (sid "2")'`
	refusals := 0
	for i, more := 0, 200; more > 0; i++ {
		select {
		case <-done:
			more--
		default:
		}
		text := fmt.Sprint(i)
		busy.Send(fmt.Sprintf("PUB tick %d\r\n%s\r\n", len(text), text))
		line := busy.Line()
		if line == refused {
			refusals++
			line = busy.Line()
		}
		if got := line + "\r\n" + busy.Line() + "\r\n"; got != wiretest.Msg("tick", "3", text) {
			t.Fatalf("got %q, want message %d", got, i)
		}
	}
	if refusals != 1 {
		t.Errorf("got %d permission errors, want 1", refusals)
	}
	busy.Send("PUB secret 0\r\n\r\nPUB end 0\r\n\r\n")
	for i, c := range clients {
		if i > 0 {
			c.Want(refused + "\r\n")
		}
		c.Want(wiretest.Msg("end", "1", ""))
		c.Sync()
	}
	for _, c := range connections(n, ConnectionOpen) {
		if got := c.User; got != "guest" {
			t.Errorf("client %d is %q, want the guest", c.ID, got)
		}
	}
}

// TestReloadComputesNoHash checks that a reload disconnects a client rather than hash its password, which
// would delay all clients.
func TestReloadComputesNoHash(t *testing.T) {
	hash, err := bcrypt.GenerateFromPassword([]byte("p"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	n := startNode(t, Options{})
	c := dial(t, n, connectAs("a"))
	c.Sync()
	reload(t, n, func(o *Options) {
		o.Authenticator = mustUsers(t, auth.Config{Users: []auth.User{{Name: "a", Password: string(hash)}}})
	})
	c.WantEnd("")
	dial(t, n, connectAs("a")).Sync()
}
