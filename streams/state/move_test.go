package state

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"shoal/streams/api"
)

// replicas are states with the same log. Only the first is read and exported, and only the second restarts. A single
// one keeps its messages in memory.
type replicas []*rig

func (g replicas) apply(t tester, now, jumped int64, records []byte) Result {
	for _, r := range g {
		check(t, r.tryAt(now, jumped, records))
		equal(t, fmt.Sprint(r.output.Results), fmt.Sprint(g[0].output.Results))
	}
	return g[0].output.Results[0]
}

// moveModel applies the same operations to a stream that moves between three groups and to one that stays.
type moveModel struct {
	still        *rig
	groups       [3]replicas
	home, target replicas
	stream       *Stream
	move         uint64
	export       *Export
	sent         []sentPiece
}

type sentPiece struct {
	to     replicas
	record []byte
}

func TestModelOfMoves(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := &moveModel{still: newRig(t), groups: [3]replicas{{newRig(t), newRig(t)}, {newRig(t), newRig(t)}, {newRig(t)}}}
		m.groups[2][0].use(New(nil))
		config := parseConfig[api.StreamConfig](fullConfig)
		config.Retention, config.AllowMsgCounter = pick[api.Retention](t, 0, 0, 1, 2), pick(t, false, false, false, true)
		m.home = pick(t, m.groups[:]...)
		append(replicas{m.still}, m.home...).apply(t, epoch, 0, AppendCreate(nil, "A", toJSON(config), 0))
		m.stream = m.home[0].stream()
		m.PutConsumer(t)
		m.Publish(t)
		m.Begin(t)
		actions := rapid.StateMachineActions(m)
		actions["Publish2"], actions["Send2"], actions["Send3"], actions["Wait2"] = m.Publish, m.Send, m.Send, m.Wait
		t.Repeat(actions)
		m.Finish(t)
		m.Seal(t)
		m.Check(t)
	})
}

func nothing([]byte, uint64) []byte { return AppendNothing(nil) }

func (m *moveModel) after(t *rapid.T, d, jumped time.Duration, record func(b []byte, id uint64) []byte) {
	now := m.still.now + int64(d+jumped)
	want := replicas{m.still}.apply(t, now, int64(jumped), record(nil, 1))
	equal(t, fmt.Sprint(m.home.apply(t, now, int64(jumped), record(nil, m.stream.ID))), fmt.Sprint(want))
}

func (m *moveModel) apply(t *rapid.T, record func(b []byte, id uint64) []byte) {
	m.after(t, 0, 0, record)
}

// aside applies a record that the still stream does not get. Any entry may expire messages, so it gets an empty one.
func (m *moveModel) aside(t *rapid.T, g replicas, record []byte) Result {
	now := m.still.now
	if g[0] == m.home[0] && !m.stream.IsHidden() {
		m.still.apply(0, AppendNothing(nil))
	}
	return g.apply(t, now, 0, record)
}

func (m *moveModel) anySeq(t *rapid.T) uint64 {
	return rapid.Uint64Range(m.stream.first()-1, m.stream.last+2).Draw(t, "")
}

func (m *moveModel) Publish(t *rapid.T) {
	for range pick(t, 10, 25, 1) {
		text := pick(t, "a", "b", "c", "d")
		if m.stream.Config.AllowMsgCounter {
			text += "|Incr: 3"
		} else {
			text += pick(t, " one", "", "|Schedule: @every 1s|Schedule-Target: t", " two|Rollup: sub", " three",
				"|Schedule: @at 2023-11-14T22:13:23Z|Schedule-Target: t|Schedule-Source: a", "|Expected-Last-Msg-Id: x", "|TTL: 1|Rollup: all")
		}
		p := parsePub(text + pick(t, "", "|TTL: 2", fmt.Sprint("|Msg-Id: ", m.stream.last%9), "|Msg-Id: x", "|TTL: never"))
		p.Origin, p.OriginPrev, p.OriginSeq = pick(t, "", "o"), m.stream.Origin("o"), m.stream.last%4
		due, atomic := FirstDue(p.Header, m.still.now), pick(t, false, false, true)
		m.apply(t, func(b []byte, id uint64) []byte {
			if atomic {
				return AppendAtomic(b, id, []Pub{*p, *p}, []int64{due, due})
			}
			return AppendPublish(b, id, p, due)
		})
	}
}

func (m *moveModel) Wait(t *rapid.T) {
	m.after(t, 900*time.Millisecond, pick(t, 0, 0, time.Minute), nothing)
	m.target.apply(t, m.still.now, int64(pick(t, 0, 0, time.Second)), AppendNothing(nil))
	equal(t, m.target[0].NextSchedule(), Never)
	for _, f := range m.still.DueSchedules(m.still.now, 100) {
		m.apply(t, func(b []byte, id uint64) []byte { f.stream = id; return AppendFire(b, f) })
	}
}

func (m *moveModel) Update(t *rapid.T) {
	c := *m.stream.Config
	c.MaxMsgs, c.MaxBytes, c.MaxMsgsPerSubject = pick[int64](t, 0, 20, 3), pick[int64](t, 0, 1500), pick[int64](t, 0, 3, 1, 1000)
	c.MaxAge, c.DuplicateWindow = pick(t, 0, time.Second, 3*time.Second), pick(t, time.Minute, time.Second)
	c.Retention, c.Discard = pick(t, c.Retention, 0, api.RetentionInterest), pick(t, 0, api.DiscardNew)
	m.apply(t, func(b []byte, id uint64) []byte { return AppendUpdate(b, id, toJSON(c)) })
}

func (m *moveModel) Remove(t *rapid.T) {
	seq, filter := m.anySeq(t), pick(t, "a", "")
	m.apply(t, pick(t,
		func(b []byte, id uint64) []byte { return AppendDeleteMsg(b, id, seq, seq%2 == 0) },
		func(b []byte, id uint64) []byte { return AppendPurge(b, id, filter, seq, 0) },
		func(b []byte, id uint64) []byte { return AppendDeleteConsumer(b, id, "p") },
		func(b []byte, id uint64) []byte { return AppendSkipTo(b, id, seq+5) },
	))
}

func (m *moveModel) PutConsumer(t *rapid.T) {
	name, config := pick(t, "p", "q"), api.ConsumerConfig{FilterSubject: pick(t, "", "a"), AckPolicy: pick(t, api.AckExplicit, api.AckAll)}
	p := Position{LastPerSubjectUpTo: m.anySeq(t)}
	m.apply(t, func(b []byte, id uint64) []byte { return AppendPutConsumer(b, id, name, toJSON(config), 0, p) })
}

func (m *moveModel) Consume(t *rapid.T) {
	name, p := pick(t, "p", "q"), Progress{Reset: pick(t, false, false, true), Delivered: SeqPair{7, m.anySeq(t)}, AckFloor: SeqPair{1, 2}}
	for i := range uint32(4) {
		p.Sent, p.Acked = append(p.Sent, Pending{m.anySeq(t), 3, m.still.now, i, i == 3}), append(p.Acked, m.anySeq(t))
	}
	m.apply(t, func(b []byte, id uint64) []byte { return AppendProgress(b, id, name, &p) })
	c, err := m.stream.NewCursor(CursorOptions{Filters: []string{pick(t, "a", "*")}, LastPerSubjectUpTo: m.anySeq(t)})
	check(t, err)
	check(t, c.Read(new(Batch), 3, 0))
}

func (m *moveModel) Seal(t *rapid.T) {
	for _, g := range m.groups[:2] {
		a, b := g[0], g[1]
		m.aside(t, g, AppendSeal(nil, []uint64{pick(t, 0, a.lastFile)}))
		equal(t, string(a.output.Seal.Checkpoint), string(b.output.Seal.Checkpoint))
		for i := range 2 {
			equal(t, string(a.sealed[a.lastFile][i]), string(b.sealed[b.lastFile][i]))
		}
		s, err := Restore(b.output.Seal.Checkpoint, b.sealed)
		check(t, err)
		b.use(s)
		equal(t, fmt.Sprint(a.NextDue(), a.Usage("A"), a.Usage(""), a.Transits()), fmt.Sprint(b.NextDue(), b.Usage("A"), b.Usage(""), b.Transits()))
	}
}

// Begin abandons the current move and starts another one.
func (m *moveModel) Begin(t *rapid.T) {
	i := slices.IndexFunc(m.groups[:], func(g replicas) bool { return g[0] == m.home[0] })
	m.move++
	m.target, m.export = m.groups[(i+pick(t, 1, 2))%3], m.stream.NewExport(m.move)
}

func (r *rig) nextPiece(e *Export, size int) (piece []byte, complete bool) {
	var p Piece
	check(r.t, e.Next(&p, size))
	check(r.t, Load(&p.Batch, r.sealed.ReadData))
	piece = p.Append(nil)
	check(r.t, CheckPiece(piece, e.stream.Config.Storage))
	return piece, p.Complete
}

func (m *moveModel) send(t *rapid.T) (complete bool) {
	size := pick(t, 5000, 300, 1)
	piece, complete := m.home[0].nextPiece(m.export, size)
	equal(t, len(piece) < size+len(m.stream.rawConfig)+1000, true)
	m.sent = append(m.sent, sentPiece{m.target, AppendImport(nil, piece)})
	equal(t, m.aside(t, m.target, AppendImport(nil, piece)), Result{})
	return complete
}

func (m *moveModel) Send(t *rapid.T) { equal(t, m.send(t), false) }

func (m *moveModel) Repeat(t *rapid.T) {
	for range min(len(m.sent), 4) {
		p := pick(t, m.sent...)
		m.aside(t, p.to, p.record)
	}
}

// Finish completes the copy. Then it either thaws the source and goes on, or activates the copy.
func (m *moveModel) Finish(t *rapid.T) {
	equal(t, m.aside(t, m.home, AppendFreeze(nil, m.stream.ID, m.move)), Result{})
	for !m.send(t) {
	}
	equal(t, m.export.unsent, 0)
	pick(t, m.Repeat, m.Seal)(t)
	source, arrived := m.home[0].Transits()[0], m.target[0].Transits()[0]
	early := arrived
	early.Phase = Incoming
	equal(t, m.aside(t, m.target, AppendSettle(nil, early, false)).Err.Code, api.CodeStreamNotFound)
	equal(t, m.aside(t, m.home, AppendPublish(nil, source.ID, parsePub("a"), 0)).Err.Code, api.CodeUnavailable)
	equal(t, m.aside(t, m.target, AppendCreate(nil, "A", []byte("{}"), source.Created)).Err.Code, api.CodeUnavailable)
	equal(t, m.target[0].Usage("A"), Usage{Limit: -1})
	if pick(t, false, false, true) {
		equal(t, m.aside(t, m.home, AppendSettle(nil, source, true)), Result{})
		return
	}
	equal(t, m.aside(t, m.target, AppendSettle(nil, arrived, true)), Result{})
	if pick(t, false, true) {
		equal(t, m.aside(t, m.home, AppendSettle(nil, source, false)), Result{})
		equal(t, m.home[0].Usage(""), Usage{Limit: -1})
	}
	m.home, m.stream = m.target, m.target[0].streams[arrived.ID]
	m.Begin(t)
}

// describe prints all that determines the future of a stream.
func (r *rig) describe(st *Stream) string {
	var b Batch
	check(r.t, st.Read(&b, nil, 0, 0, 0))
	check(r.t, Load(&b, r.sealed.ReadData))
	text := fmt.Appendln(nil, st.Created, st.rawConfig, st.State(), st.Subjects(""), st.ids, st.schedules, putOrigins(nil, st),
		st.ownClock().jumps, len(st.interest.entries), st.subjects.history != nil, r.Usage("A"), r.Usage(""), r.NextDue(), r.NextSchedule())
	for _, m := range b.Msgs {
		text = fmt.Appendln(text, m.Seq, m.Time, m.Subject, string(m.Header), string(m.Payload), st.mustFind(m.Seq).meta, st.ttls.due(m.Seq), st.firings.due(m.Seq))
	}
	for _, name := range slices.Sorted(maps.Keys(st.consumers)) {
		c := st.consumers[name]
		text = fmt.Appendln(text, name, c.rawConfig, c.created, c.position())
	}
	return string(text)
}

func (m *moveModel) Check(t *rapid.T) {
	equal(t, m.home[0].describe(m.stream), m.still.describe(m.still.stream()))
}

func TestMoveToEarlierClock(t *testing.T) {
	from, to := newRig(t), newRig(t)
	from.apply(time.Hour, slices.Concat(AppendCreate(nil, "A", []byte("{}"), 0), recordOf("a"), AppendFreeze(nil, 1, 1)))
	piece, _ := from.nextPiece(from.stream().NewExport(1), 1000)
	to.apply(0, AppendImport(nil, piece))
	to.apply(0, AppendSettle(nil, to.Transits()[0], true))
	to.restart()
	to.run("a")
	equal(t, to.stream().lastTime, from.stream().lastTime+1)
	equal(t, to.Now(), epoch)
}

func TestImport(t *testing.T) {
	from, to := newRig(t), newRig(t)
	from.apply(0, slices.Concat(AppendCreate(nil, "A", []byte("{}"), 0), recordOf("a"), recordOf("b "+strings.Repeat("x", 99))))
	e := from.stream().NewExport(1)
	next := func() []byte { piece, _ := from.nextPiece(e, 1000); return AppendImport(nil, piece) }
	expect := func(record []byte, want api.Code) {
		t.Helper()
		equal(t, cmp.Or(to.apply(0, record).Err, new(api.Error)).Code, want)
	}
	first := next()
	from.apply(0, AppendDeleteMsg(nil, 1, 1, true))
	second := next()
	from.apply(0, AppendFreeze(nil, 1, 1))
	third := next()

	expect(append(AppendLimit(nil, "", 100), first...), api.CodeInsufficientResources)
	expect(second, api.CodeSequenceMismatch)
	expect(append(AppendLimit(nil, "", -1), first...), 0)
	expect(third, api.CodeSequenceMismatch)
	expect(AppendSettle(nil, to.Transits()[0], true), api.CodeStreamNotFound)
	to.restart()
	expect(second, 0)
	equal(t, to.Files()[0].Erase, true)
	expect(third, 0)
	expect(AppendCreate(nil, "A", []byte("{}"), 1), 0)
	expect(AppendSettle(nil, to.Transits()[0], true), api.CodeStreamNameInUse)
}

// FuzzImport checks that no piece that passes CheckPiece can stop the state machine.
func FuzzImport(f *testing.F) {
	logs, changes := sampleLogs()
	for _, log := range logs {
		r := newRig(f)
		r.apply(0, log)
		e := r.stream().NewExport(1)
		first, _ := r.nextPiece(e, 1<<20)
		r.apply(0, AppendFreeze(changes, 1, 1))
		second, _ := r.nextPiece(e, 1<<20)
		f.Add(first, second)
	}
	f.Fuzz(func(t *testing.T, first, second []byte) {
		r := newRig(t)
		for _, piece := range [][]byte{first, second} {
			if CheckPiece(piece, api.StorageFile) == nil {
				r.apply(0, AppendImport(nil, piece))
				r.restart()
			}
		}
		for _, transit := range r.Transits() {
			r.apply(0, AppendSettle(nil, transit, true))
		}
		if r.apply(0, changes); r.stream() != nil {
			r.run("wait 1h")
		}
		r.restart(1)
	})
}
