package state

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"shoal/streams/api"
)

// model is a stream as a plain list. It runs beside three states: one that seals and is read, one in memory, and
// one that restarts at every seal and is never read. The first and the last must write the same bytes.
type model struct {
	rigs      [3]*rig
	config    api.StreamConfig
	now       int64
	last      uint64
	msgs      []modelMsg
	consumers map[string]*modelConsumer
	cursors   []*modelCursor
}

type modelMsg struct {
	Msg
	ttl time.Duration
}

type modelConsumer struct {
	filter    filter
	delivered uint64
	pending   map[uint64]bool
}

type modelCursor struct {
	real    [2]*Cursor
	filter  filter
	next    uint64
	upTo    uint64
	initial []uint64
}

var (
	modelSubjects = []string{"a.x", "a.y", "b.x", "b.y", "c"}
	anyFilter     = rapid.SampledFrom([]filter{nil, {"a.x"}, {"a.*"}, {"*.y"}, {"c", "b.x"}, {"a.>", "*.x"}, {"none.*"}})
)

func pick[T any](t *rapid.T, values ...T) T { return rapid.SampledFrom(values).Draw(t, "") }

func TestModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := &model{rigs: [3]*rig{newRig(t), newRig(t), newRig(t)}, now: epoch, consumers: map[string]*modelConsumer{}}
		m.rigs[1].use(New(nil))
		m.config = api.StreamConfig{AllowRollup: true, AllowMsgTTL: true, Retention: pick[api.Retention](t, 0, 0, 1, 2)}
		m.apply(t, 0, AppendCreate(nil, "A", toJSON(m.config), 0))
		m.ToggleConsumer(t)
		actions := rapid.StateMachineActions(m)
		actions["Publish2"], actions["Publish3"] = m.Publish, m.Publish
		t.Repeat(actions)
		m.Seal(t)
	})
}

func (m *model) apply(t *rapid.T, after time.Duration, records []byte) Result {
	var results [3]Result
	for i, r := range m.rigs {
		results[i] = r.apply(after, records)
		equal(t, fmt.Sprint(results[i]), fmt.Sprint(results[0]))
	}
	m.now += int64(after)
	m.expire()
	return results[0]
}

func (m *model) anySeq(t *rapid.T) uint64 {
	return m.last + 2 - rapid.Uint64Range(0, m.last+2).Draw(t, "")
}

func (m *model) drop(f func(modelMsg) bool) { m.msgs = slices.DeleteFunc(m.msgs, f) }

func (m *model) matching(f filter, from uint64) []modelMsg {
	return slices.DeleteFunc(slices.Clone(m.msgs), func(x modelMsg) bool { return x.Seq < from || !f.matches(x.Subject) })
}

func (m *model) size() (n uint64) {
	for _, x := range m.msgs {
		n += uint64(30 + len(x.Subject) + len(x.Header) + min(len(x.Header), 4) + len(x.Payload))
	}
	return n
}

func (m *model) isUnwanted(x modelMsg) bool {
	for _, c := range m.consumers {
		if c.filter.matches(x.Subject) && (x.Seq > c.delivered || c.pending[x.Seq]) {
			return false
		}
	}
	return m.config.Retention == api.RetentionInterest
}

func (m *model) expire() {
	m.drop(func(x modelMsg) bool {
		age := time.Duration(m.now - x.Time)
		return x.ttl > 0 && age >= x.ttl || x.ttl >= 0 && m.config.MaxAge > 0 && age >= m.config.MaxAge
	})
}

func (m *model) subjects() map[string]uint64 {
	counts := map[string]uint64{}
	for _, x := range m.msgs {
		counts[x.Subject]++
	}
	return counts
}

func (m *model) enforce() {
	if limit := uint64(m.config.MaxMsgsPerSubject); limit > 0 {
		left := m.subjects()
		m.drop(func(x modelMsg) bool { left[x.Subject]--; return left[x.Subject] >= limit })
	}
	for exceeds(uint64(len(m.msgs)), m.config.MaxMsgs) || exceeds(m.size(), m.config.MaxBytes) {
		m.msgs = m.msgs[1:]
	}
}

func (m *model) lastSeqs(f filter, upTo uint64) []uint64 {
	last := map[string]uint64{}
	for _, x := range m.matching(f, 0) {
		if x.Seq <= upTo {
			last[x.Subject] = x.Seq
		}
	}
	return slices.Sorted(maps.Values(last))
}

func (m *model) Publish(t *rapid.T) {
	header := pick(t, "", "", "", "", "|Rollup: sub", "|TTL: 2", "|Rollup: all", "|TTL: never", "|X: y")
	start, spread := pick(t, 0, 1, 2, 3, 4), pick(t, 5, 2, 1)
	var pubs []*Pub
	var records []byte
	for i := range pick(t, 45, 7, 1) {
		pubs = append(pubs, parsePub(fmt.Sprintf("%s %.*s%s", modelSubjects[(start+i%spread)%5], i%7, fmt.Sprint(i, m.last), header)))
		records = AppendPublish(records, 1, pubs[i], 0)
	}
	result := m.apply(t, 0, records)
	for _, p := range pubs {
		m.last++
		m.now++
		x := modelMsg{Msg{string(p.Subject), m.last, m.now, p.Header, p.Payload}, map[string]time.Duration{"|TTL: 2": 2 * time.Second, "|TTL: never": -1}[header]}
		if !m.isUnwanted(x) {
			m.drop(func(old modelMsg) bool {
				return header == "|Rollup: all" || header == "|Rollup: sub" && old.Subject == x.Subject
			})
			m.msgs = append(m.msgs, x)
			m.enforce()
		}
	}
	equal(t, result, Result{Seq: m.last})
}

func (m *model) Wait(t *rapid.T) { m.apply(t, 700*time.Millisecond, AppendNothing(nil)) }

func (m *model) Update(t *rapid.T) {
	config := m.config
	config.MaxMsgs, config.MaxBytes = pick[int64](t, 0, 0, 50, 3), pick[int64](t, 0, 0, 2000, 60)
	config.MaxMsgsPerSubject, config.MaxAge = pick[int64](t, 0, 3, 1, 12, 1000), pick(t, 0, time.Second, 3*time.Second)
	m.apply(t, 0, AppendUpdate(nil, 1, toJSON(config)))
	m.config = config
	m.enforce()
	m.expire()
}

func (m *model) Purge(t *rapid.T) {
	pattern, seq, keep := pick(t, "a.x", "*.y", ""), pick(t, 0, m.anySeq(t)), 0
	if seq == 0 {
		keep = pick(t, 5, 1, 0)
	}
	result, f, before := m.apply(t, 0, AppendPurge(nil, 1, pattern, seq, uint64(keep))), newFilter([]string{pattern}), len(m.msgs)
	left := len(m.matching(f, 0))
	m.drop(func(x modelMsg) bool {
		if !f.matches(x.Subject) || seq > 0 && x.Seq >= seq {
			return false
		}
		left--
		return left >= keep
	})
	if f == nil && seq > m.last {
		m.last = seq - 1
	}
	equal(t, int(result.Count), before-len(m.msgs))
}

func (m *model) DeleteMsg(t *rapid.T) {
	seq, before := m.anySeq(t), len(m.msgs)
	result := m.apply(t, 0, AppendDeleteMsg(nil, 1, seq, true))
	m.drop(func(x modelMsg) bool { return x.Seq == seq })
	equal(t, result.Err == nil, len(m.msgs) < before)
}

func (m *model) ToggleConsumer(t *rapid.T) {
	name := pick(t, "p", "q", "r")
	if m.consumers[name] != nil {
		m.apply(t, 0, AppendDeleteConsumer(nil, 1, name))
		delete(m.consumers, name)
		m.drop(m.isUnwanted)
		return
	}
	c := &modelConsumer{filter: anyFilter.Draw(t, ""), pending: map[uint64]bool{}}
	m.consumers[name] = c
	m.apply(t, 0, AppendPutConsumer(nil, 1, name, toJSON(api.ConsumerConfig{FilterSubjects: c.filter, AckPolicy: api.AckExplicit}), 0, Position{}))
}

func (m *model) Consume(t *rapid.T) {
	for _, name := range slices.Sorted(maps.Keys(m.consumers)) {
		c, p := m.consumers[name], Progress{AckedUpTo: pick(t, 0, 0, m.anySeq(t))}
		next := m.matching(c.filter, c.delivered+1)
		for _, x := range next[:min(len(next), pick(t, 30, 3, 0))] {
			c.delivered, c.pending[x.Seq], p.Delivered.Stream = x.Seq, true, x.Seq
			p.Sent = append(p.Sent, Pending{Seq: x.Seq})
		}
		spared := pick[uint64](t, 2, 5, 1000)
		for _, seq := range slices.Backward(slices.Sorted(maps.Keys(c.pending))) {
			if seq%spared != 0 {
				p.Acked = append(p.Acked, seq)
			} else if seq > p.AckedUpTo {
				continue
			}
			delete(c.pending, seq)
			m.drop(func(x modelMsg) bool { return x.Seq == seq && m.config.Retention == api.RetentionWorkQueue })
		}
		m.apply(t, 0, AppendProgress(nil, 1, name, &p))
		m.drop(m.isUnwanted)
		for _, x := range m.msgs {
			equal(t, m.rigs[2].stream().consumers[name].pending.has(x.Seq), c.pending[x.Seq])
		}
	}
}

func (m *model) Seal(t *rapid.T) {
	a, b := m.rigs[0], m.rigs[2]
	var compact []uint64
	for _, f := range a.Files() {
		compact = append(compact, pick(t, 0, f.ID))
	}
	a.apply(0, AppendSeal(nil, compact))
	b.restart(compact...)
	equal(t, string(a.output.Seal.Checkpoint), string(b.output.Seal.Checkpoint))
	for i := range 2 {
		equal(t, string(a.sealed[a.lastFile][i]), string(b.sealed[b.lastFile][i]))
	}
	equal(t, fmt.Sprint(a.Files(), a.NextDue()), fmt.Sprint(b.Files(), b.NextDue()))
}

func (m *model) OpenCursors(t *rapid.T) {
	for range 5 {
		c := &modelCursor{filter: anyFilter.Draw(t, ""), next: m.anySeq(t), upTo: pick(t, 0, min(m.anySeq(t), m.last))}
		c.initial = m.lastSeqs(c.filter, c.upTo)
		for i := range c.real {
			c.real[i], _ = m.rigs[i].stream().NewCursor(CursorOptions{Filters: c.filter, Start: c.next, LastPerSubjectUpTo: c.upTo})
		}
		m.cursors = append(m.cursors, c)
	}
	for ; len(m.cursors) > maxUnindexed+1; m.cursors = m.cursors[1:] {
		m.cursors[0].real[0].Close()
		m.cursors[0].real[1].Close()
	}
}

func (m *model) unread(c *modelCursor) []modelMsg {
	return slices.DeleteFunc(m.matching(c.filter, c.next), func(x modelMsg) bool { return x.Seq <= c.upTo && !slices.Contains(c.initial, x.Seq) })
}

func (m *model) ReadCursors(t *rapid.T) {
	for _, c := range m.cursors {
		want, n := m.unread(c), pick(t, 2, 25, 1000)
		if want = want[:min(n, len(want))]; len(want) > 0 {
			c.next = pick(t, want...).Seq + pick[uint64](t, 1, 0)
		}
		if c.upTo == 0 {
			c.next = pick(t, c.next, m.anySeq(t))
		}
		for i, cursor := range c.real {
			var b Batch
			check(t, cursor.Read(&b, n, 0))
			check(t, Load(&b, m.rigs[i].sealed.ReadData))
			equalMsgs(t, b.Msgs, want)
			if len(want) > 0 || c.upTo == 0 {
				check(t, cursor.Seek(c.next))
			}
		}
	}
}

func equalMsgs(t *rapid.T, got []Msg, want []modelMsg) {
	if !slices.EqualFunc(got, want, func(a Msg, b modelMsg) bool {
		return a.Seq == b.Seq && a.Time == b.Time && a.Subject == b.Subject && bytes.Equal(a.Header, b.Header) && bytes.Equal(a.Payload, b.Payload)
	}) {
		t.Fatalf("got  %v\nwant %v", got, want)
	}
}

func (m *model) Check(t *rapid.T) {
	f, seq, i := anyFilter.Draw(t, ""), m.anySeq(t), pick(t, 0, 1)
	r := m.rigs[i]
	st, want := r.stream(), m.matching(f, seq)
	equalMsgs(t, r.read(nil, 0), m.msgs)
	equalMsgs(t, r.read(f, seq), want)
	equal(t, int(st.count(f, seq, m.last)), len(want))
	equal(t, maps.Equal(st.Subjects(""), m.subjects()), true)
	equal(t, st.LastSeq(f...), slices.Max(append(m.lastSeqs(f, m.last), 0)))
	lasts, _ := st.LastSeqs(f, seq+1)
	equal(t, slices.Equal(lasts, m.lastSeqs(f, seq+1)), true)

	state := st.State()
	equal(t, [...]uint64{state.Msgs, state.Bytes, r.Usage("A").Bytes, state.LastSeq}, [...]uint64{uint64(len(m.msgs)), m.size(), m.size(), m.last})
	deleted, _ := st.Deleted(1 << 20)
	missing, _ := st.Missing(deleted)
	equal(t, [...]int{len(deleted), len(missing)}, [...]int{state.NumDeleted, state.NumDeleted})
	if len(want) > 0 {
		at, _ := st.SeqAt(want[0].Time)
		equal(t, at, want[0].Seq)
		equal(t, state.FirstSeq, m.msgs[0].Seq)
		equal(t, state.FirstTime.UnixNano(), m.msgs[0].Time)
	}
	for _, c := range m.cursors {
		equal(t, int(c.real[i].Pending()), len(m.unread(c)))
	}
}
