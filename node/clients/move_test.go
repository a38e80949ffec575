package clients

import (
	"net"
	"slices"
	"strings"
	"testing"

	"shoal/wire/wiretest"
)

const subscribeInbox = "SUB replies.0123456789abcdefghijkl.* 1\r\n"

// holdClient returns a client whose move has begun, and a responder.
func holdClient(t *testing.T) (s *Server, c *client, requester, responder *wiretest.Conn) {
	s = start(t, Options{})
	requester = dial(t, s, `CONNECT {"verbose":false,"protocol":1}`+"\r\n"+subscribeInbox+"PING\r\n")
	requester.Want("PONG\r\n")
	requester.Line()
	responder = dial(t, s, wiretest.ConnectQuiet+"SUB ask 1\r\n")
	responder.Sync()
	c = s.clients.all()[0]
	c.moving.Store(holding)
	return s, c, requester, responder
}

func TestMoveHoldsRequests(t *testing.T) {
	const reply = "replies.0123456789abcdefghijkl.1"
	s, c, requester, responder := holdClient(t)
	requester.Send("PUB ask 2\r\nhi\r\n")
	responder.Send("PUB " + reply + " 3\r\nold\r\n")
	requester.Want(wiretest.Msg(reply, "1", "old"))
	responder.Sync()

	inbox := c.inbox()
	if !s.Move(t.Context(), c.ID, []string{"target:4222"}) || s.Move(t.Context(), 999, nil) {
		t.Fatal("Move reports the wrong result")
	}
	requester.WantInfo(func(urls []string, lameDuck bool) bool {
		return !lameDuck && slices.Equal(urls, []string{"target:4222", s.port.Addr.String()})
	})
	requester.WantEnd("")
	before := c.IsSubscribed(inbox)
	dial(t, s, wiretest.ConnectQuiet+subscribeInbox).Sync()
	if before || !c.IsSubscribed(inbox) {
		t.Errorf("the arrival of %q is not seen", inbox)
	}
	responder.Want(wiretest.Msg("ask", "1", "hi"))
}

func TestStreamCancelsMove(t *testing.T) {
	_, c, requester, responder := holdClient(t)
	requester.Send(strings.Repeat("PUB ask 2\r\nhi\r\n", maxHeldMessages+1))
	responder.Want(strings.Repeat(wiretest.Msg("ask", "1", "hi"), maxHeldMessages+1))
	requester.Sync()
	if c.moving.Load() != staying {
		t.Error("the move goes on")
	}
}

func TestClosingClientLosesNoHeldInput(t *testing.T) {
	_, _, requester, responder := holdClient(t)
	requester.Send("PUB ask 2\r\nhi\r\n")
	must(t, requester.Conn.(*net.TCPConn).CloseWrite())
	responder.Want(wiretest.Msg("ask", "1", "hi"))
}
