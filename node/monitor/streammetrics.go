package monitor

import (
	"cmp"
	"slices"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"shoal/node/jetstream"
	"shoal/streams"
)

// maxLabeled limits the streams, and the consumers, that have series. Clients can create any number of them.
const maxLabeled = 1000

func (s *samples) jetStream(js *jetstream.Service) {
	if js == nil {
		return
	}
	sample, err := sampleStreams(js)
	s.gauge("streams_available", "Whether this server serves streams and they respond.", boolValue(err == nil))
	if js.Err() == nil {
		s.store(js)
		s.replication(js.Cluster())
	}
	if err == nil {
		s.streams(sample.streams)
		s.consumers(sample.consumers)
	}
}

func (s *samples) store(js *jetstream.Service) {
	o, total := js.Options(), js.Summary()
	usage := func(storage string, used uint64, limit int64) {
		s.gauge("store_used_bytes", "Size of all messages in streams.", float64(used), "storage", storage)
		s.gauge("store_limit_bytes", "Limit on the size of all messages in streams.", float64(limit), "storage", storage)
	}
	usage("file", total.Storage, o.MaxStorage)
	usage("memory", total.Memory, o.MaxMemory)
	s.counter("stream_api_requests_total", "Requests to the JetStream API.", float64(total.API.Total))
	s.counter("stream_api_errors_total", "Requests to the JetStream API that failed.", float64(total.API.Errors))

	store := &total.Store
	histogram := func(name, help string, h streams.Histogram) {
		desc, _ := s.desc(name, help, nil)
		s.ch <- prometheus.MustNewConstHistogram(desc, h.Count, h.Sum, h.Buckets)
	}
	histogram("store_sync_seconds", "Time to write and sync one batch.", store.SyncSeconds)
	histogram("store_batch_records", "Messages and other changes that share one sync.", store.BatchSize)
	s.gauge("store_stalled_seconds", "Age of the write in progress.", store.Stalled.Seconds())
	s.gauge("store_queued_bytes", "Memory used by changes that wait for the next write.", float64(store.QueuedBytes))
	s.counter("store_written_bytes_total", "Bytes written to the journal.", float64(store.WrittenBytes))
	s.gauge("store_disk_bytes", "Size of the journal and the sealed files.", float64(store.JournalBytes+store.FileBytes))
	s.gauge("store_full", "Whether publishes are refused for lack of disk space.", boolValue(store.Full))
	s.gauge("store_damaged_files", "Sealed files that failed a check.", float64(len(store.Damaged)))
	s.counter("store_healed_files_total", "Damaged or missing files that were fetched from other replicas.", float64(store.Healed))
	s.counter("store_hash_mismatches_total", "Sealed files whose contents differed between replicas.", float64(store.Mismatches))
}

// streams emits the series of the largest streams.
func (s *samples) streams(list []*streamRow) {
	list = slices.DeleteFunc(list, func(st *streamRow) bool { return !st.Leads })
	s.gauge("streams", "Streams that this server leads, including buckets.", float64(len(list)))
	slices.SortStableFunc(list, func(a, b *streamRow) int { return cmp.Compare(b.Bytes, a.Bytes) })
	for _, st := range firstOf(list, maxLabeled) {
		if !utf8.ValidString(st.Stream) {
			continue // not allowed in a label
		}
		labels := []string{labelAccount, st.Account, "stream", st.Stream}
		s.gauge("stream_messages", "Messages in a stream.", float64(st.Messages), labels...)
		s.gauge("stream_bytes", "Size of the messages in a stream.", float64(st.Bytes), labels...)
		s.counter("stream_stored_messages_total", "Last sequence of a stream.", float64(st.lastSeq), labels...)
		s.gauge("stream_source_lag_messages", "Messages that a mirror or sources have yet to copy.", float64(st.SourceLag), labels...)
	}
}

// consumers emits the series of the durable consumers that are furthest behind. Other consumers have random names,
// each of which would leave series behind in Prometheus.
func (s *samples) consumers(list []*consumerRow) {
	s.gauge("consumers", "Consumers of the streams that this server leads.", float64(len(list)))
	list = slices.DeleteFunc(list, func(c *consumerRow) bool {
		return !c.durable || !utf8.ValidString(c.Stream) || !utf8.ValidString(c.Consumer)
	})
	slices.SortStableFunc(list, func(a, b *consumerRow) int { return cmp.Compare(b.Age, a.Age) })
	for _, c := range firstOf(list, maxLabeled) {
		labels := []string{labelAccount, c.Account, "stream", c.Stream, "consumer", c.Consumer}
		s.gauge("consumer_pending_messages", "Messages that a consumer has not delivered yet.", float64(c.Pending), labels...)
		s.gauge("consumer_unacknowledged_messages", "Delivered messages that await an acknowledgement.", float64(c.Unacked), labels...)
		s.gauge("consumer_oldest_unacknowledged_seconds", "Age of the oldest pending or unacknowledged message, or 0.", c.Age.Seconds(), labels...)
		s.counter("consumer_processed_messages_total", "Messages acknowledged, or delivered if they need no acknowledgement.", float64(c.processed), labels...)
		s.counter("consumer_redeliveries_total", "Repeated deliveries.", float64(c.redeliveries), labels...)
	}
}
