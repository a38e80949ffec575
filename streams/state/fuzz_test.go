package state

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

const fullConfig = `{"subjects":["*"],"max_msgs_per_subject":3,"max_age":9000000000,"duplicate_window":5000000000,` +
	`"allow_msg_schedules":true,"allow_rollup_hdrs":true,"allow_msg_ttl":true,"allow_atomic":true,"subject_delete_marker_ttl":1000000000}`

// sampleLogs returns the records of each script, and further records that change the result.
func sampleLogs() (logs [][]byte, changes []byte) {
	for _, script := range scripts {
		log := AppendCreate(nil, "A", []byte("{"+script.config+"}"), 0)
		log = AppendPutConsumer(log, 1, "c", []byte(`{"filter_subject":"a"}`), 0, Position{Pending: []Pending{{Seq: 1}}})
		for line := range strings.Lines(script.steps[1:]) {
			step, _, _ := strings.Cut(strings.TrimSpace(line), " => ")
			log = append(log, recordOf(step)...)
		}
		logs = append(logs, log)
	}
	changes = AppendUpdate(recordOf("a|Incr: 1"), 1, []byte(fullConfig))
	changes = AppendProgress(changes, 1, "c", &Progress{Delivered: SeqPair{3, 3}, Sent: []Pending{{Seq: 2}}, Acked: []uint64{1}})
	changes = AppendPurge(AppendDeleteMsg(changes, 1, 2, true), 1, "a", 0, 1)
	return logs, AppendLimit(AppendSkipTo(append(changes, recordOf("a x")...), 1, 99), "A", 1000)
}

// A stored log must keep its outcome. If this test fails although the scripts are the same, the change needs a
// new format version.
func TestFormatIsStable(t *testing.T) {
	hash := sha256.New()
	logs, changes := sampleLogs()
	for _, log := range logs {
		r := newRig(t)
		for _, records := range [][]byte{log, changes} {
			r.apply(time.Second, records)
			r.restart(1)
			fmt.Fprint(hash, records, r.output.Seal.Checkpoint, r.sealed)
		}
	}
	equal(t, fmt.Sprintf("%.8x", hash.Sum(nil)), "10e1a2b8421c3042")
}

// Readers may hold a stream while its replica finds damage, and these calls cannot return an error.
func TestSummariesAfterFailedEntry(t *testing.T) {
	r := newRig(t)
	r.apply(0, append(AppendCreate(nil, "A", []byte("{}"), 0), recordOf("a x")...))
	r.restart()
	clear(r.sealed[1][0])
	equal(t, r.try(0, AppendSeal(nil, []uint64{1})) != nil, true)
	equal(t, r.stream().State().LastSeq, 1)
	equal(t, len(r.stream().Subjects(">")), 1)
}

// FuzzApply checks that entries are either malformed or lead to a state that can be read, sealed and restored.
func FuzzApply(f *testing.F) {
	logs, changes := sampleLogs()
	for _, log := range logs {
		f.Add(log, changes)
	}
	f.Fuzz(func(t *testing.T, first, second []byte) {
		r := newRig(t)
		for _, records := range [][]byte{first, second} {
			if err := r.try(time.Second, records); err != nil {
				equal(t, errors.Is(err, ErrMalformed) || errors.Is(err, ErrVersion), true) // A piece of a move has a version.
				return
			}
			r.restart(1)
		}
		if st := r.stream(); st != nil {
			r.run("wait 1h")
			equal(t, len(r.read(nil, 0)), int(st.msgs))
		}
	})
}

// FuzzHeaders checks that no message from a client can stop the state machine.
func FuzzHeaders(f *testing.F) {
	for _, script := range scripts {
		for line := range strings.Lines(script.steps[1:]) {
			step, _, _ := strings.Cut(strings.TrimSpace(line), " => ")
			p := parsePub(step)
			f.Add(p.Header, p.Payload, script.name == "counters", strings.HasPrefix(step, "copy"))
		}
	}
	f.Fuzz(func(t *testing.T, header, payload []byte, counter, copied bool) {
		r, config := newRig(t), fullConfig
		if counter {
			config = `{"allow_msg_counter":true,"allow_atomic":true}`
		}
		p, due := Pub{Subject: []byte("a"), Header: header, Payload: payload, Copy: copied}, FirstDue(header, epoch)
		r.apply(0, AppendPublish(AppendCreate(nil, "A", []byte(config), 0), 1, &p, due))
		r.restart()
		r.run("wait 6s")
		r.apply(0, AppendAtomic(AppendPublish(nil, 1, &p, due), 1, []Pub{p, p}, []int64{due, due}))
		r.run("wait 1h")
	})
}

// FuzzRestore checks that no checkpoint and no index file causes a panic.
func FuzzRestore(f *testing.F) {
	logs, changes := sampleLogs()
	for _, log := range logs {
		r := newRig(f)
		r.apply(0, AppendSeal(log, nil))
		f.Add(r.output.Seal.Checkpoint, r.output.Seal.Index)
	}
	f.Fuzz(func(t *testing.T, checkpoint, index []byte) {
		s, err := Restore(checkpoint, testArchive{1: {index, make([]byte, 4096)}})
		if err != nil {
			return
		}
		for _, st := range s.Streams() {
			st.State()
			st.Consumers()
			st.Deleted(10)
			st.ReadSeqs(new(Batch), st.LastSeq("a"), 2, 3)
			if c, err := st.NewCursor(CursorOptions{Filters: []string{"*"}, LastPerSubjectUpTo: 3}); err == nil {
				c.Read(new(Batch), 0, 0)
			}
		}
		entry := AppendSeal(append(NewEntry(nil), changes...), slices.Collect(maps.Keys(s.files)))
		Stamp(entry, epoch+int64(time.Minute), 1)
		s.Apply(entry, new(Output))
	})
}

func describeAll(s *State) string {
	text := fmt.Sprint(s.Usage("A"))
	for _, st := range s.Streams() {
		var b Batch
		err := st.Read(&b, nil, 0, 0, 0)
		text += fmt.Sprint(st.State(), b.Msgs, err, st.Subjects(">"), st.ids.queue, st.ttls.heap, st.ConsumerCount())
	}
	return text
}

// FuzzImage checks that no image causes a panic. Its seeds check that a restored state goes on like its original.
func FuzzImage(f *testing.F) {
	logs, changes := sampleLogs()
	apply := func(s *State, records []byte, after time.Duration) {
		entry := append(NewEntry(nil), records...)
		Stamp(entry, epoch+int64(after), 0)
		s.Apply(entry, new(Output))
	}
	for _, log := range logs {
		for _, first := range [][]byte{nil, changes, AppendDeleteMsg(nil, 1, 2, false), AppendPurge(nil, 1, "", 0, 0)} {
			s, to := New(nil), new(Copy)
			s.chunkRows = 3
			apply(s, log, 0)
			copier := s.NewCopier()
			copier.BeginPass()
			part := copier.Part(nil, 1)
			if apply(s, first, 0); part == nil {
				part = []byte{version}
			} else if rest := copier.Part(nil, 1<<20); rest != nil {
				part = append(part, rest[1:]...)
			}
			f.Add(part, copier.Image())
			equal(f, to.Add(part), nil)
			restored, err := to.Finish(copier.Image())
			equal(f, err, nil)
			restored.chunkRows = s.chunkRows
			for _, after := range []time.Duration{0, 6 * time.Second} {
				apply(s, changes, after)
				apply(restored, changes, after)
				equal(f, describeAll(restored), describeAll(s))
			}
		}
	}
	f.Fuzz(func(t *testing.T, part, image []byte) {
		var to Copy
		to.Add(part)
		if s, err := to.Finish(image); err == nil {
			describeAll(s)
			apply(s, changes, time.Minute)
		}
	})
}
