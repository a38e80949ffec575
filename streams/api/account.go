package api

import (
	"cmp"
	"time"
)

// AccountInfo is the response to $JS.API.INFO.
type AccountInfo struct {
	Memory          uint64        `json:"memory"`
	Storage         uint64        `json:"storage"`
	ReservedMemory  uint64        `json:"reserved_memory"`
	ReservedStorage uint64        `json:"reserved_storage"`
	Streams         int           `json:"streams"`
	Consumers       int           `json:"consumers"`
	Limits          AccountLimits `json:"limits"`
	Domain          string        `json:"domain,omitempty"`
	API             APIStats      `json:"api"`
}

// APIStats counts API requests.
type APIStats struct {
	Level  int    `json:"level"`
	Total  uint64 `json:"total"`
	Errors uint64 `json:"errors"`
}

// AccountLimits limits the streams of an account. A negative value means no limit. So does 0, except that a
// MaxMemory or MaxStorage of 0 allows no messages of that storage type.
type AccountLimits struct {
	MaxMemory             int64 `json:"max_memory"`
	MaxStorage            int64 `json:"max_storage"`
	MaxStreams            int   `json:"max_streams"`
	MaxConsumers          int   `json:"max_consumers"` // per stream
	MaxAckPending         int   `json:"max_ack_pending"`
	MemoryMaxStreamBytes  int64 `json:"memory_max_stream_bytes"`
	StorageMaxStreamBytes int64 `json:"storage_max_stream_bytes"`
	MaxBytesRequired      bool  `json:"max_bytes_required"`
}

// Unlimited returns the limits of an account that has none.
func Unlimited() AccountLimits { return AccountLimits{-1, -1, -1, -1, -1, -1, -1, false} }

// ServerLimits limits the streams and consumers of all accounts. A value of 0 or less means no limit, unless the
// field has a default.
type ServerLimits struct {
	MaxRequestBatch int           `json:"max_request_batch,omitempty"`
	MaxAckPending   int           `json:"max_ack_pending,omitempty"`
	DuplicateWindow time.Duration `json:"max_duplicate_window,omitempty"`
	// DefaultMaxConsumers applies to a stream if neither it nor its account has a limit. The default is 1,000.
	DefaultMaxConsumers int `json:"default_max_consumers,omitempty"`
	// MaxBatchesPerStream limits open batches. The default is 50 atomic and 1,000 fast batches.
	MaxBatchesPerStream int `json:"max_batch_inflight_per_stream,omitempty"`
	// MaxBatches limits open batches in all streams. The default is 1,000 atomic and 50,000 fast batches.
	MaxBatches int `json:"max_batch_inflight_total,omitempty"`
	// MaxBatchMsgs limits the messages of an atomic batch. The default is 1,000.
	MaxBatchMsgs int `json:"max_batch_size,omitempty"`
	// BatchTimeout is the idle time after which a batch is abandoned. The default is 10 seconds.
	BatchTimeout time.Duration `json:"max_batch_timeout,omitempty"`
}

// Limits holds all limits that apply to a configuration.
type Limits struct {
	Server  ServerLimits
	Account AccountLimits
	// Clustered allows more than one replica.
	Clustered bool
}

const defaultMaxConsumers = 1000

// MaxConsumers returns the number of consumers that a stream may have, or 0 if there is no limit.
func (l Limits) MaxConsumers(stream *StreamConfig) int {
	return max(0, cmp.Or(lowestLimit(stream.MaxConsumers, l.Account.MaxConsumers), l.Server.DefaultMaxConsumers, defaultMaxConsumers))
}

// lowestLimit returns the lowest positive value, or 0 if there is none.
func lowestLimit(limits ...int) (lowest int) {
	for _, n := range limits {
		if n > 0 && (lowest == 0 || n < lowest) {
			lowest = n
		}
	}
	return lowest
}
