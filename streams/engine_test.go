package streams

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"shoal/streams/api"
)

func TestRestart(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		s := r.create(api.StreamConfig{Name: "S", MaxBytes: 1 << 20})
		r.fill(s, 40)
		for name, inMemory := range map[string]bool{"kept": false, "~lost": true} {
			s.PutConsumer(name, &api.ConsumerConfig{MemoryStorage: inMemory}, time.Time{}, Position{}, nil)
			s.SetOrigin(name, 7, nil)
		}
		pass(0)
		s.Progress("kept", &Progress{Delivered: SeqPair{Consumer: 2, Stream: 2}, Sent: []Pending{{Seq: 1}, {Seq: 2}}, Acked: []uint64{1}}, nil)
		pass(lazyDelay)
		state, usage, consumers := fmt.Sprint(s.State(), s.Created()), r.Usage("A"), s.Consumers()
		equal(t, len(consumers[0].Position.Pending), 1)
		equal(t, r.Stats().Seals, 2)

		r.powerCut()
		r.verify("S", 40)
		s = r.Stream("A", "S")
		equal(t, fmt.Sprint(s.State(), s.Created()), state)
		equal(t, r.Usage("A"), usage)
		equal(t, fmt.Sprint(s.Origins(), s.Origin("kept"), len(s.Consumers())), "[kept] 7 1")
		equal(t, fmt.Sprint(s.Consumers()[0].Position), fmt.Sprint(consumers[0].Position))
	})
}

func TestNoNeedlessSyncs(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		s := r.create(api.StreamConfig{Name: "S"})
		pass(0)
		syncs := r.disk.Syncs()
		r.fill(r.create(api.StreamConfig{Name: "M", Storage: api.StorageMemory}), 30)
		r.verify("M", 30)
		r.do(s.Barrier)
		pass(time.Hour)
		equal(t, r.disk.Syncs(), syncs)
		r.powerCut()
		equal(t, r.Stream("A", "M"), nil)
	})
}

func TestNames(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		old, config := r.create(api.StreamConfig{Name: "S"}), api.StreamConfig{Name: "S", Storage: api.StorageMemory}
		equal(t, codeOf(Wait(func(done func(Result)) { r.CreateStream("A", &config, time.Time{}, done) })), api.CodeStreamNameInUse)
		r.do(old.Delete)
		equal(t, len(r.Accounts()), 0)
		equal(t, r.create(config), r.Streams("A")[0])
		equal(t, codeOf(r.publish(old, "s", "")), api.CodeStreamNotFound)
	})
}

func TestBurstSharesOneSync(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		s := r.create(api.StreamConfig{Name: "S"})
		pass(0)
		syncs, got := r.Stats().Syncs, ""
		p := r.NewPublisher(func(results []Result) {
			for _, result := range results {
				got += fmt.Sprint(string(result.Reply), result.Seq, " ")
			}
			got += "end"
		})
		for _, reply := range []string{"a", "", "bb", "c"} {
			p.Add(s, &Pub{Subject: []byte("s"), Reply: []byte(reply)})
		}
		check(t, r.Close())
		equal(t, got, "a1 bb3 c4 end")
		equal(t, r.Stats().Syncs, syncs+1)
		equal(t, codeOf(Wait(s.Delete)), api.CodeUnavailable)
		_, err := s.Get(1)
		equal(t, err, ErrClosed)
	})
}

func TestTransformAndRepublish(t *testing.T) {
	var got []string
	republish := func(list []Republished) {
		for _, r := range list {
			got = append(got, fmt.Sprint(r.Msg.Subject, " ", r.Msg.Seq, r.Prev))
		}
	}
	simulate(t, Options{OnRepublish: republish}, func(t *testing.T, r *rig) {
		s := r.create(api.StreamConfig{Name: "S", Republish: &api.Republish{}, SubjectTransform: &api.SubjectTransform{Dest: "in.>"}})
		r.publish(s, "a", "1")
		r.publish(s, "a", "2")
		m, err := s.Last("in.a")
		check(t, err)
		equal(t, string(m.Payload), "2")
		_, err = s.Next(1, "a")
		equal(t, errors.Is(err, ErrNoMessage), true)
		r.powerCut() // a replay must not republish
		equal(t, fmt.Sprint(got), "[in.a 1 0 in.a 2 1]")
	})
}

func TestAccountLimits(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		s := r.create(api.StreamConfig{Name: "S"})
		r.SetLimits("A", 0, 40)
		equal(t, codeOf(r.publish(s, "s", "")), 0)
		equal(t, codeOf(r.publish(s, "s", "")), api.CodeAccountResources)
		r.SetLimits("A", 0, -1)
		r.SetLimits("", 0, 40)
		equal(t, codeOf(r.publish(s, "s", "")), api.CodeInsufficientResources)
		r.powerCut()
		equal(t, r.Usage(""), Usage{Storage: 31, Streams: 1})
	})
}

func TestAtomicBatches(t *testing.T) {
	abandoned := make(chan string, 10)
	opts := Options{
		Batch:            BatchLimits{PerStream: 2, Msgs: 2},
		OnBatchAbandoned: func(_ *Stream, id, reason string) { abandoned <- id + " " + reason },
	}
	simulate(t, opts, func(t *testing.T, r *rig) {
		s := r.create(api.StreamConfig{Name: "S", AllowAtomic: true})
		for _, step := range []struct {
			id, seq, commit string
			code            api.Code
			stored          uint64
		}{
			{"a", "1", "", 0, 0}, {"b", "1", "", 0, 0}, {"c", "1", "", api.CodeAtomicTooMany, 0},
			{"a", "2", "1", 0, 2}, {"b", "2", "eob", 0, 3},
			{"c", "x", "", api.CodeAtomicSequenceMissing, 3}, {"c", "1", "yes", api.CodeAtomicCommitInvalid, 3},
			{"c", "1", "eob", api.CodeAtomicIncomplete, 3},
			{"d", "1", "", 0, 3}, {"d", "3", "1", api.CodeAtomicIncomplete, 3},
			{"e", "1", "", 0, 3}, {"e", "2", "", 0, 3}, {"e", "3", "1", api.CodeAtomicTooLarge, 3},
			{"f", "1", "", 0, 3},
		} {
			got := r.publish(s, "s", "", "Batch-Id: "+step.id, "Batch-Sequence: "+step.seq, "Batch-Commit: "+step.commit)
			committed := step.code == 0 && step.commit != ""
			if codeOf(got) != step.code || s.State().Msgs != step.stored || got.Staged != (step.code == 0 && !committed) || committed != (got.Batch == step.id) {
				t.Fatalf("%+v: got %+v and %d messages", step, got, s.State().Msgs)
			}
		}
		pass(10 * time.Second)
		equal(t, len(abandoned), 3)
		for _, want := range []string{"d incomplete", "e large", "f timeout"} {
			equal(t, <-abandoned, want)
		}
	})
}

func TestSchedulesSurviveRestart(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		s := r.create(api.StreamConfig{Name: "S", Subjects: []string{"*"}, AllowMsgSchedules: true, AllowRollup: true})
		r.publish(s, "a", "", "Schedule: @every 2s", "Schedule-Target: every")
		r.publish(s, "b", "", "Schedule: */20 * * * * *", "Schedule-Target: cron")
		r.publish(s, "c", "", "Schedule: @at "+time.Now().Add(50*time.Second).Format(time.RFC3339), "Schedule-Target: at")
		pass(45 * time.Second)
		r.powerCut()
		pass(16 * time.Second)
		equal(t, fmt.Sprint(r.Stream("A", "S").Subjects("")), "map[a:1 at:1 b:1 cron:3 every:30]")
	})
}

func TestClockJumpsExpireNothingEarly(t *testing.T) {
	const day = 24 * time.Hour
	for _, jumps := range [][2]time.Duration{{day, 0}, {-day, 0}, {day, -day}, {-day, day}, {day, day}} {
		var offset atomic.Int64
		simulate(t, Options{Now: func() time.Time { return time.Now().Add(time.Duration(offset.Load())) }}, func(t *testing.T, r *rig) {
			s := r.create(api.StreamConfig{Name: "S", MaxAge: time.Hour, DuplicateWindow: time.Hour, AllowMsgTTL: true})
			r.publish(s, "s", "", "Msg-Id: 1")
			r.publish(s, "s", "", "TTL: 30m")
			for _, jump := range jumps {
				offset.Add(int64(jump))
				pass(time.Minute)
				equal(t, r.publish(s, "s", "", "Msg-Id: 1").Duplicate, true)
			}
			r.powerCut()
			for _, step := range []struct{ minutes, msgs int }{{27, 2}, {5, 1}, {25, 1}, {7, 0}} {
				pass(time.Duration(step.minutes) * time.Minute)
				equal(t, int(r.Stream("A", "S").State().Msgs), step.msgs)
			}
		})
	}
}

func TestCompaction(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		s := r.create(api.StreamConfig{Name: "S"})
		r.fill(s, 150)
		before := r.Stats().FileBytes
		for i := range 9 {
			s.Purge(fmt.Sprint("s.", i), 0, 0, nil)
		}
		pass(3 * cleanupInterval)
		if after := r.Stats().FileBytes; after > before/2 {
			t.Fatalf("files shrank from %d to only %d bytes", before, after)
		}
		r.powerCut()
		r.verify("S", 15)
		r.do(r.Stream("A", "S").Delete)
		pass(cleanupInterval)
		equal(t, r.Stats().Files, 1)
	})
}

func TestOpenFilesAreLimited(t *testing.T) {
	simulate(t, Options{SealSize: 4096}, func(t *testing.T, r *rig) {
		s := r.create(api.StreamConfig{Name: "S"})
		r.fill(s, maxOpenFiles)
		r.verify("S", maxOpenFiles)
		equal(t, r.Stats().Files > maxOpenFiles, true)
		equal(t, len(s.replica.store.archive.open), maxOpenFiles)
	})
}
