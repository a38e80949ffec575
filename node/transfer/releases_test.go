package transfer_test

import (
	"bufio"
	"context"
	"flag"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"shoal/node"
	"shoal/node/auth"
	"shoal/node/handover"
	"shoal/wire/wiretest"
)

var record = flag.Bool("record", false, "write the state of this release to testdata")

// recorded is a message of the old process. Files counts its sockets.
type recorded struct {
	Kind  string `state:"1"`
	Body  []byte `state:"2"`
	Files int    `state:"3"`
}

// sceneOptions has a service that another account imports. It needs no passwords, whose digests depend on a key.
func sceneOptions() node.Options {
	o := clusterOptions(node.ClusterOptions{Name: "C", NoGossip: true})
	o.Accounts = []node.AccountOptions{
		{Name: "A", Exports: []node.Export{{Service: true, Subject: "ask", ResponseThreshold: century}}},
		{Name: "B", Imports: []node.Import{{Service: true, Account: "A", Subject: "ask"}}},
	}
	o.Authenticator = byName{}
	return o
}

const century = 100 * 365 * 24 * time.Hour

// byName puts a user into the account of the same name. A may only respond.
type byName struct{}

func (byName) Cost(auth.Credentials) (free auth.Cost) { return free }
func (byName) Anonymous(string) *auth.Identity        { return nil }
func (byName) Challenges() bool                       { return false }
func (b byName) Authenticate(c auth.Credentials) (*auth.Identity, error) {
	return b.Renew(&auth.Identity{User: c.User}), nil
}

func (byName) Renew(id *auth.Identity) *auth.Identity {
	if id == nil {
		return nil
	}
	renewed := &auth.Identity{User: id.User, Account: id.User}
	if id.User == "A" {
		renewed.Rules = auth.NewRules(&auth.Permissions{Responses: &auth.ResponseRule{Max: 1, Expires: century}})
	}
	return renewed
}

// recordScene returns the state of a node with a request under way, half a response, and a route.
func recordScene(t *testing.T) []byte {
	s := start(t, sceneOptions())
	service, requester := s.dial(login("A")), s.dial(login("B"))
	peer := wiretest.Open(t, dialRaw(t, s.ClusterAddr()), wiretest.RouteHandshake("X")).FinishRoute()
	s.sendPart(peer, "RS+ B work q 2\r\n")
	service.Send("SUB ask q 1\r\n")
	service.Sync()
	requester.Send("SUB inbox 7\r\nUNSUB 7 1\r\nPUB ask inbox 0\r\n\r\n")
	requester.Sync()
	s.sendPart(service, "PUB "+strings.Fields(service.Line())[3]+" 5\r\nhe")
	s.upgrade()
	return handover.Marshal(s.sent)
}

// replay plays the old process, and returns the other ends of the connections.
func replay(t *testing.T, data []byte) (conns []*wiretest.Conn, err error) {
	var messages []recorded
	if err := handover.Unmarshal(data, &messages); err != nil {
		return nil, err
	}
	o := sceneOptions()
	o.Predecessor = &node.Identity{ID: "OLD", Name: "old", Start: time.Now()}
	n := newNode(t, o)
	ours, theirs, err := handover.Pair()
	must(t, err)
	defer ours.Close()
	defer theirs.Close()
	done := make(chan error, 1)
	go func() {
		done <- n.TakeOver(context.Background(), handover.NewConn(theirs))
		theirs.Close()
	}()
	for _, m := range messages[:min(len(messages), 16)] {
		names := make([]string, min(max(m.Files, 0), 8))
		if m.Kind == "ports" {
			names = nil
			handover.Unmarshal(m.Body, &names)
		}
		var sockets []syscall.Conn
		for _, name := range names[:min(len(names), 8)] {
			if name == "clients" || name == "cluster" {
				l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
				must(t, err)
				defer l.Close()
				sockets = append(sockets, l)
				continue
			}
			a, b, err := handover.Pair()
			must(t, err)
			defer b.Close()
			t.Cleanup(func() { a.Close() })
			if sockets = append(sockets, b); name == "" {
				conns = append(conns, &wiretest.Conn{T: t, Conn: a, Reader: bufio.NewReader(withoutPings{a})})
			}
		}
		handover.NewConn(ours).Send(m.Kind, m.Body, sockets...)
	}
	ours.CloseWrite()
	return conns, <-done
}

func recordings(t testing.TB) map[string][]byte {
	files, _ := filepath.Glob("testdata/*.state")
	all := make(map[string][]byte)
	for _, file := range files {
		data, err := os.ReadFile(file)
		must(t, err)
		all[strings.TrimSuffix(filepath.Base(file), ".state")] = data
	}
	return all
}

// TestReleases takes over from the recorded state of each release, and from that of this code.
func TestReleases(t *testing.T) {
	current := recordScene(t)
	if *record {
		must(t, os.WriteFile("testdata/"+node.Version+".state", current, 0o644))
	}
	all := recordings(t)
	if all[node.Version] == nil {
		t.Errorf("release %s has no recorded state; run this test with -record", node.Version)
	}
	all["current"] = current
	for release, data := range all {
		t.Run(release, func(t *testing.T) {
			conns, err := replay(t, data)
			must(t, err)
			service, requester, peer := conns[0], conns[1], conns[2]
			service.Send("llo\r\n")
			requester.Want(wiretest.Msg("inbox", "7", "hello"))
			peer.Want("RS- B inbox\r\n")
			requester.Send("PUB work 0\r\n\r\n")
			peer.Want("RMSG B work | q 0\r\n\r\n")
		})
	}
}

// FuzzTakeOver checks that any state is either refused or served, without a panic or a hang.
func FuzzTakeOver(f *testing.F) {
	for _, data := range recordings(f) {
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		conns, err := replay(t, data)
		for _, c := range conns {
			if err == nil {
				io.WriteString(c.Conn, "llo\r\nPUB ask inbox 0\r\n\r\nPUB work 0\r\n\r\n")
				c.Conn.(*net.UnixConn).CloseWrite()
			}
			c.Conn.SetDeadline(time.Now().Add(time.Second))
			if n, _ := io.Copy(io.Discard, c.Conn); n > 0 && err != nil {
				t.Errorf("the node has written to a socket and then refused: %v", err)
			}
		}
	})
}
