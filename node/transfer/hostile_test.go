package transfer_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"shoal/node"
	"shoal/node/auth"
	"shoal/node/handover"
	"shoal/wire/wiretest"
)

// bytesInPause returns the size of the state that the last upgrade has sent in its pause.
func (s *server) bytesInPause() (n int) {
	for _, m := range s.sent {
		if m.Kind == "final" || m.Kind == "node" {
			n += len(m.Body)
		}
	}
	return n
}

// TestOpenRequests checks that only the last changes of replies and response permissions go over in the pause.
func TestOpenRequests(t *testing.T) {
	o := sceneOptions()
	s := start(t, o)
	service, requester := s.dial(login("A")+"SUB ask 1\r\n"), s.dial(login("B")+"SUB inbox 2\r\n")
	service.Sync()
	ask := func(n int) (replies []string) {
		requester.Send(strings.Repeat("PUB ask inbox 0\r\n\r\n", n))
		for range n {
			replies = append(replies, strings.Fields(service.Line())[3])
			service.Line()
		}
		return replies
	}
	respond := func(reply string) {
		service.Send("PUB " + reply + " 0\r\n\r\n")
		requester.Want(wiretest.Msg("inbox", "2", ""))
	}
	early := ask(300)
	s.try(func(m *handover.Message) bool { return m.Kind != "prepared" }) // the next attempt starts over
	var late []string
	s.upgradeWith(func(m *handover.Message) bool {
		if m.Kind == "updated" && late == nil {
			late = ask(2)
			respond(early[0])
			respond(late[0])
		}
		return true
	})
	if n := s.bytesInPause(); n > 4000 {
		t.Errorf("the pause has %d bytes", n)
	}
	respond(early[1])
	respond(late[1])
	peer := wiretest.Open(t, dialRaw(t, s.ClusterAddr()), wiretest.RouteHandshake("X"))
	for _, used := range []string{early[0], late[0]} {
		service.Send("PUB " + used + " 0\r\n\r\n")
		service.Want(fmt.Sprintf("-ERR 'Permissions Violation for Publish to %q'\r\n", used))
		peer.Send("RMSG A " + used + " 4\r\nused\r\n") // a peer needs no permission
	}
	peer.Send("RMSG A " + early[2] + " odd\rreply 4\r\nopen\r\n")
	if requester.Line(); requester.Line() != "open" {
		t.Error("a request has two responses")
	}
	s.upgrade()
}

func TestLargeMessagesUnderWay(t *testing.T) {
	const size = 600_000
	s := start(t, node.Options{})
	var publishers []*wiretest.Conn
	for i := range 4 {
		publishers = append(publishers, s.dial(fmt.Sprintf("%sSUB a%d 1\r\n", wiretest.ConnectQuiet, i)))
		publishers[i].Sync()
		s.sendPart(publishers[i], fmt.Sprintf("PUB a%d %d\r\n%s", i, size+1, strings.Repeat(fmt.Sprint(i), size)))
	}
	for range 2 {
		if got := s.upgrade(); got.Relayed > 0 || s.bytesInPause() > 2*size {
			t.Errorf("got %+v, and the pause has %d bytes", got, s.bytesInPause())
		}
	}
	for i, p := range publishers {
		p.Send("!\r\n")
		p.Want(wiretest.Msg(fmt.Sprint("a", i), "1", strings.Repeat(fmt.Sprint(i), size)+"!"))
	}
}

// slowLogin calls wait while it checks the user B.
type slowLogin struct {
	byName
	wait func()
}

func (l slowLogin) Authenticate(c auth.Credentials) (*auth.Identity, error) {
	if c.User == "B" {
		l.wait()
	}
	return l.byName.Authenticate(c)
}

func TestSlowRepeatedLogin(t *testing.T) {
	checking, done := make(chan struct{}), make(chan struct{})
	finish := sync.OnceFunc(func() { close(done) })
	defer finish()
	o := sceneOptions()
	o.Authenticator = slowLogin{wait: func() { close(checking); <-done }}
	s := start(t, o)
	p := s.dial(login("A") + login("B") + "SUB a 1\r\nPUB a 0\r\n\r\n")
	<-checking
	s.options = sceneOptions()
	s.upgrade()
	finish()
	p.Want(wiretest.Msg("a", "1", ""))
	p.Sync()
}

// TestManyChangesInPause has a client described anew in the pause, which doubles the time for the new process.
func TestManyChangesInPause(t *testing.T) {
	s := start(t, node.Options{})
	b := []byte(wiretest.ConnectQuiet)
	for i := range 5000 {
		b = fmt.Appendf(b, "SUB a%d %[1]d\r\n", i)
	}
	p := s.dial(string(b))
	p.Sync()
	s.sendPart(p, "C")
	wiretest.Eventually(t, "the old process waits longer", func() bool {
		var paused time.Time
		s.try(func(m *handover.Message) bool {
			switch m.Kind {
			case "updated":
				paused = time.Now()
			case "prepared":
				m.Kind = "" // the new process hangs
			}
			return true
		})
		return !paused.IsZero() && time.Since(paused) >= 200*time.Millisecond
	})
}

// TestLateClientKeepsItsRights has a client arrive at a new process in lame duck mode, which still executes its
// messages.
func TestLateClientKeepsItsRights(t *testing.T) {
	checking, done := make(chan struct{}), make(chan struct{})
	finish := sync.OnceFunc(func() { close(done) })
	defer finish()
	o := sceneOptions()
	o.Authenticator = slowLogin{wait: func() { close(checking); <-done }}
	o.LameDuckGrace, o.LameDuckDuration = time.Hour, time.Hour
	s := start(t, o)
	global, service := s.dial(login(node.GlobalAccount)+"SUB ask 1\r\n"), s.dial(login("A")+"SUB ask 1\r\n")
	global.Sync()
	service.Sync()
	late := s.dial(login("B") + "PUB ask 0\r\n\r\n")
	<-checking
	s.upgrade()
	go s.LameDuck(t.Context()) // ends with the test
	wiretest.Eventually(t, "the port is closed", func() bool { return !s.Clients().IsAccepting() })
	finish()
	late.WantEnd("")
	global.Sync()
	service.Want(wiretest.Msg("ask", "1", ""))
}
