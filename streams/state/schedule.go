package state

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/robfig/cron/v3"

	"shoal/streams/api"
	"shoal/subjects"
)

// schedule is the timing of a scheduled message. The proposer evaluates it and writes the times into the log,
// because time zone rules differ between machines and change over the years.
type schedule struct{ pattern, zone string }

// Results of FirstDue for an invalid schedule.
const (
	badPattern = -1
	badZone    = -2
)

func scheduleOf(header []byte) schedule {
	return schedule{string(api.Header(header, api.HeaderSchedule)), string(api.Header(header, api.HeaderScheduleTimeZone))}
}

// FirstDue returns the time at which the schedule in a header block is first due. It returns 0 if there is no
// schedule, and a negative number if it is invalid.
func FirstDue(header []byte, now int64) int64 {
	if s := scheduleOf(header); s.pattern != "" {
		return s.after(now)
	}
	return 0
}

func (s schedule) after(now int64) int64 {
	zone, err := time.LoadLocation(s.zone)
	if err != nil {
		return badZone
	}
	var due time.Time
	switch kind, arg, _ := strings.Cut(s.pattern, " "); {
	case strings.Contains(kind, "="), s.zone != "" && (kind == "@at" || kind == "@every"):
	case kind == "@at":
		due, _ = time.Parse(time.RFC3339, arg)
	case kind == "@every":
		if d, err := time.ParseDuration(arg); err == nil && d >= time.Second {
			due = time.Unix(0, now).Round(time.Second).Add(d)
		}
	default:
		parser := cron.NewParser(cron.Second | cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor)
		parsed, _ := parser.Parse(s.pattern)
		// The parser accepts an empty field such as ",", for which Next would try every second of five years.
		const values = 1<<60 - 1
		if spec, ok := parsed.(*cron.SpecSchedule); ok && spec.Second&values != 0 && spec.Minute&values != 0 && spec.Hour&values != 0 {
			due = spec.Next(time.Unix(0, now).In(zone))
		}
	}
	if due.IsZero() {
		return badPattern
	}
	return max(1, int64(due.Sub(time.Unix(0, 0))))
}

// Firing is a schedule that is due.
type Firing struct {
	stream, seq uint64
	due, next   int64 // next is not positive if the schedule ends
}

// NextSchedule returns the time at which the next schedule is due, or [Never].
func (s *State) NextSchedule() int64 { return s.firings.next().due }

// DueSchedules returns up to limit schedules that are due, for [AppendFire]. Missed repetitions run only once.
func (s *State) DueSchedules(now int64, limit int) (firings []Firing) {
	for _, stream := range s.firings.dueBy(now, limit) {
		st := s.streams[stream.key]
		for _, t := range st.firings.dueBy(now, limit-len(firings)) {
			f := Firing{stream: st.ID, seq: t.key, due: t.due}
			if sched := st.schedules[t.key]; !strings.HasPrefix(sched.pattern, "@at ") {
				if f.next = sched.after(t.due); f.next <= now {
					f.next = sched.after(now)
				}
			}
			firings = append(firings, f)
		}
	}
	slices.SortFunc(firings, func(a, b Firing) int { return cmp.Or(cmp.Compare(a.due, b.due), cmp.Compare(a.seq, b.seq)) })
	return firings
}

// isOtherSubject reports whether subject is a literal subject of the stream and differs from that of m.
func (st *Stream) isOtherSubject(subject []byte, m *message) bool {
	return len(subject) > 0 && !bytes.Equal(subject, m.subject) && !subjects.HasWildcard(subject) &&
		!bytes.ContainsAny(subject, " \t\r") && filter(st.Config.Subjects).matches(string(subject))
}

// checkSchedule checks the headers that set or cancel a schedule. It returns 0 if they are valid.
func (st *Stream) checkSchedule(m *message, h *headers) api.Code {
	if h.schedule != nil {
		get := func(name string) []byte { return api.Header(m.header(), name) }
		target, source := get(api.HeaderScheduleTarget), get(api.HeaderScheduleSource)
		ttl, rollup := get(api.HeaderScheduleTTL), get(api.HeaderScheduleRollup)
		switch _, validTTL := parseTTL(ttl); {
		case !st.Config.AllowMsgSchedules:
			return api.CodeSchedulesDisabled
		case m.due == badZone:
			return api.CodeScheduleTimeZone
		case m.due <= 0:
			return api.CodeSchedulePattern
		case ttl != nil && !validTTL:
			return api.CodeScheduleTTL
		case ttl != nil && !st.Config.AllowMsgTTL:
			return api.CodeTTLDisabled
		case !st.isOtherSubject(target, m):
			return api.CodeScheduleTarget
		case source != nil && (!st.isOtherSubject(source, m) || bytes.Equal(source, target)):
			return api.CodeScheduleSource
		case rollup != nil && !isWord(rollup, "sub"), h.rollup != nil && !isWord(h.rollup, "sub"):
			return api.CodeScheduleRollup
		}
		if m.scheduled = true; h.rollup == nil {
			h.rollup = []byte("sub")
			m.setHeader(api.HeaderRollup, "sub")
		}
	}
	if h.scheduler != nil || h.next != nil {
		if string(h.next) != "purge" || !st.isOtherSubject(h.scheduler, m) {
			return api.CodeSchedulerInvalid
		}
		if !st.Config.AllowMsgSchedules {
			return api.CodeSchedulesDisabled
		}
		if last := st.subjects.get(h.scheduler).last; last != 0 && st.schedules[last].pattern == "" {
			return api.CodeSchedulerInvalid
		}
		m.cancels = h.scheduler
	}
	return 0
}

// fireRetry is the delay before a single firing is tried again after a limit refused its message.
const fireRetry = 5 * time.Second

// fire stores the message of the schedule seq, unless it has already run for the time due.
func (st *Stream) fire(seq uint64, due, next int64) Result {
	if i, ok := st.firings.slots[seq]; !ok || st.firings.heap[i].due != due {
		return Result{Duplicate: true}
	}
	if st.state.out.Generated >= maxGenerated {
		return refuse(api.CodeTooManyRequests) // the schedule stays due
	}
	if e := st.export; e.hasSent(seq) {
		e.fired = append(e.fired, seq)
	}
	sched := st.content(seq)
	content := sched
	if last := st.subjects.get(api.Header(sched.Header, api.HeaderScheduleSource)).last; last != 0 {
		content = st.content(last)
	}
	var header []byte
	for name, value := range api.Headers(content.Header) {
		if isInherited(string(name)) {
			header = api.AppendHeader(header, name, value)
		}
	}
	nextText := "purge"
	if next > 0 {
		nextText = toTime(next).Format(time.RFC3339)
		st.firings.set(seq, next)
	} else {
		st.firings.set(seq, later(st.state.now, int64(fireRetry)))
	}
	header = api.AppendHeader(header, api.HeaderScheduler, sched.Subject)
	header = api.AppendHeader(header, api.HeaderScheduleNext, nextText)
	if ttl := api.Header(sched.Header, api.HeaderScheduleTTL); ttl != nil {
		header = api.AppendHeader(header, api.HeaderTTL, ttl)
	}
	if rollup := api.Header(sched.Header, api.HeaderScheduleRollup); rollup != nil {
		header = api.AppendHeader(header, api.HeaderRollup, rollup)
	}
	st.state.out.Generated += len(header) + len(content.Payload)
	r := st.generate(api.Header(sched.Header, api.HeaderScheduleTarget), header, content.Payload)
	if m, ok := st.find(seq); ok && next <= 0 && r.Err == nil {
		st.remove(m, discarded)
	}
	return r
}

// isInherited reports whether a header is copied into the messages that a schedule generates.
func isInherited(name string) bool {
	return name != api.HeaderMsgID && name != api.HeaderTTL && name != api.HeaderRollup &&
		!strings.HasPrefix(name, api.HeaderSchedule) && !strings.HasPrefix(name, "Nats-Expected-") &&
		!strings.HasPrefix(name, "Nats-Batch-")
}
