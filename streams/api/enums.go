package api

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
)

func enumName[T ~uint8](v T, names []string) string {
	if int(v) < len(names) {
		return names[v]
	}
	return strconv.Itoa(int(v))
}

func parseEnum[T ~uint8](v *T, text []byte, names []string) error {
	i := slices.Index(names, string(text))
	if i < 0 {
		return fmt.Errorf("can not unmarshal %q", strconv.Quote(string(text)))
	}
	*v = T(i)
	return nil
}

// Retention decides how long a stream keeps a message.
type Retention uint8

// Values of [Retention].
const (
	RetentionLimits Retention = iota
	RetentionInterest
	RetentionWorkQueue
)

var retentionNames = []string{"limits", "interest", "workqueue"}

func (v Retention) String() string                { return enumName(v, retentionNames) }
func (v Retention) MarshalText() ([]byte, error)  { return []byte(v.String()), nil }
func (v *Retention) UnmarshalText(b []byte) error { return parseEnum(v, b, retentionNames) }

// Discard decides whether a full stream removes old messages or refuses new ones.
type Discard uint8

// Values of [Discard].
const (
	DiscardOld Discard = iota
	DiscardNew
)

var discardNames = []string{"old", "new"}

func (v Discard) String() string                { return enumName(v, discardNames) }
func (v Discard) MarshalText() ([]byte, error)  { return []byte(v.String()), nil }
func (v *Discard) UnmarshalText(b []byte) error { return parseEnum(v, bytes.ToLower(b), discardNames) }

// Storage says where a stream keeps its messages.
type Storage uint8

// Values of [Storage].
const (
	StorageFile Storage = iota
	StorageMemory
)

var storageNames = []string{"file", "memory"}

func (v Storage) String() string                { return enumName(v, storageNames) }
func (v Storage) MarshalText() ([]byte, error)  { return []byte(v.String()), nil }
func (v *Storage) UnmarshalText(b []byte) error { return parseEnum(v, b, storageNames) }

// Compression is the compression that a stream asks for.
type Compression uint8

// Values of [Compression].
const (
	CompressionNone Compression = iota
	CompressionS2
)

var compressionNames = []string{"none", "s2"}

func (v Compression) String() string               { return enumName(v, compressionNames) }
func (v Compression) MarshalText() ([]byte, error) { return []byte(v.String()), nil }
func (v *Compression) UnmarshalText(b []byte) error {
	if parseEnum(v, b, compressionNames) != nil {
		return errors.New("unknown compression algorithm")
	}
	return nil
}

// PersistMode says whether a stream may acknowledge a message before it is written.
type PersistMode uint8

// Values of [PersistMode].
const (
	PersistDefault PersistMode = iota
	PersistAsync
)

var persistModeNames = []string{"default", "async"}

func (v PersistMode) String() string               { return enumName(v, persistModeNames) }
func (v PersistMode) MarshalText() ([]byte, error) { return []byte(v.String()), nil }
func (v *PersistMode) UnmarshalText(b []byte) error {
	if len(b) == 0 {
		b = []byte("default")
	}
	return parseEnum(v, b, persistModeNames)
}

// DeliverPolicy selects the first message of a consumer.
type DeliverPolicy uint8

// Values of [DeliverPolicy].
const (
	DeliverAll DeliverPolicy = iota
	DeliverLast
	DeliverNew
	DeliverByStartSequence
	DeliverByStartTime
	DeliverLastPerSubject
)

var deliverPolicyNames = []string{"all", "last", "new", "by_start_sequence", "by_start_time", "last_per_subject"}

func (v DeliverPolicy) String() string               { return enumName(v, deliverPolicyNames) }
func (v DeliverPolicy) MarshalText() ([]byte, error) { return []byte(v.String()), nil }
func (v *DeliverPolicy) UnmarshalText(b []byte) error {
	if string(b) == "undefined" {
		b = []byte("all")
	}
	return parseEnum(v, b, deliverPolicyNames)
}

// AckPolicy says how the clients of a consumer acknowledge messages.
type AckPolicy uint8

// Values of [AckPolicy].
const (
	AckNone AckPolicy = iota
	AckAll
	AckExplicit
	AckFlowControl
)

var ackPolicyNames = []string{"none", "all", "explicit", "flow_control"}

func (v AckPolicy) String() string                { return enumName(v, ackPolicyNames) }
func (v AckPolicy) MarshalText() ([]byte, error)  { return []byte(v.String()), nil }
func (v *AckPolicy) UnmarshalText(b []byte) error { return parseEnum(v, b, ackPolicyNames) }

// ReplayPolicy says whether a consumer keeps the original intervals between messages.
type ReplayPolicy uint8

// Values of [ReplayPolicy].
const (
	ReplayInstant ReplayPolicy = iota
	ReplayOriginal
)

var replayPolicyNames = []string{"instant", "original"}

func (v ReplayPolicy) String() string                { return enumName(v, replayPolicyNames) }
func (v ReplayPolicy) MarshalText() ([]byte, error)  { return []byte(v.String()), nil }
func (v *ReplayPolicy) UnmarshalText(b []byte) error { return parseEnum(v, b, replayPolicyNames) }

// PriorityPolicy decides which pull request gets the next message.
type PriorityPolicy uint8

// Values of [PriorityPolicy].
const (
	PriorityNone PriorityPolicy = iota
	PriorityOverflow
	PriorityPinnedClient
	PriorityPrioritized
)

var priorityPolicyNames = []string{"none", "overflow", "pinned_client", "prioritized"}

func (v PriorityPolicy) String() string               { return enumName(v, priorityPolicyNames) }
func (v PriorityPolicy) MarshalText() ([]byte, error) { return []byte(v.String()), nil }
func (v *PriorityPolicy) UnmarshalText(b []byte) error {
	if parseEnum(v, b, priorityPolicyNames) != nil {
		return fmt.Errorf("unknown priority policy: %q", b)
	}
	return nil
}

// Action says whether a [ConsumerRequest] may create a consumer, update it, or do either.
type Action uint8

// Values of [Action].
const (
	ActionCreateOrUpdate Action = iota
	ActionCreate
	ActionUpdate
)

var actionNames = []string{"", "create", "update"}

func (v Action) String() string               { return enumName(v, actionNames) }
func (v Action) MarshalText() ([]byte, error) { return []byte(v.String()), nil }
func (v *Action) UnmarshalText(b []byte) error {
	if parseEnum(v, b, actionNames) != nil {
		return fmt.Errorf("unknown consumer action: %q", b)
	}
	return nil
}
