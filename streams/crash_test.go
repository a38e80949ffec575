package streams

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shoal/streams/api"
	"shoal/streams/disk"
)

var histories = flag.Int("histories", 12, "number of histories in TestCrashes")

// history runs random work and faults, and remembers what the engine has promised. The seed decides the work and
// the faults. The interleaving of the replica and the sealer is up to the scheduler.
type history struct {
	*rig
	random *rand.Rand
	offset atomic.Int64 // of the wall clock
	number uint64       // of the last message

	mu      sync.Mutex // guards the ledgers against callbacks
	ledgers map[string]*ledger
}

type ledger struct {
	numbers map[uint64]uint64 // of the acknowledged or read messages, by sequence
	refused map[uint64]bool   // numbers
	doomed  map[uint64]bool   // sequences whose removal was proposed; true once it is confirmed
	last    uint64
}

var crashStreams = []api.StreamConfig{
	{Name: "log", MaxAge: 20 * time.Hour, Compression: api.CompressionS2},
	{Name: "queue", Retention: api.RetentionWorkQueue},
	{Name: "counter", AllowMsgCounter: true, MaxMsgsPerSubject: 1}, // a replay reads its sealed messages
}

func crashPayload(number uint64) string { return payloadOf(number)[:8+number*997%2900] }

func runHistory(t *testing.T, seed uint64, droppedSync string) (err error) {
	synctest.Test(t, func(t *testing.T) {
		h := &history{random: rand.New(rand.NewPCG(seed, 0)), ledgers: map[string]*ledger{}}
		h.rig = newRig(t, seed, Options{SealSize: 32 << 10, Now: func() time.Time { return time.Now().Add(time.Duration(h.offset.Load())) }})
		for _, config := range crashStreams {
			s := h.create(config)
			h.do(func(done func(Result)) {
				s.PutConsumer("c", &api.ConsumerConfig{AckPolicy: api.AckExplicit}, time.Time{}, Position{}, done)
			})
			h.ledgers[config.Name] = &ledger{numbers: map[uint64]uint64{}, refused: map[uint64]bool{}, doomed: map[uint64]bool{}}
		}
		if droppedSync != "" {
			h.disk.DropSyncs(droppedSync)
		}
		for life := 0; life < 8 && err == nil; life++ {
			err = h.live()
		}
	})
	return err
}

// live works until a crash, restarts the engine and audits it.
func (h *history) live() error {
	fault := h.random.IntN(6)
	switch fault {
	case 0, 1:
		h.disk.FailAfter(h.random.IntN(80))
	case 2:
		h.disk.SetCapacity(h.disk.Used() + h.random.Int64N(300<<10))
	case 3:
		h.offset.Add(int64(24*time.Hour) * (2*h.random.Int64N(2) - 1))
		h.do(func(done func(Result)) { h.Stream("A", "log").SetOrigin("o", 1, done) }) // logs the jump
	}
	for step := range 20 {
		if h.work(); fault == 4 && step == 12 {
			h.disk.FailSync()
		}
		if fault == 5 && step == 8 {
			h.disk.SetCapacity(h.disk.Used())
		}
		if h.random.IntN(8) == 0 {
			time.Sleep(cleanupInterval)
		}
		Wait(h.Stream("A", "log").Barrier)
	}
	if err := h.Err(); err != nil && (fault == 2 || fault == 3 || fault == 5) {
		return fmt.Errorf("stopped without a reason: %w", err)
	}
	h.work()
	h.crash()
	if h.random.IntN(3) == 0 {
		h.disk.FailAfter(h.random.IntN(12))
		h.open()
		synctest.Wait()
		h.crash()
	}
	if h.random.IntN(4) == 0 {
		if err := h.flipBit(); err != nil {
			return err
		}
	}
	if err := h.open(); err != nil {
		return err
	}
	h.disk.SetCapacity(-1)
	pass(time.Second)
	if h.Stats().Full {
		return errors.New("the disk still counts as full")
	}
	return h.audit()
}

func (h *history) crash() {
	if h.random.IntN(3) == 0 {
		h.disk.Kill()
	} else {
		h.disk.PowerCut()
	}
	h.Close()
}

// flipBit damages a copy of the disk. The engine must either report that or keep all its promises.
func (h *history) flipBit() error {
	names, _ := h.disk.FS().List()
	names = slices.DeleteFunc(names, func(name string) bool { return len(h.disk.Bytes(name)) == 0 })
	other := &history{rig: h.clone(), ledgers: map[string]*ledger{}}
	for name, l := range h.ledgers {
		other.ledgers[name] = &ledger{maps.Clone(l.numbers), l.refused, maps.Clone(l.doomed), l.last}
	}
	other.disk.FlipBit(names[h.random.IntN(len(names))], h.random.Int64())
	err := other.open()
	if err == nil {
		err = other.audit()
		other.Close()
	}
	if errors.Is(err, disk.ErrDamaged) {
		return nil
	}
	return err
}

func (h *history) work() {
	h.mu.Lock()
	name := crashStreams[h.random.IntN(len(crashStreams))].Name
	s, l := h.Stream("A", name), h.ledgers[name]
	var doomed []uint64
	if name != "counter" && h.random.IntN(3) == 0 {
		for seq := uint64(1); seq <= l.last; seq++ {
			if !l.doomed[seq] && h.random.IntN(3) > 0 {
				doomed, l.doomed[seq] = append(doomed, seq), false
			}
		}
	}
	h.mu.Unlock()
	for _, seq := range doomed {
		confirm := func(r Result) {
			h.mu.Lock()
			defer h.mu.Unlock()
			l.doomed[seq] = l.doomed[seq] || r.Err == nil
		}
		if name == "queue" {
			s.Progress("c", &Progress{Acked: []uint64{seq}}, confirm)
		} else {
			s.DeleteMsg(seq, seq%8 == 0, confirm)
		}
	}

	p := h.NewPublisher(func(results []Result) {
		h.mu.Lock()
		defer h.mu.Unlock()
		for _, r := range results {
			number, _ := strconv.ParseUint(string(r.Reply), 10, 64)
			if r.Err != nil {
				l.refused[number] = r.Err.Code != api.CodeUnavailable
				continue
			}
			if r.Seq != l.last+1 {
				h.t.Errorf("%s: sequence %d follows %d", name, r.Seq, l.last)
			}
			l.numbers[r.Seq], l.last = number, r.Seq
		}
	})
	for range h.random.IntN(10) {
		h.number++
		m := Pub{Subject: fmt.Append(nil, "s.", h.number%3), Reply: fmt.Append(nil, h.number), Payload: []byte(crashPayload(h.number))}
		if name == "counter" {
			m.Subject, m.Header, m.Payload = []byte("n"), api.AppendHeader(nil, api.HeaderIncr, "1"), nil
		}
		p.Add(s, &m)
	}
	p.Flush()
}

func (h *history) audit() error {
	for name, l := range h.ledgers {
		s := h.Stream("A", name)
		if s == nil || s.State().LastSeq < l.last || len(s.Consumers()) != 1 {
			return fmt.Errorf("%s: the stream, its end or its consumer is lost", name)
		}
		l.last = s.State().LastSeq
		var b Batch
		if err := s.Read(&b, nil, 0, 0, 0); err != nil {
			return err
		}
		if name == "counter" {
			if l.last > 0 && (len(b.Msgs) != 1 || string(b.Msgs[0].Payload) != fmt.Sprintf(`{"val":"%d"}`, l.last)) {
				return fmt.Errorf("the counter is %v after %d increments", b.Msgs, l.last)
			}
			continue
		}
		var prev uint64
		found := map[uint64]bool{}
		for _, m := range b.Msgs {
			text, _, _ := strings.Cut(string(m.Payload), " ")
			number, _ := strconv.ParseUint(text, 10, 64)
			want, known := l.numbers[m.Seq]
			if known && number != want || number <= prev || l.refused[number] || l.doomed[m.Seq] ||
				string(m.Payload) != crashPayload(number) || m.Subject != fmt.Sprint("s.", number%3) {
				return fmt.Errorf("%s: message %d (number %d) is wrong, out of order, refused or removed", name, m.Seq, number)
			}
			l.numbers[m.Seq], found[m.Seq], prev = number, true, number
		}
		for seq := uint64(1); seq <= l.last; seq++ {
			if _, doomed := l.doomed[seq]; !found[seq] && !doomed {
				return fmt.Errorf("%s: message %d is lost", name, seq)
			} else if !found[seq] {
				l.doomed[seq] = true
			}
		}
	}
	return nil
}

func TestCrashes(t *testing.T) {
	for seed := range uint64(*histories) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { check(t, runHistory(t, seed, "")) })
	}
}

func TestCrashesRevealMissingSync(t *testing.T) {
	for seed := range uint64(100) {
		if runHistory(t, seed, "Commit Sync") != nil {
			return
		}
	}
	t.Fatal("no history failed although sealed files were not synced")
}
