package streams

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"shoal/streams/api"
	"shoal/streams/disk"
	"shoal/streams/state"
)

func TestFullDisk(t *testing.T) {
	for name, fill := range map[string]func(*rig, *Stream){
		"by the stream": func(r *rig, s *Stream) {
			r.disk.SetCapacity(r.disk.Used() + 500<<10)
			for seq := s.State().LastSeq + 1; seq < 1000 && r.publish(s, fmt.Sprint("s.", seq%10), payloadOf(seq)).Err == nil; seq++ {
				pass(0)
			}
			r.disk.SetCapacity(r.disk.Used() + 64<<10)
		},
		"by another program": func(r *rig, _ *Stream) { r.disk.SetCapacity(r.disk.Used()) },
	} {
		t.Run(name, func(t *testing.T) {
			var reports atomic.Int32
			simulate(t, Options{OnFull: func() { reports.Add(1) }}, func(t *testing.T, r *rig) {
				s := r.create(api.StreamConfig{Name: "S"})
				r.fill(s, 120)
				fill(r, s)
				pass(time.Second)
				equal(t, codeOf(r.publish(s, "s", payloadOf(0))), api.CodeInsufficientResources)
				equal(t, r.Stats().Full, true)
				equal(t, reports.Load(), 1)
				n := s.State().Msgs

				r.powerCut()
				r.verify("S", int(n))
				s = r.Stream("A", "S")
				r.do(func(done func(Result)) { s.PutConsumer("c", &api.ConsumerConfig{}, time.Time{}, Position{}, done) })
				for seq := range n {
					result := Wait(func(done func(Result)) { s.Progress("c", &Progress{Delivered: SeqPair{Stream: seq + 1}}, done) })
					if pass(0); result.Err != nil && (seq < 15 || name == "by the stream") {
						t.Fatalf("acknowledgement %d: %v", seq, result.Err)
					}
				}
				r.do(func(done func(Result)) { s.Purge("", 0, 5, done) })
				pass(time.Second)
				equal(t, r.Stats().Full, false)
				r.fill(s, 5)
				r.powerCut()
				r.verify("S", 10)
				equal(t, r.Stream("A", "S").Consumers()[0].Position.Delivered.Stream, n)
			})
		})
	}
}

func TestHangingDisk(t *testing.T) {
	simulate(t, Options{MaxQueued: 10_000}, func(t *testing.T, r *rig) {
		s, memory := r.create(api.StreamConfig{Name: "S"}), r.create(api.StreamConfig{Name: "M", Storage: api.StorageMemory})
		pass(0)
		resume := r.disk.Hang()
		var acked atomic.Int64
		p := r.NewPublisher(func(results []Result) { acked.Add(int64(len(results))) })
		var added int64
		for ; added < 100 && p.Add(s, &Pub{Subject: []byte("s"), Reply: []byte("r"), Payload: make([]byte, 1000)}) == nil; added++ {
			p.Flush()
			pass(time.Second)
		}
		equal(t, codeOf(r.publish(s, "s", "")), api.CodeTooManyRequests)
		equal(t, r.Stats().Stalled > time.Second, true)
		equal(t, acked.Load(), 0)
		equal(t, s.State().Msgs, 0)
		r.fill(memory, 1)
		resume()
		r.do(s.Barrier)
		equal(t, acked.Load(), added)
	})
}

func TestFailedSyncStopsEngine(t *testing.T) {
	var failures atomic.Int32
	simulate(t, Options{OnFailure: func(error) { failures.Add(1) }}, func(t *testing.T, r *rig) {
		s := r.create(api.StreamConfig{Name: "S"})
		pass(0)
		r.disk.FailSync()
		for range 2 {
			equal(t, codeOf(r.publish(s, "s", "")), api.CodeUnavailable)
		}
		equal(t, failures.Load(), 1)
		equal(t, s.State().Msgs, 0)
	})
}

func TestUnusableFiles(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		other := newRig(t, 2, Options{})
		other.fill(other.create(api.StreamConfig{Name: "T", FirstSeq: 50}), 20)
		r.fill(r.create(api.StreamConfig{Name: "S"}), 20)
		check(t, r.Close())
		expect := func(c *rig, fault, name string, kind error) {
			before, err := c.names(), c.open()
			if err == nil {
				c.Close()
			}
			if err == nil || !strings.Contains(err.Error(), name) || strings.Contains(err.Error(), "\n") || kind != nil && !errors.Is(err, kind) {
				t.Errorf("%s %s: got error %v", fault, name, err)
			}
			if after := c.names(); slices.ContainsFunc(before, func(name string) bool { return !slices.Contains(after, name) }) {
				t.Errorf("%s %s: the files %v became %v", fault, name, before, after)
			}
		}
		for _, name := range []string{"journal", fileID{1, dataFile}.name(FileGroup), fileID{1, indexFile}.name(FileGroup), fileID{1, checkpointFile}.name(FileGroup)} {
			data := r.disk.Bytes(name)
			for fault, damage := range map[string]func(*rig){
				"missing":   func(c *rig) { c.disk.FS().Remove(name) },
				"empty":     func(c *rig) { c.disk.Put(name, nil) },
				"truncated": func(c *rig) { c.disk.Put(name, data[:len(data)/2]) },
				"flipped":   func(c *rig) { c.disk.FlipBit(name, int64(8*len(data)-1)) },
				"foreign":   func(c *rig) { c.disk.Put(name, other.disk.Bytes(name)) },
			} {
				c := r.clone()
				damage(c)
				expect(c, fault, name, nil)
			}
		}

		c := r.clone()
		c.disk.Put(fileID{9, dataFile}.name(FileGroup), []byte("x"))
		expect(c, "newer", fileID{9, dataFile}.name(FileGroup), disk.ErrForeign)

		c = r.clone()
		for _, name := range c.names() {
			if strings.HasPrefix(name, "journal") {
				c.disk.FS().Remove(name)
			}
		}
		expect(c, "without", "journal", disk.ErrDamaged)

		c = r.clone()
		check(t, c.open())
		Wait(func(done func(Result)) {
			c.Stream("A", "S").propose(ordinary, done, func(b []byte, _ uint64) []byte { b[0]++; return state.AppendNothing(b) })
		})
		c.Close()
		expect(c, "future", "journal", disk.ErrVersion)
	})
}

func TestUnknownFileIsMovedAside(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		r.disk.Put("g1-stray", []byte("precious"))
		r.powerCut()
		name := r.names()[slices.IndexFunc(r.names(), func(name string) bool { return strings.Contains(name, "stray") })]
		equal(t, name != "g1-stray", true)
		equal(t, string(r.disk.Bytes(name)), "precious")
	})
}

func TestLockedStore(t *testing.T) {
	r := newRig(t, 1, Options{Dir: t.TempDir()})
	r.publish(r.create(api.StreamConfig{Name: "S"}), "s.1", payloadOf(1))
	equal(t, errors.Is(r.open(), disk.ErrLocked), true)
	check(t, r.Close())
	check(t, r.open())
	r.verify("S", 1)
}

func TestDamageIsNeverSkipped(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		s, name := r.create(api.StreamConfig{Name: "S"}), fileID{1, dataFile}.name(FileGroup)
		r.fill(s, 20)
		r.disk.FlipBit(name, 8*14000)
		r.disk.FlipBit(fileID{1, checkpointFile}.name(FileGroup), 100) // a new seal replaces it
		s.DeleteMsg(10, true, nil)                                     // must not lead to a compaction
		pass(time.Minute)
		equal(t, fmt.Sprint(r.Stats().Damaged), fmt.Sprint([]string{r.disk.FS().Path(name)}))
		r.powerCut()

		c, err := r.Stream("A", "S").NewCursor(CursorOptions{})
		check(t, err)
		var b Batch
		for _, want := range []string{"4 15 false", "0 15 true", "0 15 true"} {
			pending, err := c.Read(&b, 0, 0)
			equal(t, fmt.Sprint(len(b.Msgs), pending, errors.Is(err, disk.ErrDamaged)), want)
		}
		r.disk.FlipBit(name, 8*14000)
		_, err = c.Read(&b, 0, 0)
		check(t, err)
		equal(t, len(b.Msgs), 15)

		pass(2 * scrubInterval)
		equal(t, len(r.Stats().Damaged), 0)
		equal(t, slices.Contains(r.names(), name), false) // the erased message is gone now
		r.verify("S", 19)
	})
}

// A reader runs while files are sealed, compacted and deleted.
func TestConcurrentReads(t *testing.T) {
	r := newRig(t, 1, Options{SealSize: 16 << 10})
	s := r.create(api.StreamConfig{Name: "S", MaxMsgs: 30})
	var stop atomic.Bool
	var readers sync.WaitGroup
	defer readers.Wait()
	defer stop.Store(true)
	readers.Go(func() {
		for b := new(Batch); !stop.Load(); runtime.Gosched() {
			err := s.Read(b, nil, 0, 8, 0)
			if r.Stats(); err != nil || slices.ContainsFunc(b.Msgs, func(m Msg) bool { return string(m.Payload) != payloadOf(m.Seq) }) {
				t.Errorf("wrong messages, error %v", err)
				return
			}
		}
	})
	for seq := uint64(1); seq < 300; seq++ {
		equal(t, r.publish(s, "s", payloadOf(seq)).Seq, seq)
		if seq%7 == 0 {
			s.DeleteMsg(seq-20, true, nil)
		}
	}
}

func FuzzManifest(f *testing.F) {
	f.Add(manifest{{ID: fileID{1, dataFile}, Size: 9, Obsolete: true}, {ID: fileID{2, checkpointFile}}}.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := parseManifest(b)
		if err != nil || m == nil {
			return
		}
		again, err := parseManifest(m.encode())
		check(t, err)
		equal(t, bytes.Equal(again.encode(), m.encode()), true)
		for _, l := range m {
			_, id, _ := parseFileName(l.ID.name(FileGroup))
			equal(t, id, l.ID)
		}
	})
}
