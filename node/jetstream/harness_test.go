package jetstream_test

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"go.uber.org/goleak"

	"shoal/node"
	"shoal/node/auth"
	"shoal/node/jetstream"
	"shoal/streams/disk/disktest"
	"shoal/wire/wiretest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// server is a node with streams.
type server struct {
	*node.Node
	t       testing.TB
	options node.Options
	disk    *disktest.Disk
	log     wiretest.Log
}

// startServer starts a node with streams on a simulated disk. Each account gets a user with the same name.
func startServer(t testing.TB, changes ...func(*node.Options)) *server {
	t.Helper()
	s := &server{t: t, disk: disktest.New(1)}
	s.options = node.Options{
		Host: "127.0.0.1", Port: node.RandomPort, Logger: slog.New(slog.NewTextHandler(&s.log, nil)), AuthTimeout: wiretest.Timeout,
		JetStream: jetstream.Options{Enabled: true, FS: s.disk.FS()},
	}
	for _, change := range changes {
		change(&s.options)
	}
	var users []auth.User
	for _, a := range s.options.Accounts {
		users = append(users, auth.User{Name: a.Name, Password: "p", Account: a.Name})
	}
	if users != nil {
		authenticator, err := auth.New(auth.Config{Users: users})
		check(t, err)
		s.options.Authenticator = authenticator
	}
	s.start()
	t.Cleanup(s.stop)
	return s
}

func (s *server) start() {
	s.t.Helper()
	var err error
	s.Node, err = node.New(s.options)
	check(s.t, err)
	check(s.t, s.Start(context.Background()))
	if js := s.JetStream(); js != nil {
		wiretest.Eventually(s.t, "the streams have started or failed", func() bool { return js.Err() != jetstream.ErrStarting })
	}
}

func (s *server) stop() { check(s.t, s.Shutdown(context.Background())) }

func (s *server) waitForLog(text string) {
	s.t.Helper()
	wiretest.Eventually(s.t, "the log has "+text, func() bool { return strings.Contains(s.log.String(), text) })
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// client receives all responses on "r.>" in one queue, so that an extra response fails the next expectation.
type client struct {
	*nats.Conn
	t     testing.TB
	inbox chan *nats.Msg
	reply string
}

// connect logs in to the given account, which is empty if the server has none.
func (s *server) connect(account string) *client {
	s.t.Helper()
	return s.connectWith(account, "r.>", "r.1")
}

func (s *server) connectWith(account, inbox, reply string) *client {
	s.t.Helper()
	nc, err := nats.Connect(s.ClientURL(), nats.UserInfo(account, "p"), nats.NoReconnect(), nats.Timeout(wiretest.Timeout))
	check(s.t, err)
	s.t.Cleanup(nc.Close)
	c := &client{nc, s.t, make(chan *nats.Msg, 4096), reply}
	c.listen(inbox)
	return c
}

func (c *client) listen(subject string) {
	_, err := c.ChanSubscribe(subject, c.inbox)
	check(c.t, err)
}

// send publishes a message. Each header is "name: value".
func (c *client) send(subject, reply, body string, headers ...string) {
	c.t.Helper()
	m := &nats.Msg{Subject: subject, Reply: reply, Data: []byte(body), Header: nats.Header{}}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		m.Header.Add(name, value)
	}
	check(c.t, c.PublishMsg(m))
}

// next returns the next message as its sorted headers, each as "name=value ", and its payload.
func (c *client) next() (text string) {
	c.t.Helper()
	select {
	case m := <-c.inbox:
		for _, name := range slices.Sorted(maps.Keys(m.Header)) {
			text += name + "=" + strings.Join(m.Header[name], ",") + " "
		}
		return text + string(m.Data)
	case <-time.After(wiretest.Timeout):
		c.t.Fatal("no message arrived")
		return ""
	}
}

// want checks that each of the next messages contains its pattern, in which "…" matches any text.
func (c *client) want(patterns ...string) {
	c.t.Helper()
	for _, pattern := range patterns {
		got := c.next()
		rest, found := got, true
		for part := range strings.SplitSeq(pattern, "…") {
			if _, rest, found = strings.Cut(rest, part); !found || pattern == "" && got != "" {
				c.t.Fatalf("got  %s\nwant %s", got, pattern)
			}
		}
	}
}

func (c *client) ask(subject, body string, want ...string) {
	c.t.Helper()
	c.send(subject, c.reply, body)
	c.want(want...)
}

func (c *client) call(name, body string, want ...string) {
	c.t.Helper()
	c.ask("$JS.API."+name, body, want...)
}

// create makes a stream for the subjects "<name>.>". fields is empty, or JSON that begins with a comma.
func (c *client) create(name, fields string) {
	c.t.Helper()
	c.call("STREAM.CREATE."+name, fmt.Sprintf(`{"name":%q,"subjects":["%s.>"]%s}`, name, name, fields), `"did_create":true`)
}
