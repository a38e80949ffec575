package api

import (
	"cmp"
	"fmt"
)

// Origins returns the mirror or the sources of c.
func (c *StreamConfig) Origins() []*Source {
	if c.Mirror != nil {
		return []*Source{c.Mirror}
	}
	return c.Sources
}

func (c *StreamConfig) checkMirror(r *rules) {
	m := c.Mirror
	if m == nil {
		return
	}
	r.refuse(c.FirstSeq > 0, CodeMirrorWithFirstSeq)
	r.refuse(len(c.Subjects) > 0, CodeMirrorWithSubjects)
	r.refuse(len(c.Sources) > 0, CodeMirrorWithSources)
	r.refuse(c.AllowMsgCounter, CodeMirrorWithCounter)
	r.refuse(c.AllowAtomic, CodeMirrorWithAtomic)
	r.refuse(c.AllowBatched, CodeMirrorWithFastBatch)
	r.refuse(c.AllowMsgSchedules, CodeMirrorWithSchedules)
	r.invalid(c.SubjectDeleteMarkerTTL > 0, "subject delete markers forbidden on mirrors")
	r.refuse(!IsName(m.Name), CodeMirrorNameInvalid)
	r.refuse(m.FilterSubject != "" && len(m.SubjectTransforms) > 0, CodeMirrorFilterAndTransforms)
	r.refuse(m.hasInvalidFilter(), CodeStreamCreateFailed, "subject filter '"+m.FilterSubject+"' for the mirror invalid subject")
	r.refuse(m.hasInvalidConsumer(), CodeMirrorConsumerInvalid)
	for _, t := range m.SubjectTransforms {
		t.check(r, CodeMirrorTransformSrc, CodeMirrorTransformDest)
	}
	_, _, found := findConflict(m.filters(), overlap)
	r.refuse(found, CodeMirrorFiltersOverlap)
	m.External.check(r)
	r.err = cmp.Or(r.err, CheckTime("opt_start_time", m.OptStartTime))
}

func (c *StreamConfig) checkSources(r *rules) {
	type identity struct{ api, stream, consumer, selection string }
	seen := make(map[identity]bool)
	for _, s := range c.Sources {
		if s == nil || !IsName(s.Name) {
			r.refuse(true, CodeSourceNameInvalid)
			return
		}
		r.refuse(c.AllowMsgSchedules, CodeSourceWithSchedules)
		r.refuse(s.FilterSubject != "" && len(s.SubjectTransforms) > 0, CodeSourceFilterAndTransforms)
		r.refuse(s.hasInvalidFilter(), CodeStreamCreateFailed, "subject filter '"+s.FilterSubject+"' for the source: invalid subject")
		r.refuse(s.hasInvalidConsumer(), CodeSourceConsumerInvalid)
		for _, t := range s.SubjectTransforms {
			t.check(r, CodeSourceTransformSrc, CodeSourceTransformDest)
		}
		_, _, found := findConflict(s.filters(), nested)
		r.refuse(found, CodeSourceFiltersOverlap)
		s.External.check(r)
		r.err = cmp.Or(r.err, CheckTime("opt_start_time", s.OptStartTime))

		id := identity{stream: s.Name, selection: fmt.Sprint(s.filters(), s.SubjectTransforms)}
		if s.External != nil {
			id.api = s.External.API
		}
		if s.Consumer != nil {
			id.consumer = s.Consumer.Name
		}
		r.refuse(seen[id], CodeSourceDuplicate)
		seen[id] = true
		id.selection = ""
		r.refuse(s.Consumer != nil && seen[id], CodeSourceConsumerDuplicate)
		seen[id] = true
	}
}

// filters returns the subjects that s selects. The list is never empty.
func (s *Source) filters() (list []string) {
	for _, t := range s.SubjectTransforms {
		list = append(list, cmp.Or(t.Src, ">"))
	}
	if list == nil {
		return []string{cmp.Or(s.FilterSubject, ">")}
	}
	return list
}

func (s *Source) hasInvalidFilter() bool { return s.FilterSubject != "" && !IsPattern(s.FilterSubject) }

func (s *Source) hasInvalidConsumer() bool {
	c := s.Consumer
	return c != nil && (!IsName(c.Name) || !IsLiteral(c.DeliverSubject) || s.OptStartSeq > 0 || s.OptStartTime != nil || s.FilterSubject != "")
}

func (e *External) check(r *rules) {
	if e == nil {
		return
	}
	r.refuse(e.Deliver != "" && !IsLiteral(e.Deliver), CodeExternalDeliverWildcards, e.Deliver)
	r.invalid(e.API != "" && !IsLiteral(e.API), fmt.Sprintf("stream external api prefix %q must be a valid subject without wildcards", e.API))
	r.refuse(e.API == "$JS.API", CodeExternalAPIOverlap, e.API, "$JS.API")
}

// PrepareOrigins compares the prepared configuration c with the streams that it copies from, and inherits
// MirrorDirect. lookup returns the configuration of a stream in the same account, or nil.
func (c *StreamConfig) PrepareOrigins(lookup func(name string) *StreamConfig, pedantic bool) *Error {
	r := &rules{pedantic: pedantic}
	for _, s := range c.Origins() {
		origin := lookup(s.Name)
		if origin == nil || s.External != nil {
			continue
		}
		tooSmall := c.MaxMsgSize > 0 && c.MaxMsgSize < origin.MaxMsgSize
		if s == c.Mirror {
			r.refuse(tooSmall, CodeMirrorMsgSize)
			adjust(r, c.MirrorDirect != origin.AllowDirect, &c.MirrorDirect, origin.AllowDirect, "origin stream has direct get set, mirror has it disabled")
		}
		r.refuse(tooSmall, CodeSourceMsgSize)
	}
	r.invalid(c.hasCycle(lookup) || c.copiesTwice(lookup), "detected cycle")
	return r.err
}

// hasCycle reports whether c would copy the messages that are published to it. Streams may copy each other if
// their filters leave out the subjects of the copying stream.
func (c *StreamConfig) hasCycle(lookup func(name string) *StreamConfig) bool {
	visited := make(map[string]bool)
	for queue := []*StreamConfig{c}; len(queue) > 0; queue = queue[1:] {
		for _, s := range queue[0].Origins() {
			filters := s.filters()
			if s.External != nil || visited[s.Name] || filters[0] != ">" && !Overlap(c.Subjects, filters...) {
				continue
			}
			if s.Name == c.Name {
				return true
			}
			visited[s.Name] = true
			if origin := lookup(s.Name); origin != nil {
				queue = append(queue, origin)
			}
		}
	}
	return false
}

// copiesTwice reports whether c lists a whole stream as a source, and later a mirror of it. nats-server calls that
// a cycle. It accepts the opposite order, so such streams exist and must stay valid.
func (c *StreamConfig) copiesTwice(lookup func(name string) *StreamConfig) bool {
	listed := make(map[string]bool)
	for _, s := range c.Sources {
		origin := lookup(s.Name)
		if origin == nil || s.External != nil || s.filters()[0] != ">" {
			continue
		}
		if m := origin.Mirror; m != nil && m.External == nil && listed[m.Name] {
			return true
		}
		listed[s.Name] = true
	}
	return false
}
