package state

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"time"

	"shoal/streams/api"
)

// headers holds the values of the headers that affect storing. A missing or empty header is nil.
type headers struct {
	id, rollup, ttl, marker, incr, source, trace []byte
	stream, lastSeq, subjectSeq, subject, lastID []byte // expectations
	schedule, scheduler, next                    []byte
}

func (h *headers) field(name []byte) *[]byte {
	switch string(name) {
	case api.HeaderMsgID:
		return &h.id
	case api.HeaderRollup:
		return &h.rollup
	case api.HeaderTTL:
		return &h.ttl
	case api.HeaderMarkerReason:
		return &h.marker
	case api.HeaderIncr:
		return &h.incr
	case api.HeaderStreamSource:
		return &h.source
	case api.HeaderTraceDest:
		return &h.trace
	case api.HeaderExpectedStream:
		return &h.stream
	case api.HeaderExpectedLastSeq:
		return &h.lastSeq
	case api.HeaderExpectedLastSubjectSeq:
		return &h.subjectSeq
	case api.HeaderExpectedLastSubject:
		return &h.subject
	case api.HeaderExpectedLastMsgID:
		return &h.lastID
	case api.HeaderSchedule:
		return &h.schedule
	case api.HeaderScheduler:
		return &h.scheduler
	case api.HeaderScheduleNext:
		return &h.next
	}
	return nil
}

// setHeader replaces the value of a header, or adds the header.
func (m *message) setHeader(name, value string) {
	block := m.header()
	before, rest, found := bytes.Cut(block, []byte("\n"+name+":"))
	if found {
		_, rest, _ = bytes.Cut(rest, []byte("\n"))
		block = slices.Concat(before, []byte("\n"+name+": "+value+"\r\n"), rest)
	} else {
		block = api.AppendHeader(bytes.Clone(block), name, value)
	}
	m.setContent(block, m.payload())
}

// checkHeaders checks the conditions in m's header and notes its effects in m. For a copy, it ignores the
// conditions and the effects that the stream does not allow.
func (st *Stream) checkHeaders(m *message, view *batchView) Result {
	var h headers
	for name, value := range api.Headers(m.header()) {
		if f := h.field(name); f != nil && *f == nil && len(value) > 0 {
			*f = value
		}
	}
	if !m.copied {
		if err := st.checkConditions(m, &h, view); err != nil {
			return Result{Err: err}
		}
	} else if h.schedule != nil && st.Config.AllowMsgSchedules {
		m.scheduled = m.due > 0
	}
	if m.id = h.id; m.id != nil {
		st.expireIDs()
		if seq, ok := st.ids.seqs[string(m.id)]; ok && m.seq == 0 {
			return Result{Seq: seq, Duplicate: true}
		}
	}
	if h.lastID != nil && !m.copied {
		if view.atomic {
			return refuse(api.CodeAtomicUnsupportedHeader, api.HeaderExpectedLastMsgID)
		}
		if string(h.lastID) != st.ids.last {
			const maxQuoted = 512 // each small record of an entry may get this error
			return refuse(api.CodeWrongLastMsgID, st.ids.last[:min(len(st.ids.last), maxQuoted)])
		}
	}
	if h.rollup != nil {
		if problem := st.checkRollup(m, h.rollup, view); problem != "" && !m.copied {
			return refuse(api.CodeRollupFailed, problem)
		}
	}
	if h.marker != nil {
		m.flags |= flagMarker
	}
	if h.ttl != nil && !st.setTTL(m, h.ttl) && !m.copied {
		return refuse(api.CodeTTLInvalid)
	}
	if h.trace != nil && !m.copied {
		m.setHeader(api.HeaderTraceDest, "trace disabled")
	}
	if st.Config.AllowMsgCounter && m.seq == 0 {
		return Result{Err: st.increment(m, &h, view)}
	}
	return Result{}
}

// checkConditions runs the checks that come before the one for duplicates.
func (st *Stream) checkConditions(m *message, h *headers, view *batchView) *api.Error {
	if err := st.checkCounter(m, h); err != nil {
		return err
	}
	if h.stream != nil && string(h.stream) != st.Config.Name {
		return api.CodeWrongStream.Err()
	}
	if h.ttl != nil && !st.Config.AllowMsgTTL {
		if _, ok := parseTTL(h.ttl); ok {
			return api.CodeTTLDisabled.Err()
		}
	}
	if h.subjectSeq != nil {
		last, inBatch := st.subjects.get(m.subject).last, view.subjects[string(m.subject)].count > 0
		if h.subject != nil {
			f := filter{string(h.subject)}
			last, inBatch = st.LastSeq(f...), false
			for name := range view.subjects {
				inBatch = inBatch || f.matches(name)
			}
		}
		if inBatch {
			return api.CodeWrongLastSequenceUnknown.Err()
		}
		if !isNumber(h.subjectSeq, last) {
			return api.CodeWrongLastSequence.Err(last)
		}
	} else if h.subject != nil {
		return api.CodeExpectedSequenceMissing.Err()
	}
	if h.lastSeq != nil {
		if last := st.last + view.n; !isNumber(h.lastSeq, last) {
			return api.CodeWrongLastSequence.Err(last)
		}
		if view.n > 0 {
			return api.CodeWrongLastSequenceUnknown.Err()
		}
	}
	if code := st.checkSchedule(m, h); code != 0 {
		return code.Err()
	}
	if h.source != nil {
		return api.CodeSourceHeader.Err()
	}
	return nil
}

func isNumber(text []byte, want uint64) bool {
	n, err := strconv.ParseUint(string(text), 10, 64)
	return err == nil && n == want
}

func isWord(text []byte, word string) bool { return bytes.EqualFold(text, []byte(word)) }

func (st *Stream) checkRollup(m *message, value []byte, view *batchView) (problem string) {
	switch {
	case !st.Config.AllowRollup || st.Config.DenyPurge:
		return "rollup not permitted"
	case isWord(value, "sub"):
		if view.subjects[string(m.subject)].count > 0 {
			return "batch rollup sub invalid"
		}
		m.rollup = rollupSubject
	case isWord(value, "all"):
		if view.n > 0 {
			return "batch rollup all invalid"
		}
		m.rollup = rollupAll
	default:
		return fmt.Sprintf("rollup value invalid: %q", bytes.ToLower(value))
	}
	return ""
}

// parseTTL returns whole seconds, or -1 for "never".
func parseTTL(text []byte) (time.Duration, bool) {
	if isWord(text, "never") {
		return -1, true
	}
	if n, err := strconv.ParseUint(string(text), 10, 63); err == nil {
		return min(time.Duration(n), Never/time.Second) * time.Second, n > 0
	}
	ttl, err := time.ParseDuration(string(text))
	return ttl.Truncate(time.Second), err == nil && ttl >= time.Second
}

// setTTL reports whether the TTL is valid.
func (st *Stream) setTTL(m *message, text []byte) bool {
	ttl, ok := parseTTL(text)
	switch least := st.Config.SubjectDeleteMarkerTTL.Truncate(time.Second); {
	case !ok || !st.Config.AllowMsgTTL:
	case ttl < 0:
		m.flags |= flagAgeless
	case ttl < least && st.Config.MaxMsgsPerSubject != 1 && m.seq == 0:
		// A message that expired before an older marker would get no marker itself.
		m.ttl = least
		m.setHeader(api.HeaderTTL, strconv.FormatInt(int64(least/time.Second), 10))
	default:
		m.ttl = ttl
	}
	return ok
}
