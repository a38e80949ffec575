package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"time"

	"shoal/compat/internal/ledger"
	"shoal/compat/internal/streamload"
)

const (
	publishers   = 2 // for each stream
	consumerName = "worker"
	ackWait      = 200 * time.Millisecond
)

// workload describes a stream and its messages.
type workload struct {
	name    string
	window  int // unacknowledged publishes of each publisher
	maxSize int
	isQueue bool // acknowledged messages are removed
	// keys makes the stream keep the last value of this many keys, and have no consumer. It is a multiple of
	// publishers, so that each key has one writer.
	keys int
}

// stream is a workload and the server's promises for it.
type stream struct {
	workload
	*ledger.Ledger
}

// The large values make the servers rotate, compact and delete files even in short rounds.
var workloads = []workload{
	{name: "LOG", window: 16, maxSize: 256},
	{name: "JOBS", window: 4, maxSize: 1 << 10, isQueue: true},
	{name: "VALUES", window: 2, maxSize: 64 << 10, keys: 32 * publishers},
}

func (w workload) hasConsumer() bool { return w.keys == 0 }

func (w workload) create(c *streamload.Conn) error {
	settings := fmt.Sprintf(`"subjects":["%s.*"],"allow_direct":true`, w.name)
	if w.isQueue {
		settings += `,"retention":"workqueue"`
	}
	if w.keys > 0 {
		settings += `,"max_msgs_per_subject":1`
	}
	if err := c.CreateStream(w.name, settings); err != nil || !w.hasConsumer() {
		return err
	}
	return c.CreateConsumer(w.name, consumerName, fmt.Sprintf(`"ack_wait":%d`, ackWait), `"max_ack_pending":-1`)
}

func (w workload) subject(id int) string {
	return fmt.Sprint(w.name, ".", id%max(w.keys, publishers))
}

// payload returns the content of a message: its ID, repeated a varying number of times.
func (w workload) payload(id int) []byte {
	return bytes.Repeat(binary.LittleEndian.AppendUint64(nil, uint64(id)), 1+id*7919%(w.maxSize/8))
}

// identify returns the ID in a payload, or -1 if the payload is altered.
func (w workload) identify(payload []byte) int {
	if len(payload) >= 8 {
		if id := int(binary.LittleEndian.Uint32(payload)); bytes.Equal(payload, w.payload(id)) {
			return id
		}
	}
	return -1
}
