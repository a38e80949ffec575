package jetstream_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"shoal/node"
	"shoal/node/jetstream"
	"shoal/node/jetstream/intake"
	"shoal/node/jetstream/suspension"
	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/disk/disktest"
	"shoal/streams/state"
	"shoal/wire/wiretest"
)

var record = flag.Bool("record", false, "record the suspended streams as test data of this release")

const decades = "1000000000000000000"

// beginWork leaves all kinds of work unfinished. None of it expires.
func beginWork(s *server, storage string) reader {
	r := s.newReader(`,"storage":"`+storage+`","allow_batched":true,"allow_atomic":true,"duplicate_window":`+decades, "")
	r.send("S.a", r.reply, "first", "Nats-Msg-Id: once")
	r.want(`"seq":1`)
	r.configure(`,"filter_subject":"S.a","priority_groups":["g"],"priority_policy":"pinned_client","priority_timeout":` + decades + `,"ack_wait":` + decades)
	r.pull(`{"batch":2,"group":"g"}`, "first")
	r.subscribe("watch", "")
	r.do("$JS.API.CONSUMER.CREATE.S.W", `{"stream_name":"S","config":{"name":"W","deliver_subject":"watch","ack_policy":"none","filter_subject":"S.a","mem_storage":true}}`)
	r.want("first")
	r.send("S.b", r.reply, "", "Nats-Batch-Id: atomic", "Nats-Batch-Sequence: 1")
	r.want("")
	r.send("S.b", "r.fast.1.fail.1.0.$FI", "")
	r.want(`"ack","seq":0`, `"ack","seq":1`)
	return r
}

// endWork sends the messages that finish the work of beginWork.
func endWork(r reader) {
	r.send("S.b", r.reply, "", "Nats-Msg-Id: once")
	r.send("S.b", r.reply, "", "Nats-Batch-Id: atomic", "Nats-Batch-Sequence: 2", "Nats-Batch-Commit: 1")
	r.send("S.b", "r.fast.1.fail.2.2.$FI", "")
	r.send(ackSubject(1), "", "")
	r.send("S.a", "", "second")
	r.call("STREAM.MSG.GET.S", `{"seq":1}`)
	check(r.t, r.Flush())
}

// wantWork checks the responses to endWork, whose order is not defined.
func wantWork(t testing.TB, next func() string) {
	t.Helper()
	want := []string{`"seq":1,"duplicate"`, `"seq":4,"batch":"atomic","count":2`, `"seq":5,"batch":"fast","count":2`, `"data":"Zmlyc3Q="`, "second", "second"}
	for len(want) > 0 {
		got := next()
		i := slices.IndexFunc(want, func(text string) bool { return strings.Contains(got, text) })
		if i < 0 {
			t.Fatalf("got %s, want one of %q", got, want)
		}
		want = slices.Delete(want, i, i+1)
	}
}

// suspended is all that goes to the new process.
type suspended struct {
	Parts       [][]byte
	Draft, Held []byte
}

func (s *server) suspend() (u *suspension.Suspension, sent suspended, err error) {
	u, sent.Draft, err = s.JetStream().Suspend(s.t.Context(), func(part []byte) error {
		sent.Parts = append(sent.Parts, slices.Clone(part))
		return nil
	})
	return u, sent, err
}

// bareHost runs a service without a node.
type bareHost struct{}

func (bareHost) Name() string                                { return "bare" }
func (bareHost) ID() string                                  { return "bare" }
func (bareHost) ClusterName() string                         { return "" }
func (bareHost) Logger() *slog.Logger                        { return slog.New(slog.DiscardHandler) }
func (bareHost) Accounts() ([]pubsub.AccountOptions, string) { return nil, "$SYS" }
func (bareHost) AwaitTurn(context.Context)                   {}
func (bareHost) Mesh() jetstream.Mesh                        { return nil }

// inherit returns a service on a new broker that has taken over. An empty dir stands for an empty store.
func inherit(t testing.TB, dir string, sent suspended) (*pubsub.Broker, *jetstream.Service, error) {
	n, err := node.New(node.Options{})
	check(t, err)
	broker := n.Broker()
	o := jetstream.Options{Enabled: true, StoreDir: dir}
	if dir == "" {
		o.FS = disktest.New(1).FS()
	}
	service, err := jetstream.New(broker, bareHost{}, o)
	check(t, err)
	t.Cleanup(service.Abandon)
	for _, part := range sent.Parts {
		if err := service.AddMemory(part); err != nil {
			return nil, nil, err
		}
	}
	heir, err := service.Prepare(sent.Draft)
	if err == nil {
		err = heir.Inherit(sent.Held)
	}
	return broker, service, err
}

// continueWork checks that another service finishes the work.
func continueWork(t *testing.T, dir string, sent suspended) {
	broker, service, err := inherit(t, dir, sent)
	check(t, err)
	client, err := broker.NewLocal(pubsub.LocalOptions{Account: node.GlobalAccount})
	check(t, err)
	defer client.Close()
	responses, ended := make(chan string, 100), make(chan error)
	for _, subject := range []string{"r.>", "watch"} {
		_, err := client.Subscribe(pubsub.LocalSubscription{Subject: subject, Handle: func(m *pubsub.Message) { responses <- string(m.Header) + string(m.Payload) }})
		check(t, err)
	}
	go func() { ended <- service.Run(t.Context()) }()
	t.Cleanup(func() { check(t, <-ended) })
	wantWork(t, func() string {
		select {
		case text := <-responses:
			return text
		case <-time.After(wiretest.Timeout):
			return "nothing"
		}
	})
}

func TestSuspendedWorkGoesOn(t *testing.T) {
	for _, storage := range []string{"file", "memory"} {
		for name, reason := range map[string]error{"failure": errors.New("failed"), "success": suspension.ErrReleased} {
			t.Run(storage+" "+name, func(t *testing.T) {
				list, _ := startOnDisk(t, 1)
				r := beginWork(list[0], storage)
				pinned := r.info().PriorityGroups[0].PinnedID
				u, sent, err := list[0].suspend()
				check(t, err)
				endWork(r)
				sent.Held = u.Held()
				if u.End(reason); reason == suspension.ErrReleased {
					continueWork(t, list[0].options.JetStream.StoreDir, sent)
				} else {
					wantWork(t, r.next)
					if r.shows("2/6 1/1 1 0 0"); r.info().PriorityGroups[0].PinnedID != pinned {
						t.Error("the client has lost its pin")
					}
				}
				if check(t, r.Flush()); len(r.inbox) > 0 {
					t.Errorf("got %s in addition", r.next())
				}
				if data, _ := json.Marshal(sent); *record && storage == "memory" {
					check(t, os.WriteFile("testdata/suspended/"+node.Version+".json", data, 0o644))
				}
			})
		}
	}
}

func eachRecording(t testing.TB, use func(sent suspended)) {
	paths, _ := filepath.Glob("testdata/suspended/*.json")
	if !slices.Contains(paths, "testdata/suspended/"+node.Version+".json") {
		t.Fatal("this release has no recording; run TestSuspendedWorkGoesOn with -record")
	}
	for _, path := range paths {
		var sent suspended
		data, err := os.ReadFile(path)
		check(t, cmp.Or(err, json.Unmarshal(data, &sent)))
		use(sent)
	}
}

func TestWorkOfEachReleaseGoesOn(t *testing.T) {
	eachRecording(t, func(sent suspended) { continueWork(t, "", sent) })
}

func FuzzSuspension(f *testing.F) {
	eachRecording(f, func(sent suspended) {
		var memory streams.Memory
		check(f, memory.Add(sent.Parts[0]))
		heir, err := suspension.NewHeir(sent.Draft, &memory)
		check(f, err)
		f.Add(sent.Parts[0], sent.Draft, sent.Held, (&suspension.Succession{Streams: heir.Accounts[0].Streams}).Encode())
	})
	f.Fuzz(func(t *testing.T, part, draft, held, succession []byte) {
		inherit(t, "", suspended{[][]byte{part}, draft, held})
		suspension.ParseSuccession(succession)
	})
}

func wantError(t testing.TB, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want an error with %q", err, text)
	}
}

func TestNewProcessRefusesStreams(t *testing.T) {
	dir, image := t.TempDir(), slices.Clip(state.New(nil).NewCopier().Image())
	for text, draft := range map[string][]byte{
		"truncated":            {1},
		"use a newer program":  (&suspension.State{Format: streams.Format + 1}).Draft(image),
		"the memory streams":   new(suspension.State).Draft([]byte{99}),
		"store_dir":            (&suspension.State{StoreDir: dir}).Draft(image),
		"cannot use the store": (&suspension.State{StoreDir: filepath.Join(dir, "streams")}).Draft(image),
	} {
		_, _, err := inherit(t, dir, suspended{Draft: draft})
		wantError(t, err, text)
	}
	_, _, err := inherit(t, "", suspended{Draft: (&suspension.State{Domain: "d"}).Draft(image)})
	wantError(t, err, "jetstream.domain")
}

func TestRestorePreventsSuspension(t *testing.T) {
	s := startServer(t)
	c := s.connect("")
	c.call("STREAM.RESTORE.S", `{"config":{"name":"S"}}`, "deliver_subject")
	_, _, err := s.suspend()
	wantError(t, err, "a backup or restore of a stream is running")
	c.create("T", "")
}

func TestFloodEndsSuspension(t *testing.T) {
	s := startServer(t)
	r := s.newReader(`,"storage":"memory","max_msgs":1`, "")
	u, sent, err := s.suspend()
	check(t, err)
	for i, payload := 0, make([]byte, intake.FullSize/32); i < 32; i++ {
		check(t, r.Publish("S.a", payload))
	}
	r.ask("S.a", "", `"seq":33`)
	sent.Held = u.Held()
	_, _, err = inherit(t, "", sent)
	wantError(t, err, context.Cause(u).Error())
}

func TestHangingDiskEndsSuspension(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	r := beginWork(s, "file")
	r.create("M", `,"storage":"memory"`)
	resume := sync.OnceFunc(s.disk.Hang())
	defer resume()
	r.send(ackSubject(1), "", "")
	check(t, r.Flush())
	_, _, err := s.suspend()
	wantError(t, err, "check the disk")
	endWork(r)
	resume()
	wantWork(t, r.next)
	r.ask("M.a", "", `"seq":1`)
}
