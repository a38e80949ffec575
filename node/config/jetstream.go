package config

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"shoal/node/jetstream"
	"shoal/streams/api"
)

// jetStream reads the top-level keys for streams.
func (b *block) jetStream(o *jetstream.Options) {
	b.text(&o.StoreDir, "store_dir", "storedir")
	if v := b.take("feature_flags"); v != nil {
		flags := b.block(v, "feature_flags")
		flags.flag(&o.AckV2, "js_ack_fc_v2")
		for _, e := range flags.entries {
			flags.noEffect("shoal has no such flag", strings.ToLower(e.key))
		}
	}
	var j *block
	if j, o.Enabled = b.switchOrBlock("jetstream"); j == nil {
		return
	}
	if v := j.take("store_dir", "store", "storedir"); v != nil {
		if o.StoreDir != "" && !b.isVariable("store_dir", "storedir") {
			j.fail(v.at, "store_dir", "is also set at the top level, remove one of them")
		}
		o.StoreDir, _ = j.textOf(v, "store_dir")
	}
	j.flag(&o.Enabled, "enabled", "enable")
	j.text(&o.Domain, "domain")
	j.text(&o.UniqueTag, "unique_tag")
	j.duration(&o.ReplaceAfter, false, "replace_after")
	j.storeLimit(&o.MaxMemory, "max_memory_store", "max_mem_store", "max_mem")
	j.storeLimit(&o.MaxStorage, "max_file_store", "max_file")
	j.limit(&o.MaxRequests, "request_queue_limit")
	strict := true
	j.flag(&strict, "strict")
	o.AllowUnknownFields = !strict
	if v := j.take("limits"); v != nil {
		j.block(v, "jetstream.limits").streamLimits(&o.Limits)
	}
	j.unusedStreamKeys()
	j.done()
}

// switchOrBlock reads a key that is enabled, disabled or a block, which also enables it.
func (b *block) switchOrBlock(name string) (inner *block, on bool) {
	v := b.take(name)
	if v == nil || isOff(v) {
		return nil, false
	}
	switch d := v.data.(type) {
	case []entry:
		return b.block(v, b.prefix()+name), true
	case bool:
		return nil, true
	case string:
		if strings.EqualFold(d, "enabled") || strings.EqualFold(d, "enable") {
			return nil, true
		}
	}
	if !b.isVariable(name) {
		b.fail(v.at, name, "must be enabled, disabled or a block in braces")
	}
	return nil, false
}

func (b *block) streamLimits(l *api.ServerLimits) {
	b.limit(&l.MaxAckPending, "max_ack_pending")
	b.limit(&l.MaxRequestBatch, "max_request_batch")
	b.number(&l.DefaultMaxConsumers, -1, maxNumber, "default_max_consumers")
	if v := b.take("duplicate_window"); v != nil {
		l.DuplicateWindow, _ = b.durationOf(v, false, "duplicate_window")
	}
	b.noEffect(ownReplication, "max_ha_assets")
	if v := b.take("batch"); v != nil {
		batch := b.block(v, b.prefix()+"batch")
		batch.limit(&l.MaxBatchesPerStream, "max_inflight_per_stream")
		batch.limit(&l.MaxBatches, "max_inflight_total")
		batch.limit(&l.MaxBatchMsgs, "max_msgs")
		batch.duration(&l.BatchTimeout, false, "timeout")
		batch.done()
	}
	b.done()
}

const ownReplication = "it tunes the replication of nats-server, and that of shoal differs"

func (b *block) unusedStreamKeys() {
	// Not even --ignore_unsupported stores data in the clear that was meant to be encrypted.
	for _, name := range []string{"key", "ek", "encryption_key", "prev_key", "prev_ek", "prev_encryption_key", "cipher", "tpm"} {
		if v := b.take(name); v != nil {
			b.fail(v.at, name, "shoal does not encrypt streams; put store_dir on an encrypted file system, and remove this key")
		}
	}
	if v := b.take("sync_interval", "sync"); v != nil {
		if text, _ := v.data.(string); !strings.EqualFold(text, "always") {
			b.warnf(v.at, "%ssync_interval: has no effect, shoal always syncs before it acknowledges", b.prefix())
		}
	}
	for _, name := range []string{"max_outstanding_catchup", "meta_compact", "meta_compact_size", "meta_compact_sync", "extension_hint"} {
		b.noEffect(ownReplication, name)
	}
	for _, name := range []string{"max_buffered_size", "max_buffered_msgs", "max_concurrent_io"} {
		b.noEffect("all streams share one queue and one writer", name)
	}
	b.noEffect("request_queue_limit covers all requests", "info_queue_limit")
}

// accountStreams reads whether an account may use streams, and its limits.
func (b *block) accountStreams(o *jetstream.Options, account string) {
	j, on := b.switchOrBlock("jetstream")
	if !on {
		return
	}
	l := api.Unlimited()
	if j != nil {
		j.size(&l.MaxMemory, "max_memory", "max_mem", "mem", "memory")
		j.size(&l.MaxStorage, "max_store", "max_file", "max_disk", "store", "disk")
		j.size(&l.MemoryMaxStreamBytes, "memory_max_stream_bytes", "mem_max_stream_bytes")
		j.size(&l.StorageMaxStreamBytes, "store_max_stream_bytes", "disk_max_stream_bytes")
		j.number(&l.MaxStreams, -1, maxNumber, "max_streams", "streams")
		j.number(&l.MaxConsumers, -1, maxNumber, "max_consumers", "consumers")
		j.number(&l.MaxAckPending, -1, maxNumber, "max_ack_pending")
		j.flag(&l.MaxBytesRequired, "max_bytes_required", "max_stream_bytes", "max_bytes")
		j.noEffect(ownReplication, "cluster_traffic")
		j.done()
	}
	if o.Accounts == nil {
		o.Accounts = make(map[string]api.AccountLimits)
	}
	o.Accounts[account] = l
}

// storeLimit stores a size for which the file and the options swap the meanings of 0 (nothing) and -1 (default).
func (b *block) storeLimit(to *int64, names ...string) {
	n := int64(-1)
	if b.size(&n, names...); n >= 0 {
		*to = cmp.Or(n, -1)
	}
}

// size stores a number of bytes, or -1. In quotes, all units are powers of 1,024.
func (b *block) size(to *int64, names ...string) {
	v := b.take(names...)
	if v == nil {
		return
	}
	n, ok := v.data.(int64)
	if text, isText := v.data.(string); isText {
		n, ok = parseSize(text)
	}
	if !ok || n < -1 {
		b.fail(v.at, names[0], "must be a size such as 10GB, or -1")
		return
	}
	*to = n
}

func parseSize(text string) (int64, bool) {
	text = strings.TrimSuffix(strings.TrimSuffix(strings.ToUpper(text), "B"), "I")
	digits := strings.TrimRight(text, "KMGT")
	shift := 10 * slices.Index([]string{"", "K", "M", "G", "T"}, text[len(digits):])
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || shift < 0 || n<<shift>>shift != n {
		return 0, false
	}
	return n << shift, true
}
