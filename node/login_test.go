package node

import (
	"cmp"
	"fmt"
	"io"
	"runtime"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"shoal/node/auth"
	"shoal/wire/wiretest"
)

// startGuessing sends wrong passwords and tokens from an address until the test ends. It returns once the
// limiter marks the address as suspect. If user is empty, each attempt uses a new name.
func startGuessing(t *testing.T, n *Node, ip, user string) {
	t.Helper()
	wiretest.Guess(t, dialerFrom(ip).DialContext, n.Addr(), func(i int) string {
		name := cmp.Or(user, fmt.Sprint("x", i))
		return fmt.Sprintf(`CONNECT {"user":%q,"pass":"wrong%d","auth_token":"wrong%d"}`+"\r\n", name, i, i)
	})
	limiter := n.tuning.loginLimiter
	wiretest.Eventually(t, "the address is suspect", func() bool { return limiter.IsSuspect(ip, time.Now()) })
	// At the threshold, the address would stop and start being suspect in the middle of a login.
	for range 10 {
		limiter.RecordFailure(ip, time.Now())
	}
}

// loginAttempts returns the number of attempts that a user needs to log in from an address.
func loginAttempts(t *testing.T, n *Node, ip, user string) int {
	t.Helper()
	for i := range 10 {
		p := wiretest.Open(t, dialFrom(t, n, ip), login(user, "p")+"PING\r\n")
		p.Conn.SetReadDeadline(time.Now().Add(wiretest.Timeout))
		if line, _ := p.Reader.ReadString('\n'); line == "PONG\r\n" {
			return i + 1
		}
	}
	t.Fatalf("%s cannot log in", user)
	return 0
}

// TestGuessingCausesNoLockout guesses one user's password. Other users at the same address must log in at the
// first attempt, and that user at the second at the latest.
func TestGuessingCausesNoLockout(t *testing.T) {
	hash, err := bcrypt.GenerateFromPassword([]byte("p"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	for name, secret := range map[string]string{"clear": "p", "hashed": string(hash)} {
		t.Run(name, func(t *testing.T) {
			n := startNode(t, Options{Authenticator: users(t,
				auth.User{Name: "victim", Password: secret}, auth.User{Name: "other", Password: secret})})
			// Until its first failure is known, the attacker competes for the exemption of first attempts.
			wiretest.Open(t, dialFrom(t, n, "127.0.0.2"), login("victim", "wrong")).WantEnd(authViolation)
			startGuessing(t, n, "127.0.0.2", "victim")
			if tries := loginAttempts(t, n, "127.0.0.2", "other"); tries > 1 {
				t.Errorf("another user needs %d attempts", tries)
			}
			if tries := loginAttempts(t, n, "127.0.0.2", "victim"); tries > 2 {
				t.Errorf("the user needs %d attempts", tries)
			}
			for _, user := range []string{"victim", "other"} {
				if tries := loginAttempts(t, n, "127.0.0.2", user); tries > 1 {
					t.Errorf("%s needs %d attempts after an earlier login", user, tries)
				}
			}
		})
	}
}

// TestManyUsersAtOnce logs in as many users from one address as the hashing queue holds.
func TestManyUsersAtOnce(t *testing.T) {
	hash, err := bcrypt.GenerateFromPassword([]byte("p"), bcrypt.MinCost+2)
	if err != nil {
		t.Fatal(err)
	}
	list := make([]auth.User, 7*runtime.GOMAXPROCS(0))
	for i := range list {
		list[i] = auth.User{Name: fmt.Sprint("u", i), Password: string(hash)}
	}
	n := startNode(t, Options{Authenticator: users(t, list...)})
	all := make([]*wiretest.Conn, len(list))
	for i := range list {
		all[i] = dial(t, n, "")
	}
	for i, p := range all {
		p.Send(login(list[i].Name, "p") + "PING\r\n")
	}
	for _, p := range all {
		p.Want("PONG\r\n")
	}
}

// TestGuessesAreRateLimited sends many wrong credentials from one address at once. Only a few password
// guesses get a response. All token guesses get one, but after a delay.
func TestGuessesAreRateLimited(t *testing.T) {
	t.Parallel()
	const guesses = 100
	// Each node has its own users, because they cache the results of guesses, and a cached result has no limit.
	user := auth.Config{User: "u", Password: "p"}
	for _, tt := range []struct {
		name          string
		authenticator Authenticator
		all           bool
	}{
		{"password", mustUsers(t, user), false},
		{"overlay", auth.NewOverlay(mustUsers(t, user), nil), false},
		{"token", mustUsers(t, auth.Config{Token: "p"}), true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			n := startNode(t, Options{Authenticator: tt.authenticator})
			start := time.Now()
			var all []*wiretest.Conn
			for i := range guesses {
				all = append(all, dial(t, n, fmt.Sprintf(`CONNECT {"user":"u","pass":"%d","auth_token":"%d"}`+"\r\n", i, i)))
			}
			answered := 0
			for _, p := range all {
				p.Conn.SetReadDeadline(time.Now().Add(wiretest.Timeout))
				if got, _ := io.ReadAll(p.Reader); len(got) > 0 {
					answered++
					if string(got) != authViolation {
						t.Errorf("got %q, want %q", got, authViolation)
					}
				}
			}
			took := time.Since(start)
			least, most := 10, 10+runtime.NumCPU()+10*int(took.Seconds()+1)
			if tt.all {
				least, most = guesses, guesses
			}
			if answered < least || answered > most {
				t.Errorf("%d guesses were answered in %v, want %d to %d", answered, took, least, most)
			}
			if took < time.Second/2 {
				t.Errorf("all were answered within %v", took)
			}
		})
	}
}

// TestFirstLoginsDuringGuessing simulates a restart: many clients log in for the first time from the address
// of an attacker. Each must succeed at the first attempt.
func TestFirstLoginsDuringGuessing(t *testing.T) {
	t.Parallel()
	list := make([]auth.User, 100)
	for i := range list {
		list[i] = auth.User{Name: fmt.Sprint("u", i), Password: "p"}
	}
	token := func(string) string { return `CONNECT {"verbose":false,"auth_token":"p"}` + "\r\n" }
	password := func(user string) string { return login(user, "p") }
	for _, tt := range []struct {
		name          string
		authenticator Authenticator
		victim        string // empty for another name each time
		login         func(user string) string
	}{
		{"at one user", users(t, list...), "victim", password},
		{"at many names", users(t, list...), "", password},
		{"at a token", mustUsers(t, auth.Config{Token: "p"}), "", token},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			n := startNode(t, Options{Authenticator: tt.authenticator})
			startGuessing(t, n, "127.0.0.2", tt.victim)
			for _, user := range list {
				p := wiretest.Open(t, dialFrom(t, n, "127.0.0.2"), tt.login(user.Name)+"PING\r\n")
				p.Want("PONG\r\n")
			}
		})
	}
}

// TestSecondLoginThatFails checks that the delay after a failed second login does not hold back earlier
// messages.
func TestSecondLoginThatFails(t *testing.T) {
	t.Parallel()
	n := startNode(t, Options{Authenticator: users(t, auth.User{Name: "u"})})
	for range 30 {
		n.tuning.loginLimiter.RecordFailure("127.0.0.1", time.Now())
	}
	p := dial(t, n, login("u", "p")+"SUB a 1\r\nPUB a 2\r\nhi\r\n"+login("u", "wrong"))
	p.Want(wiretest.Msg("a", "1", "hi"))
	wiretest.Eventually(t, "no subscription is left", func() bool { return n.Index("").Subscriptions == 0 })
	p.WantEnd(authViolation)
}

// TestSilentConnectionsAreEvicted floods a node with silent connections from one address. Clients from other
// addresses can still log in, and they stay connected.
func TestSilentConnectionsAreEvicted(t *testing.T) {
	t.Parallel()
	const limit = 10
	n := startNode(t, Options{Authenticator: users(t, auth.User{Name: "u"}), MaxConnections: limit, AuthTimeout: wiretest.Timeout})
	flood := func() {
		for range 3 * limit {
			dialFrom(t, n, "127.0.0.2")
		}
	}
	flood()
	var in []*wiretest.Conn
	for range limit {
		p := dial(t, n, login("u", "p"))
		p.Sync()
		in = append(in, p)
	}
	flood()
	dial(t, n, "").WantEnd("-ERR 'maximum connections exceeded'\r\n")
	for _, p := range in {
		p.Sync()
	}
	in[0].Conn.Close()
	wiretest.Eventually(t, "the connection is closed", func() bool { return n.Stats().Connections == limit-1 })
	dial(t, n, login("u", "p")).Sync()
}

// TestReloadLowersConnectionLimit checks that unauthenticated connections are closed first, then the newest
// clients.
func TestReloadLowersConnectionLimit(t *testing.T) {
	t.Parallel()
	n := startNode(t, Options{Authenticator: users(t, auth.User{Name: "u"}), AuthTimeout: wiretest.Timeout})
	silent := dial(t, n, "")
	first := dial(t, n, login("u", "p"))
	first.Sync()
	second := dial(t, n, login("u", "p"))
	second.Sync()
	reload(t, n, func(o *Options) { o.MaxConnections = 2 })
	silent.WantEnd("-ERR 'maximum connections exceeded'\r\n")
	second.Sync()
	reload(t, n, func(o *Options) { o.MaxConnections = 1 })
	second.WantEnd("-ERR 'maximum connections exceeded'\r\n")
	first.Sync()
}

func TestAuthentication(t *testing.T) {
	t.Parallel()
	users, err := auth.New(auth.Config{User: "u", Password: "p"})
	if err != nil {
		t.Fatal(err)
	}
	const denied, late = authViolation, "-ERR 'Authentication Timeout'\r\n"
	tests := []struct {
		name, send, want string
		ends             bool
	}{
		{"good", `CONNECT {"verbose":false,"user":"u","pass":"p"}` + "\r\nPING\r\n", "PONG\r\n", false},
		{"wrong password", `CONNECT {"user":"u","pass":"x"}` + "\r\nPING\r\n", denied, true},
		{"no credentials", "CONNECT {}\r\n", denied, true},
		{"something else first", "PING\r\n", denied, true},
		{"nothing", "", late, true},
		{"half a CONNECT", "CONNECT {", late, true},
	}
	// Only the timeout cases get a short timeout, so that a busy machine cannot fail the others.
	n := startNode(t, Options{Authenticator: users, AuthTimeout: wiretest.Timeout})
	shortTimeout := startNode(t, Options{Authenticator: users, AuthTimeout: 200 * time.Millisecond})
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			at := n
			if test.want == late {
				at = shortTimeout
			}
			p := dial(t, at, test.send)
			if test.ends {
				p.WantEnd(test.want)
			} else {
				p.Want(test.want)
			}
		})
	}
}
