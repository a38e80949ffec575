package main

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
)

// stampSize is the part of a payload that holds the publisher, the number and the time of a message.
const stampSize = 17

// payload returns a numbered message whose other bytes can be checked.
func payload(publisher, number, filler int) []byte {
	data := bytes.Repeat([]byte{byte(number)}, stampSize+filler)
	data[0] = byte(publisher)
	binary.BigEndian.PutUint64(data[1:], uint64(number))
	binary.BigEndian.PutUint64(data[9:], uint64(time.Now().UnixNano()))
	return data
}

// tally records the messages of a subscriber or of a queue group.
type tally struct {
	name      string
	unordered bool

	mu                                    sync.Mutex  // guards the fields below
	seen                                  [256][]bool // by publisher and number
	received, doubled, reordered, damaged int
	delay                                 time.Duration // the longest since takeDelay
}

func (t *tally) add(m *nats.Msg) {
	t.mu.Lock()
	defer t.mu.Unlock()
	data := m.Data
	if len(data) < stampSize || binary.BigEndian.Uint64(data[1:]) > 1<<26 || bytes.Count(data[stampSize:], data[8:9]) != len(data)-stampSize {
		t.damaged++
		return
	}
	t.delay = max(t.delay, time.Since(time.Unix(0, int64(binary.BigEndian.Uint64(data[9:])))))
	seen, number := &t.seen[data[0]], int(binary.BigEndian.Uint64(data[1:]))
	switch {
	case number >= len(*seen):
		*seen = append(*seen, make([]bool, number+1-len(*seen))...)
	case (*seen)[number]:
		t.doubled++
		return
	case !t.unordered:
		t.reordered++
	}
	(*seen)[number] = true
	t.received++
}

// count returns the number of distinct messages.
func (t *tally) count() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.received
}

// takeDelay returns the longest delay of a message since the last call.
func (t *tally) takeDelay() (d time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	d, t.delay = t.delay, 0
	return d
}

// check returns an error unless that many messages have arrived, intact, once and in order.
func (t *tally) check(sent int) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.received == sent && t.doubled+t.reordered+t.damaged == 0 {
		return nil
	}
	return fmt.Errorf("%s: of %d messages, %d are lost, %d doubled, %d reordered and %d damaged",
		t.name, sent, sent-t.received, t.doubled, t.reordered, t.damaged)
}

// faults collects the first errors of many goroutines.
type faults struct {
	mu   sync.Mutex // guards list
	list []error
}

func (f *faults) add(where string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err != nil && len(f.list) < 12 {
		f.list = append(f.list, fmt.Errorf("%s %s: %w", time.Now().Format("15:04:05.000"), where, err))
	}
}

func (f *faults) err() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return errors.Join(f.list...)
}
