package api

import (
	"bytes"
	"encoding/json"
	"maps"
	"strconv"
)

// Version is the version of nats-server whose API shoal implements.
const Version = "2.15.2"

// Metadata keys that the server sets. Only the first is stored.
const (
	keyRequiredLevel = "_nats.req.level"
	keyLevel         = "_nats.level"
	keyVersion       = "_nats.ver"
)

// storedMetadata returns a copy of m for a configuration that needs the given API level.
func storedMetadata(m map[string]string, level int) map[string]string {
	stored := make(map[string]string, len(m)+1)
	maps.Copy(stored, m)
	delete(stored, keyLevel)
	delete(stored, keyVersion)
	delete(stored, keyRestoring)
	stored[keyRequiredLevel] = strconv.Itoa(level)
	return stored
}

func reportedMetadata(m map[string]string) map[string]string {
	reported := map[string]string{keyLevel: strconv.Itoa(Level), keyVersion: Version}
	maps.Copy(reported, m)
	return reported
}

func metadataSize(m map[string]string) (size int) {
	for key, value := range m {
		size += len(key) + len(value)
	}
	return size
}

// Reported returns a copy of c for a response, with the server's version and API level in the metadata.
func (c *StreamConfig) Reported() *StreamConfig {
	reported := *c
	reported.Metadata = reportedMetadata(c.Metadata)
	return &reported
}

// Reported returns a copy of c for a response, with the server's version and API level in the metadata.
func (c *ConsumerConfig) Reported() *ConsumerConfig {
	reported := *c
	reported.Metadata = reportedMetadata(c.Metadata)
	return &reported
}

func (c *StreamConfig) requiredLevel() int {
	switch {
	case c.AllowBatched:
		return 4
	case c.AllowMsgCounter || c.AllowAtomic || c.AllowMsgSchedules || c.PersistMode == PersistAsync:
		return 2
	case c.AllowMsgTTL:
		return 1
	}
	return 0
}

// SetRequiredLevel records in the metadata which API level c needs. Prepare calls it. Call it again after a
// change of PauseUntil.
func (c *ConsumerConfig) SetRequiredLevel() {
	level := 0
	switch {
	case c.AckPolicy == AckFlowControl:
		level = 4
	case c.PauseUntil != nil && !c.PauseUntil.IsZero() || c.PriorityPolicy != PriorityNone:
		level = 1
	}
	c.Metadata = storedMetadata(c.Metadata, level)
}

// Equal reports whether two prepared configurations are the same.
func (c *StreamConfig) Equal(other *StreamConfig) bool { return equalJSON(c, other) }

// Equal reports whether two prepared configurations are the same.
func (c *ConsumerConfig) Equal(other *ConsumerConfig) bool { return equalJSON(c, other) }

// equalJSON compares encodings, so that an empty list equals a missing one.
func equalJSON(a, b any) bool {
	x, errX := json.Marshal(a)
	y, errY := json.Marshal(b)
	return errX == nil && errY == nil && bytes.Equal(x, y)
}
