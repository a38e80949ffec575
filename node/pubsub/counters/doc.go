// Package counters counts messages at a low cost per message, and adds up the counts of many connections.
//
//	fanOut.Add(receivers)                     // per message, without synchronization
//	reader.AddBatch(messages, misses, &fanOut) // per batch
//	totals.Count(traffic, reader)             // when statistics are requested
//
// Start with traffic.go.
package counters
