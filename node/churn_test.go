package node

import (
	"bufio"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nkeys"
	"golang.org/x/crypto/bcrypt"

	"shoal/node/auth"
	"shoal/node/certs"
	"shoal/wire"
	"shoal/wire/wiretest"
)

// visit connects, with the CONNECT that credentials returns for a nonce, and has a client ask itself
// something and leave. It returns why that has not worked.
func visit(addr, subject string, secure *tls.Config, credentials func(nonce string) string) error {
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

// TestReloadCutsNobodyWhoLogsIn has clients come and go whose user is the same in all configurations between
// which the node changes.
func TestReloadCutsNobodyWhoLogsIn(t *testing.T) {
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
	const visitors, reloads = 50, 50
	p := newPKI(t)
	secure := p.client("")
	calmly := func(f *certs.Files) { f.Timeout = wiretest.Timeout }
	encrypted := [2]*TLSOptions{p.options(calmly)}
	p.server = p.issue("another")
	encrypted[1] = p.options(calmly)
	accounts := [2][]AccountOptions{
		{{Name: "A"}, {Name: "G"}},
		{{Name: "A"}, {Name: "B"}, {Name: "G", Limits: AccountLimits{MaxConnections: 999}}},
	}
	system := auth.Config{Users: []auth.User{{Name: "sys", Password: "s", Account: SystemAccount}}}
	byPassword := func(string) string { return login("u", "p") }
	named := auth.User{Name: "u", Password: "p", Account: "A"}
	guests := []string{"guest.*", "inbox.guest.*"}
	guest := auth.User{Name: "guest", Password: "g", Account: "G", Permissions: only(guests, guests)}
	other := auth.User{Name: "other", Password: "o", Account: "B", Permissions: only([]string{"x"}, []string{"y"})}
	for _, tt := range []struct {
		name        string
		users       [2]*auth.Config // nil if nobody has to log in
		few         bool            // there is a user of the system beside those
		tls         bool
		credentials func(nonce string) string
		subjects    string
	}{
		{name: "password", users: [2]*auth.Config{
			{Users: []auth.User{named, guest}},
			{Users: []auth.User{named, other}},
		}, credentials: byPassword},
		{name: "hash", users: [2]*auth.Config{
			{Users: []auth.User{{Name: "u", Password: string(hash), Account: "A"}, guest}},
			{Users: []auth.User{{Name: "u", Password: string(hash), Account: "A"}, other}},
		}, credentials: byPassword},
		{name: "nkey", users: [2]*auth.Config{
			{Users: []auth.User{{NKey: key, Account: "A"}, guest}},
			{Users: []auth.User{{NKey: key, Account: "A"}, other}},
		}, credentials: func(nonce string) string {
			signature, err := pair.Sign([]byte(nonce))
			if err != nil {
				panic(err)
			}
			return fmt.Sprintf(`CONNECT {"verbose":false,"nkey":%q,"sig":%q}`+"\r\n", key, base64.RawURLEncoding.EncodeToString(signature))
		}},
		{name: "TLS", tls: true, users: [2]*auth.Config{
			{Users: []auth.User{named, guest}},
			{Users: []auth.User{named, other}},
		}, credentials: byPassword},
		{name: "guest", users: [2]*auth.Config{
			{Users: []auth.User{named, guest}, NoAuthUser: "guest"},
			{Users: []auth.User{guest, other}, NoAuthUser: "guest"},
		}, subjects: "guest.", credentials: func(string) string { return wiretest.ConnectQuiet }},
		{name: "user beside a guest", users: [2]*auth.Config{
			{Users: []auth.User{named, guest}, NoAuthUser: "guest"},
			{Users: []auth.User{named, guest, other}, NoAuthUser: "guest"},
		}, credentials: byPassword},
		{name: "user beside a guest who comes and goes", users: [2]*auth.Config{
			{Users: []auth.User{named, guest}, NoAuthUser: "guest"},
			{Users: []auth.User{named, guest}},
		}, credentials: byPassword},
		{name: "user beside a user of the system", few: true, users: [2]*auth.Config{
			{Users: []auth.User{named, guest}},
			{Users: []auth.User{named, other}},
		}, credentials: byPassword},
		{name: "anybody beside a user of the system", few: true, users: [2]*auth.Config{nil, nil},
			credentials: func(string) string { return wiretest.ConnectQuiet }},
		{name: "only user", users: [2]*auth.Config{
			{User: "u", Password: "p"},
			{Users: []auth.User{{Name: "u", Password: "p"}, other}},
		}, credentials: byPassword},
	} {
		t.Run(tt.name, func(t *testing.T) {
			configure := func(o *Options, i int) {
				o.Accounts = slices.Clone(accounts[i])
				o.Authenticator = nil
				o.MaxConnections = 1000 + i
				o.MaxPayload = 1000 + i
				var rest *auth.Users
				if c := tt.users[i]; c != nil {
					rest = mustUsers(t, *c)
					o.Authenticator = rest
				}
				if tt.few {
					o.Authenticator = auth.NewOverlay(mustUsers(t, system), rest)
				}
				if tt.tls {
					o.TLS = encrypted[i]
				}
			}
			o := Options{AuthTimeout: wiretest.Timeout}
			configure(&o, 0)
			n := startNode(t, o)
			var config *tls.Config
			if tt.tls {
				config = secure
			}
			// Whatever has to be hashed is hashed once, so that nobody has to wait.
			if err := visit(n.Addr().String(), tt.subjects+"0", config, tt.credentials); err != nil {
				t.Fatal(err)
			}
			stop := make(chan struct{})
			var wg sync.WaitGroup
			for i := range visitors {
				wg.Go(func() {
					for {
						select {
						case <-stop:
							return
						default:
						}
						if err := visit(n.Addr().String(), tt.subjects+fmt.Sprint(i), config, tt.credentials); err != nil {
							t.Error(err)
							return
						}
					}
				})
			}
			for i := range reloads {
				reload(t, n, func(o *Options) { configure(o, (i+1)%2) })
				time.Sleep(time.Millisecond) // for somebody to come
			}
			close(stop)
			wg.Wait()
			wiretest.Eventually(t, "nobody is left", func() bool { return n.clients.Stats().Connections == 0 })
			waitForEmptyAccounts(t, n)
		})
	}
}

func mustUsers(t testing.TB, c auth.Config) *auth.Users {
	t.Helper()
	u, err := auth.New(c)
	if err != nil {
		t.Fatal(err)
	}
	return u
}
