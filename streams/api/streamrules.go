package api

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"shoal/subjects"
)

const defaultDuplicateWindow = 2 * time.Minute

// Prepare sets the defaults of c and validates it. If pedantic, it refuses to change a value that the client may
// rely on.
func (c *StreamConfig) Prepare(limits Limits, pedantic bool) *Error {
	r := &rules{pedantic: pedantic}
	r.refuse(strings.ContainsAny(c.Name, pathSeparators), CodeStreamNameSeparators)
	r.invalid(!IsName(c.Name), "stream name is required and "+nameRule)
	r.invalid(len(c.Name) > maxName, fmt.Sprint("stream name is too long, maximum allowed is ", maxName))
	r.invalid(len(c.Description) > maxDescription, fmt.Sprint("stream description is too long, maximum allowed is ", maxDescription))
	r.invalid(metadataSize(c.Metadata) > maxMetadata, fmt.Sprintf("stream metadata exceeds maximum size of %d bytes", maxMetadata))
	c.Replicas = cmp.Or(c.Replicas, 1)
	r.invalid(c.Replicas > 5, "maximum replicas is 5")
	r.refuse(c.Replicas < 0, CodeReplicasNegative)

	filters := 0
	for _, s := range append([]*Source{c.Mirror}, c.Sources...) {
		if s != nil {
			filters += len(s.filters())
		}
	}
	if r.refuseLong(len(c.Subjects), "subjects") || r.refuseLong(filters, "sources and transforms") {
		return r.err
	}
	c.prepareLimits(r, limits.Server.DuplicateWindow)
	c.prepareFeatures(r)
	c.checkMirror(r)
	c.checkSources(r)
	c.prepareSubjects(r)
	c.prepareRepublish(r)
	if t := c.SubjectTransform; t != nil {
		t.check(r, CodeTransformSrc, CodeTransformDest)
	}
	if p := c.Placement; p != nil {
		r.invalid(p.Preferred != "", "preferred server not permitted in placement")
		if p.Cluster == "" && len(p.Tags) == 0 {
			c.Placement = nil
		}
	}
	r.refuse(c.Replicas > 1 && !limits.Clustered, CodeReplicasNotSupported)

	maxBytes := limits.Account.StorageMaxStreamBytes
	if c.Storage == StorageMemory {
		maxBytes = limits.Account.MemoryMaxStreamBytes
	}
	r.refuse(limits.Account.MaxBytesRequired && c.MaxBytes < 0, CodeMaxBytesRequired)
	r.refuse(maxBytes > 0 && c.MaxBytes > maxBytes, CodeMaxBytesTooLarge)

	if c.Sealed {
		c.MaxAge, c.Discard = 0, DiscardNew
		c.DenyDelete, c.DenyPurge, c.AllowRollup = true, true, false
	}
	c.Metadata = storedMetadata(c.Metadata, c.requiredLevel())
	return r.err
}

func (c *StreamConfig) prepareLimits(r *rules, maxWindow time.Duration) {
	defaultUnlimited(r, &c.MaxMsgs, "max_msgs")
	defaultUnlimited(r, &c.MaxMsgsPerSubject, "max_msgs_per_subject")
	defaultUnlimited(r, &c.MaxBytes, "max_bytes")
	defaultUnlimited(r, &c.MaxMsgSize, "max_msg_size")
	defaultUnlimited(r, &c.MaxConsumers, "max_consumers")
	r.invalid(c.MaxAge < 0, "max age can not be negative")
	r.invalid(c.MaxAge > 0 && c.MaxAge < minInterval, "max age needs to be >= 100ms")

	window := &c.DuplicateWindow
	exceeds := func(limit time.Duration) bool { return limit > 0 && *window > limit }
	if *window == 0 && len(c.Origins()) == 0 {
		*window = defaultDuplicateWindow
		adjust(r, exceeds(maxWindow), window, maxWindow, "duplicate window limits are higher than current limits")
		adjust(r, exceeds(c.MaxAge), window, c.MaxAge, "duplicate window cannot be bigger than max age")
	}
	r.invalid(*window < 0, "duplicates window can not be negative")
	r.invalid(exceeds(c.MaxAge), "duplicates window can not be larger then max age")
	r.invalid(exceeds(maxWindow), "duplicates window can not be larger then server limit of "+maxWindow.String())
	r.invalid(*window > 0 && *window < minInterval, "duplicates window needs to be >= 100ms")

	if c.DiscardNewPerSubject {
		r.invalid(c.Discard != DiscardNew, "discard new per subject requires discard new policy to be set")
		r.invalid(c.MaxMsgsPerSubject < 0, "discard new per subject requires max msgs per subject > 0")
	}
}

// prepareFeatures checks the features that exclude each other, and enables those that others need.
func (c *StreamConfig) prepareFeatures(r *rules) {
	discardsNew := c.Discard == DiscardNew && !c.Sealed // sealing sets the policy
	needRollup := func(feature string) {
		r.invalid(r.pedantic && !c.AllowRollup, feature+" cannot be set if roll-ups are disabled")
		c.AllowRollup, c.DenyPurge = true, false
	}
	r.invalid(c.DenyPurge && c.AllowRollup, "roll-ups require the purge permission")
	if c.AllowMsgCounter {
		r.invalid(discardsNew, "counter stream cannot use discard new")
		r.invalid(c.AllowMsgTTL || c.SubjectDeleteMarkerTTL > 0, "counter stream cannot use message TTLs")
		r.invalid(c.AllowMsgSchedules, "counter stream cannot use message schedules")
		r.invalid(c.Retention != RetentionLimits, "counter stream can only use limits retention")
	}
	if ttl := c.SubjectDeleteMarkerTTL; ttl != 0 {
		r.invalid(ttl < 0, "subject delete marker TTL must not be negative")
		r.invalid(ttl < time.Second, "subject delete marker TTL must be at least 1 second")
		r.invalid(r.pedantic && !c.AllowMsgTTL, "subject delete marker cannot be set if message TTLs are disabled")
		c.AllowMsgTTL = true
		needRollup("subject delete marker")
	}
	if c.AllowMsgSchedules {
		r.invalid(discardsNew, "message scheduling cannot use discard new")
		needRollup("message scheduling")
	}
	if c.PersistMode == PersistAsync {
		r.invalid(c.Storage != StorageFile, "async persist mode is only supported on file storage")
		r.invalid(c.Replicas > 1, "async persist mode is not supported on replicated streams")
		r.invalid(c.AllowAtomic, "async persist mode is not supported with atomic batch publish")
	}
}

func (c *StreamConfig) prepareSubjects(r *rules) {
	if len(c.Subjects) == 0 && len(c.Origins()) == 0 {
		c.Subjects = []string{c.Name}
	}
	for _, s := range c.Subjects {
		r.invalid(!IsPattern(s), "invalid subject")
		r.invalid(s == ">" && !c.NoAck, "capturing all subjects requires no-ack to be true")
		r.invalid(s == ">" && c.Replicas > 1, "capturing all subjects requires replicas of 1")
		if !c.NoAck { // a client would take the acknowledgement for the response
			r.invalid(Overlap([]string{s}, "$JS.>", "$JSC.>", "$NRG.>") && !subjects.Covers("$JS.EVENT.>", s),
				"subjects that overlap with jetstream api require no-ack to be true")
			r.invalid(overlap(s, "$SYS.>") && !subjects.Covers("$SYS.ACCOUNT.>", s),
				"subjects that overlap with system api require no-ack to be true")
		}
	}
	a, b, found := findConflict(c.Subjects, overlap)
	r.invalid(found, fmt.Sprintf("subject %q overlaps with %q", a, b))
}

func (c *StreamConfig) prepareRepublish(r *rules) {
	p := c.Republish
	if p == nil {
		return
	}
	adjust(r, p.Src == "", &p.Src, ">", "republish source can not be empty")
	// A stream that transforms all of its subjects can republish the results unchanged.
	if t := c.SubjectTransform; t != nil && t.Dest != "" && p.Src == ">" && p.Dest == ">" && slices.Equal(c.Subjects, []string{t.Src}) {
		adjust(r, true, p, Republish{t.Dest, t.Dest, p.HeadersOnly}, "implicit republish based on subject transform")
	}
	r.invalid(Overlap(c.Subjects, p.Dest), "stream configuration for republish destination forms a cycle")
	_, err := SubjectTransform{p.Src, p.Dest}.Compile()
	r.invalid(err != nil, fmt.Sprintf("stream configuration for republish with transform from '%s' to '%s' not valid", p.Src, p.Dest))
}

// CheckCreate refuses the settings that only an update may make.
func (c *StreamConfig) CheckCreate() *Error {
	var r rules
	r.invalid(c.Sealed, "stream configuration for create can not be sealed")
	r.invalid(c.MirrorDirect && c.Mirror == nil, "stream has no mirror but does have mirror direct")
	return r.err
}

// CheckUpdate returns an error if the prepared configuration c may not replace old.
func (c *StreamConfig) CheckUpdate(old *StreamConfig) *Error {
	if old.IsRestoring() {
		return nil
	}
	const cannot = "stream configuration update can not "
	var r rules
	r.invalid(c.Storage != old.Storage, cannot+"change storage type")
	r.invalid((c.Retention == RetentionWorkQueue) != (old.Retention == RetentionWorkQueue), cannot+"change retention policy to/from workqueue")
	r.invalid(old.Sealed && !c.Sealed, cannot+"unseal a sealed stream")
	r.invalid(old.DenyDelete && !c.DenyDelete, cannot+"cancel deny message deletes")
	r.invalid(old.DenyPurge && !c.DenyPurge, cannot+"cancel deny purge")
	r.refuse(c.Mirror != nil && !equalJSON(c.Mirror, old.Mirror), CodeMirrorNotUpdatable)
	r.invalid(old.AllowMsgTTL && !c.AllowMsgTTL, "message TTL status can not be disabled")
	r.invalid(c.AllowMsgCounter != old.AllowMsgCounter, cannot+"change message counter setting")
	r.invalid(old.AllowMsgSchedules && !c.AllowMsgSchedules, "message schedules can not be disabled")
	r.invalid(c.PersistMode != old.PersistMode, cannot+"change persist mode")
	return r.err
}

// Check returns an error that names the existing consumers that exceed the limits.
func (l ConsumerLimits) Check(consumers map[string]*ConsumerConfig) *Error {
	var names []string
	for name, c := range consumers {
		if l.MaxAckPending > 0 && c.MaxAckPending > l.MaxAckPending || l.InactiveThreshold > 0 && c.InactiveThreshold > l.InactiveThreshold {
			names = append(names, name)
		}
	}
	if names == nil {
		return nil
	}
	slices.Sort(names)
	return CodeStreamUpdateFailed.Err("change to limits violates consumers: " + strings.Join(names, ", "))
}
