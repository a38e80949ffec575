package api

import (
	"bytes"
	"iter"
)

// Level is the API level that shoal implements.
const Level = 5

// Names of message headers. They are case-sensitive.
const (
	HeaderMsgID                  = "Nats-Msg-Id"
	HeaderExpectedStream         = "Nats-Expected-Stream"
	HeaderExpectedLastSeq        = "Nats-Expected-Last-Sequence"
	HeaderExpectedLastSubjectSeq = "Nats-Expected-Last-Subject-Sequence"
	HeaderExpectedLastSubject    = "Nats-Expected-Last-Subject-Sequence-Subject"
	HeaderExpectedLastMsgID      = "Nats-Expected-Last-Msg-Id"
	HeaderRollup                 = "Nats-Rollup"
	HeaderTTL                    = "Nats-TTL"
	HeaderMarkerReason           = "Nats-Marker-Reason"
	HeaderIncr                   = "Nats-Incr"
	HeaderCounterSources         = "Nats-Counter-Sources"
	HeaderBatchID                = "Nats-Batch-Id"
	HeaderBatchSeq               = "Nats-Batch-Sequence"
	HeaderBatchCommit            = "Nats-Batch-Commit"
	HeaderSchedule               = "Nats-Schedule"
	HeaderScheduleTarget         = "Nats-Schedule-Target"
	HeaderScheduleSource         = "Nats-Schedule-Source"
	HeaderScheduleTTL            = "Nats-Schedule-TTL"
	HeaderScheduleRollup         = "Nats-Schedule-Rollup"
	HeaderScheduleTimeZone       = "Nats-Schedule-Time-Zone"
	HeaderScheduleNext           = "Nats-Schedule-Next"
	HeaderScheduler              = "Nats-Scheduler"
	HeaderStreamSource           = "Nats-Stream-Source"
	HeaderRequiredLevel          = "Nats-Required-Api-Level"
	HeaderTraceDest              = "Nats-Trace-Dest"
)

// Headers iterates over the names and values in a header block.
func Headers(block []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		_, rest, _ := bytes.Cut(block, []byte{'\n'})
		for len(rest) > 0 {
			var line []byte
			line, rest, _ = bytes.Cut(rest, []byte{'\n'})
			if name, value, ok := bytes.Cut(line, []byte{':'}); ok && !yield(name, bytes.TrimSpace(value)) {
				return
			}
		}
	}
}

// Header returns the first value of the named header, or nil if it is missing or empty.
func Header(block []byte, name string) []byte {
	for n, value := range Headers(block) {
		if string(n) == name {
			return value
		}
	}
	return nil
}

// AppendHeader adds a header to a block, which may be empty. It overwrites the block's final empty line, so
// the caller must own the block.
func AppendHeader[N, V string | []byte](block []byte, name N, value V) []byte {
	if len(block) == 0 {
		block = append(block, "NATS/1.0\r\n"...)
	} else {
		block = bytes.TrimSuffix(block, []byte("\r\n"))
	}
	block = append(append(block, name...), ": "...)
	return append(append(block, value...), "\r\n\r\n"...)
}
