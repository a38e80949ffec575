package migrate

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"go.uber.org/goleak"

	"shoal/node"
	"shoal/node/jetstream"
	"shoal/streams/api"
	"shoal/streams/disk/disktest"
	"shoal/streams/state"
	"shoal/wire/wiretest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func start(t *testing.T) server {
	n, err := node.New(node.Options{
		Host: "127.0.0.1", Port: node.RandomPort, Logger: slog.New(slog.DiscardHandler),
		JetStream: jetstream.Options{Enabled: true, FS: disktest.New(1).FS()},
	})
	check(t, err)
	check(t, n.Start(context.Background()))
	t.Cleanup(func() { n.Shutdown(context.Background()) })
	wiretest.Eventually(t, "streams are served", func() bool { return n.JetStream().Err() == nil })
	nc, err := nats.Connect(n.ClientURL(), nats.Timeout(wiretest.Timeout))
	check(t, err)
	t.Cleanup(nc.Close)
	return server{ctx: t.Context(), conn: nc, role: "test", stream: "S"}
}

// do makes requests, each given as a subject, a space and a body.
func (s server) do(t *testing.T, requests ...string) {
	t.Helper()
	for _, r := range requests {
		subject, body, _ := strings.Cut(r, " ")
		check(t, s.request(subject, []byte(body), nil))
	}
}

func (s server) contents(t *testing.T) (text string) {
	info, err := s.info(false)
	check(t, err)
	check(t, s.readRange(1, info.State.LastSeq, func(m state.Msg) error {
		text += fmt.Sprintln(m)
		return nil
	}))
	return fmt.Sprintln(text, info.State.Msgs, info.State.Bytes, info.State.FirstSeq, info.State.LastSeq)
}

const (
	createConsumer = `$JS.API.CONSUMER.CREATE.S.c {"stream_name":"S","config":{"durable_name":"c","ack_policy":"explicit"}}`
	pull           = "$JS.API.CONSUMER.MSG.NEXT.S.c"
)

func TestImportFollowsChanges(t *testing.T) {
	for name, c := range map[string]struct {
		config         string
		before, during []string
	}{
		"empty":  {},
		"purged": {"", []string{"s.a", "s.b"}, []string{"s.c", "$JS.API.STREAM.PURGE.S"}},
		"sealed": {"", []string{"s.a", `$JS.API.STREAM.UPDATE.S {"name":"S","sealed":true}`}, nil},
		"bucket": {`,"max_msgs_per_subject":1,"deny_delete":true`, []string{"s.a 1", "s.b 2", "s.c 3"}, []string{"s.b 4", "s.b 5", "s.d 6"}},
		"full work queue": {`,"retention":"workqueue","max_msgs":3,"discard":"new"`,
			[]string{createConsumer, "s.a", "s.b", "s.c"}, []string{pull, pull, "$JS.ACK.S.c.1.2.2.1.0", "s.d"}},
	} {
		t.Run(name, func(t *testing.T) {
			from, to := start(t), start(t)
			from.do(t, `$JS.API.STREAM.CREATE.S {"name":"S","subjects":["s.*"]`+c.config+"}")
			from.do(t, c.before...)
			_, err := Import(t.Context(), from.conn, to.conn, "S", Options{Hold: func() bool {
				from.do(t, c.during...)
				return false
			}})
			check(t, err)
			describe := func(s server) string {
				consumers, rewound, err := s.positions()
				text := fmt.Sprint(s.contents(t), rewound, err)
				for _, c := range consumers {
					text += fmt.Sprint(c.Name, c.Position.Delivered, len(c.Position.Pending))
				}
				return text
			}
			if got, want := describe(to), describe(from); got != want {
				t.Errorf("got\n%s\nwant\n%s", got, want)
			}
		})
	}
}

func TestCutover(t *testing.T) {
	from, to := start(t), start(t)
	from.do(t, `$JS.API.STREAM.CREATE.S {"name":"S","subjects":["s.*"]}`, createConsumer)

	// An interruption behind the fence restores both servers.
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, err := Import(ctx, from.conn, to.conn, "S", Options{
		Cutover: true, Note: func(string) { from.do(t, "s.a") }, Progress: func(_, _ uint64) { cancel() },
	})
	if _, missing := to.info(false); err == nil || !hasCode(missing, api.CodeStreamNotFound) {
		t.Fatalf("got %v and %v", err, missing)
	}
	from.do(t, "s.b", pull, "$JS.ACK.S.c.1.1.1.1.0")

	report, err := Import(t.Context(), from.conn, to.conn, "S", Options{Cutover: true})
	if check(t, err); report.State.Msgs != 2 || report.Behind != 0 || from.request("s.c", nil, nil) == nil {
		t.Errorf("got %+v, or the origin still takes messages", report)
	}
	to.do(t, "s.c", pull)
	if _, err := Import(t.Context(), from.conn, to.conn, "S", Options{}); err == nil || !strings.Contains(err.Error(), "already cut over") {
		t.Errorf("got %v", err)
	}
}

// TestUnlistedDeletions covers a stream with too many gaps for one response.
func TestUnlistedDeletions(t *testing.T) {
	from, to := start(t), start(t)
	from.do(t, `$JS.API.STREAM.CREATE.S {"name":"S"}`, "S", "S", "S")
	im := &importer{origin: from}
	info, err := from.info(false)
	check(t, err)
	out, err := im.begin(to, info)
	check(t, err)
	check(t, im.copyUpTo(&info.State))
	from.do(t, `$JS.API.STREAM.MSG.DELETE.S {"seq":2}`)
	check(t, im.copyDeletions(&api.StreamState{LastSeq: 3, NumDeleted: 1}))
	check(t, im.archive.Close())
	check(t, out.end(nil))
	if info, err = to.info(true); !slices.Equal(info.State.Deleted, []uint64{2}) {
		t.Errorf("got %+v, %v", info.State, err)
	}
}
