package node

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"runtime"
	"sync"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"shoal/node/auth"
	"shoal/wire/wiretest"
)

const authViolation = "-ERR 'Authorization Violation'\r\n"

func login(user, password string) string {
	return fmt.Sprintf(`CONNECT {"verbose":false,"user":%q,"pass":%q}`+"\r\n", user, password)
}

// guess has clients of an address try wrong passwords and tokens, see guessAt. Without a user, each has another name.
func guess(t *testing.T, n *Node, ip, user string) {
	t.Helper()
	guessAt(t, n.Addr(), ip, n.tuning.loginLimiter, func(i int) string {
		name := cmp.Or(user, fmt.Sprint("x", i))
		return fmt.Sprintf(`CONNECT {"user":%q,"pass":"wrong%d","auth_token":"wrong%d"}`+"\r\n", name, i, i)
	})
}

// guessAt has many connections from an address say something wrong until that address is suspect, and goes on until the
// test ends. It waits for no answers.
func guessAt(t *testing.T, port net.Addr, ip string, f *auth.Limiter, line func(i int) string) {
	t.Helper()
	stop := make(chan struct{})
	var guessing sync.WaitGroup
	guessing.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			case <-time.After(5 * time.Millisecond):
			}
			nc, err := from(ip).Dial("tcp", port.String())
			if err != nil {
				t.Error(err)
				return
			}
			io.WriteString(nc, line(i))
			guessing.Go(func() {
				io.Copy(io.Discard, nc) // ends with the connection
				nc.Close()
			})
		}
	})
	t.Cleanup(func() {
		close(stop)
		guessing.Wait()
	})
	wiretest.Eventually(t, "the address is suspect", func() bool { return f.IsSuspect(ip, time.Now()) })
}

// attempts returns how often somebody has to try to log in from an address until it is let in.
func attempts(t *testing.T, n *Node, ip, user string) int {
	t.Helper()
	for i := range 10 {
		p := wiretest.Open(t, dialFrom(t, n, ip), login(user, "p")+"PING\r\n")
		p.Conn.SetReadDeadline(time.Now().Add(wiretest.Timeout))
		if line, _ := p.Reader.ReadString('\n'); line == "PONG\r\n" {
			return i + 1
		}
	}
	t.Fatalf("%s does not get in", user)
	return 0
}

// TestGuessersLockOutNobody has somebody guess the password of a user. Others of the same address get in at once, and
// that user does at the second attempt at the latest.
func TestGuessersLockOutNobody(t *testing.T) {
	hash, err := bcrypt.GenerateFromPassword([]byte("p"), bcrypt.MinCost+2)
	if err != nil {
		t.Fatal(err)
	}
	for name, secret := range map[string]string{"clear": "p", "hashed": string(hash)} {
		t.Run(name, func(t *testing.T) {
			n := startNode(t, Options{Authenticator: users(t,
				auth.User{Name: "victim", Password: secret}, auth.User{Name: "other", Password: secret})})
			guess(t, n, "127.0.0.2", "victim")
			if tries := attempts(t, n, "127.0.0.2", "other"); tries > 1 {
				t.Errorf("another user needs %d attempts", tries)
			}
			if tries := attempts(t, n, "127.0.0.2", "victim"); tries > 2 {
				t.Errorf("the user needs %d attempts", tries)
			}
			for _, user := range []string{"victim", "other"} {
				if tries := attempts(t, n, "127.0.0.2", user); tries > 1 {
					t.Errorf("%s, who was in before, needs %d attempts", user, tries)
				}
			}
		})
	}
}

// TestManyUsersAtOnce has as many users of one address come at once as may wait for their hashes.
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

// TestGuessesAreRationed has many connections of one address guess at the same time. Of the passwords of a user only so
// many learn whether they are wrong, of tokens all, but late.
func TestGuessesAreRationed(t *testing.T) {
	const guesses = 100
	user := mustUsers(t, auth.Config{User: "u", Password: "p"})
	for _, tt := range []struct {
		name          string
		authenticator Authenticator
		all           bool
	}{
		{"password", user, false},
		{"user beside others", auth.NewOverlay(user, nil), false},
		{"token", mustUsers(t, auth.Config{Token: "p"}), true},
	} {
		t.Run(tt.name, func(t *testing.T) {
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

// TestRestartWhileSomebodyGuesses has many clients come to a node that knows none of them yet, while somebody guesses at
// their address. All get in at once.
func TestRestartWhileSomebodyGuesses(t *testing.T) {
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
			n := startNode(t, Options{Authenticator: tt.authenticator})
			guess(t, n, "127.0.0.2", tt.victim)
			for _, user := range list {
				p := wiretest.Open(t, dialFrom(t, n, "127.0.0.2"), tt.login(user.Name)+"PING\r\n")
				p.Want("PONG\r\n")
			}
		})
	}
}

// TestSecondLoginThatFails has a client that is in present something wrong: what it has asked for before is
// answered, not held back.
func TestSecondLoginThatFails(t *testing.T) {
	n := startNode(t, Options{Authenticator: users(t, auth.User{Name: "u"})})
	for range 30 {
		n.tuning.loginLimiter.RecordFailure("127.0.0.1", time.Now())
	}
	p := dial(t, n, login("u", "p")+"SUB a 1\r\nPUB a 2\r\nhi\r\n"+login("u", "wrong"))
	p.Want(wiretest.Msg("a", "1", "hi"))
	wiretest.Eventually(t, "nobody subscribes", func() bool { return n.Index("").Subscriptions == 0 })
	p.WantEnd(authViolation)
}

// from dials from an address.
func from(ip string) *net.Dialer { return &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}} }

// dialFrom connects from another loopback address than others do.
func dialFrom(t testing.TB, n *Node, ip string) net.Conn {
	t.Helper()
	nc, err := from(ip).Dial("tcp", n.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	return nc
}

// TestSilentConnectionsGiveWay has an address open more connections than there may be, without a word. Clients of
// others get in, and nobody ends who is in.
func TestSilentConnectionsGiveWay(t *testing.T) {
	const most = 10
	n := startNode(t, Options{Authenticator: users(t, auth.User{Name: "u"}), MaxConnections: most, AuthTimeout: wiretest.Timeout})
	flood := func() {
		for range 3 * most {
			dialFrom(t, n, "127.0.0.2")
		}
	}
	flood()
	var in []*wiretest.Conn
	for range most {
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
	wiretest.Eventually(t, "its place is free", func() bool { return n.Stats().Connections == most-1 })
	dial(t, n, login("u", "p")).Sync()
}

// TestFewerConnections has a node be told that there may be fewer clients.
func TestFewerConnections(t *testing.T) {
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
