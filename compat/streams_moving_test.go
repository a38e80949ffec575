package compat

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/broker"
	"shoal/compat/internal/mesh"
)

// streamSide is a connection to one of two servers that exchange streams.
type streamSide struct {
	nats.JetStreamContext
	nc  *nats.Conn
	url string
}

func connectSide(t *testing.T, server *broker.Server) streamSide {
	nc := connect(t, server)
	js, err := nc.JetStream(nats.MaxWait(testTimeout))
	must(t, err)
	return streamSide{js, nc, server.URL()}
}

// startSides returns nats-server and the server under test.
func startSides(t *testing.T) (sides [2]streamSide) {
	for i, kind := range []broker.Kind{broker.Oracle, broker.Shoal} {
		settings := broker.Settings{}
		settings.AddConfig(fmt.Sprintf("jetstream { store_dir: %q }\n", t.TempDir()))
		sides[i] = connectSide(t, startServer(t, kind, settings))
	}
	return sides
}

// addWithWorker creates a stream and its durable consumer "worker", and returns a subscription to that.
func (s streamSide) addWithWorker(t *testing.T, config nats.StreamConfig) *nats.Subscription {
	_, err := s.AddStream(&config)
	must(t, err)
	return s.worker(t, config.Name)
}

func (s streamSide) worker(t *testing.T, stream string) *nats.Subscription {
	sub, err := s.PullSubscribe("", "worker", nats.BindStream(stream), nats.AckWait(time.Hour))
	must(t, err)
	return sub
}

// dump describes the state, the messages and the consumers of a stream.
func (s streamSide) dump(t *testing.T, stream string) string {
	info, err := s.StreamInfo(stream)
	must(t, err)
	var b strings.Builder
	state := info.State
	fmt.Fprintln(&b, state.Msgs, state.Bytes, state.FirstSeq, state.LastSeq)
	for seq := state.FirstSeq; seq <= state.LastSeq; seq++ {
		if m, err := s.GetMsg(stream, seq); err == nil {
			fmt.Fprintf(&b, "%d %s %v %v %.32x\n", seq, m.Subject, m.Time, m.Header, m.Data)
		}
	}
	for c := range s.Consumers(stream) {
		fmt.Fprintln(&b, c.Name, c.Delivered.Consumer, c.Delivered.Stream, c.NumAckPending, c.NumRedelivered, c.NumPending)
	}
	return b.String()
}

func wantSameStream(t *testing.T, stream string, from, to streamSide) {
	t.Helper()
	if want, got := from.dump(t, stream), to.dump(t, stream); got != want {
		t.Errorf("the copy of %s differs:\n%s\nwant:\n%s", stream, got, want)
	}
}

// TestBackupsBetweenServers restores each server's backup on the other one, with the nats CLI.
func TestBackupsBetweenServers(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long to build")
	}
	t.Parallel()
	path, err := broker.Tool.Binary()
	must(t, err)
	sides := startSides(t)
	for i, from := range sides {
		to, name := sides[1-i], fmt.Sprint("S", i)
		sub := from.addWithWorker(t, nats.StreamConfig{Name: name})
		for n := range 10 {
			payload := make([]byte, 50_000)
			rand.Read(payload)
			_, err := from.Publish(name, payload, nats.MsgId(fmt.Sprint(n)))
			must(t, err)
		}
		for _, seq := range []uint64{1, 7, 10} {
			must(t, from.DeleteMsg(name, seq))
		}
		for _, answer := range []string{"+WPI", "+ACK", "-NAK", "+WPI"} {
			messages, err := sub.Fetch(1)
			must(t, err)
			_, err = from.nc.Request(messages[0].Reply, []byte(answer), testTimeout)
			must(t, err)
		}
		dir := filepath.Join(t.TempDir(), "backup")
		(&natsCLI{path, t.TempDir(), from.url}).run(t, "u", "stream", "backup", name, dir)
		(&natsCLI{path, t.TempDir(), to.url}).run(t, "u", "stream", "restore", dir)
		wantSameStream(t, name, from, to)
	}
}

// TestSourcesBetweenServers lets each server mirror a stream and drain a work queue of the other one, before and
// after shoal is killed. They are in two domains. A nats-server without JetStream has a route to one and a leaf
// node connection to the other.
func TestSourcesBetweenServers(t *testing.T) {
	t.Parallel()
	const messages = 100 // and more bytes than one window of flow control
	config := func(format string, args ...any) broker.Settings {
		settings := broker.Settings{}
		settings.AddConfig(fmt.Sprintf(format+"\n", args...))
		return settings
	}
	leafPort, err := broker.FreePort()
	must(t, err)
	routePort, err := broker.FreePort()
	must(t, err)
	startServer(t, broker.Oracle, config("cluster { name: C, listen: '127.0.0.1:%s' }\nleafnodes { listen: '127.0.0.1:%s' }\n"+
		`mappings { "$JS.d1.API.>": "$JS.API.>" }`, routePort, leafPort))
	far := startServer(t, broker.Oracle, config("jetstream { domain: d0, store_dir: %q }\nleafnodes { remotes: [{ url: 'nats://127.0.0.1:%s' }] }", t.TempDir(), leafPort))
	settings := config("jetstream { domain: d1, store_dir: %q }\ncluster { name: C, listen: '127.0.0.1:-1', routes: ['nats://127.0.0.1:%s'] }", t.TempDir(), routePort)
	for round := uint64(1); round <= 2; round++ {
		near, err := broker.Start(broker.Shoal, settings)
		must(t, err)
		defer near.Kill()
		sides := [2]streamSide{connectSide(t, far), connectSide(t, near)}
		for i, from := range sides {
			to, domain := sides[1-i], fmt.Sprint("d", i)
			external := &nats.ExternalStream{APIPrefix: "$JS." + domain + ".API"}
			awaitTrue(t, domain+" is reachable", func() bool {
				_, err := to.nc.Request(external.APIPrefix+".INFO", nil, time.Second)
				return err == nil
			})
			for _, c := range []nats.StreamConfig{{Name: "O"}, {Name: "W", Retention: nats.WorkQueuePolicy}} {
				c.Subjects = []string{domain + "." + c.Name}
				_, err := from.AddStream(&c)
				for n := 0; n < messages && err == nil; n++ {
					_, err = from.Publish(c.Subjects[0], make([]byte, 30_000))
				}
				must(t, err)
			}
			for _, c := range []nats.StreamConfig{
				{Name: "M", Mirror: &nats.StreamSource{Name: "O", External: external}},
				{Name: "S", Sources: []*nats.StreamSource{{Name: "W", External: external}}},
			} {
				_, err := to.AddStream(&c)
				must(t, err)
			}
			to.awaitMessages(t, "M", round*messages)
			from.awaitMessages(t, "W", 0)
			to.awaitMessages(t, "S", round*messages)
			if want, got := from.dump(t, "O"), to.dump(t, "M"); got != want {
				t.Errorf("the mirror of %s differs:\n%s\nwant:\n%s", domain, got, want)
			}
			m, err := to.GetMsg("S", messages)
			must(t, err)
			want := [...]string{"W:yYYrECXR 100 > > d0.W ", "W:g8H4rHNC 100 > > d1.W "}[i]
			if got := m.Header.Get("Nats-Stream-Source"); !strings.HasPrefix(got, want) {
				t.Errorf("got the source header %q, want %q and an identity", got, want)
			}
			if round == 2 {
				break // nats-server takes up to 20 seconds to replace a consumer
			}
		}
		sides[1].nc.Close()
		must(t, near.Kill())
	}
}

func (s streamSide) awaitMessages(t *testing.T, stream string, want uint64) {
	t.Helper()
	must(t, mesh.Poll(meshTimeout, func() error {
		info, err := s.StreamInfo(stream)
		if err == nil && info.State.Msgs != want {
			text, _ := json.Marshal(info)
			err = fmt.Errorf("want %d messages in %s", want, text)
		}
		return err
	}))
}

// TestImportUnderLoad follows the runbook in docs/migration.md while clients publish and consume.
func TestImportUnderLoad(t *testing.T) {
	t.Parallel()
	sides := startSides(t)
	from, to := sides[0], sides[1]
	configs := []nats.StreamConfig{{Name: "ORDERS"}, {Name: "JOBS", Retention: nats.WorkQueuePolicy}, {Name: "KEYS", MaxMsgsPerSubject: 1}}
	acknowledged := make([]atomic.Uint64, len(configs))
	ctx, stopLoad := context.WithTimeout(t.Context(), 4*testTimeout)
	var load sync.WaitGroup
	defer load.Wait()
	defer stopLoad()
	for i, config := range configs {
		config.Subjects = []string{config.Name + ".*"}
		sub := from.addWithWorker(t, config)
		load.Go(func() {
			for n, tick := 0, time.Tick(time.Millisecond); ctx.Err() == nil; n++ {
				<-tick
				if ack, err := from.Publish(fmt.Sprint(config.Name, ".", n*n%101), fmt.Append(nil, n), nats.Context(ctx)); err == nil {
					acknowledged[i].Store(ack.Sequence)
				}
			}
		})
		load.Go(func() {
			for n := 0; ctx.Err() == nil; {
				messages, _ := sub.Fetch(10, nats.Context(ctx))
				for _, m := range messages {
					if n++; n%50 != 0 || config.Name == "KEYS" { // some stay unacknowledged
						m.Ack()
					}
				}
			}
		})
	}
	awaitMore := func() {
		goal := acknowledged[0].Load() + 200
		awaitTrue(t, "the load runs", func() bool { return acknowledged[0].Load() > goal })
	}
	binary, err := broker.Shoal.Binary()
	must(t, err)
	shoal := func(args ...string) *exec.Cmd {
		return exec.CommandContext(ctx, binary, append([]string{"stream", args[0], "--server", to.url, "--timeout", "10s"}, args[1:]...)...)
	}
	awaitMore()
	for _, rehearsal := range []*exec.Cmd{shoal("import", "--from", from.url, "ORDERS"), shoal("rm", "--force", "ORDERS")} {
		if output, err := rehearsal.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", rehearsal, err, output)
		}
	}

	command := shoal("import", "--from", from.url, "--cutover", "--wait", "ORDERS", "JOBS", "KEYS")
	keyboard, err := command.StdinPipe()
	must(t, err)
	screen, err := command.StderrPipe()
	must(t, err)
	must(t, command.Start())
	for lines := bufio.NewScanner(screen); lines.Scan(); {
		if t.Log(lines.Text()); strings.Contains(lines.Text(), "Press Enter") {
			awaitMore()
			io.WriteString(keyboard, "\n")
		}
	}
	must(t, command.Wait())
	stopLoad()
	load.Wait()
	for i, config := range configs {
		wantSameStream(t, config.Name, from, to)
		if ack, err := to.Publish(config.Name+".new", nil); err != nil || ack.Sequence <= acknowledged[i].Load() {
			t.Errorf("%s: got %+v, %v after sequence %d", config.Name, ack, err, acknowledged[i].Load())
		}
		_, err := to.worker(t, config.Name).Fetch(1)
		must(t, err)
	}
	if m, err := from.nc.Request("$JS.API.CONSUMER.INFO.ORDERS.worker", nil, testTimeout); err != nil || !strings.Contains(string(m.Data), `"paused":true`) {
		t.Errorf("the origin's consumer is not paused (%v)", err)
	}
	if testing.Short() {
		return
	}
	path, err := broker.Tool.Binary()
	must(t, err)
	back := &natsCLI{path, t.TempDir(), from.url}
	back.run(t, "u", "stream", "edit", "ORDERS", "--subjects", "ORDERS.*", "--force")
	back.run(t, "u", "consumer", "resume", "ORDERS", "worker", "--force")
	_, err = from.Publish("ORDERS.back", nil)
	must(t, err)
}
