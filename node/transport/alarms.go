package transport

import (
	"container/heap"
	"context"
	"sync"
	"time"
)

// Alarms calls functions at set times, all from one goroutine. So a connection needs neither a goroutine nor
// a timer for its PINGs.
type Alarms struct {
	wake chan struct{}

	mu     sync.Mutex // guards the rest and the fields of every alarm in heap
	heap   alarmHeap
	paused bool
}

// Alarm is a scheduled callback. Fire must not block. It returns the time of the next call, or the zero time
// for none.
type Alarm struct {
	Fire     func(now time.Time) time.Time
	at       time.Time
	index    int32 // heap position, counted from 1; 0 if the alarm is not set
	canceled bool
}

func newAlarms() *Alarms { return &Alarms{wake: make(chan struct{}, 1)} }

// Set schedules a for the given time and replaces any earlier schedule. The zero time unsets a.
func (s *Alarms) Set(a *Alarm, at time.Time) {
	s.mu.Lock()
	if !a.canceled {
		s.schedule(a, at)
	}
	first := len(s.heap) > 0 && s.heap[0] == a
	s.mu.Unlock()
	if first {
		s.wakeUp()
	}
}

func (s *Alarms) wakeUp() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// setPaused keeps alarms from firing, or lets them fire again.
func (s *Alarms) setPaused(on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.paused = on
	s.wakeUp()
}

// Cancel disables a permanently. Fire may still be running when Cancel returns.
func (s *Alarms) Cancel(a *Alarm) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.schedule(a, time.Time{})
	a.canceled = true
}

// schedule moves a to its position in the heap. The zero time removes it. The caller holds the lock.
func (s *Alarms) schedule(a *Alarm, at time.Time) {
	a.at = at
	switch {
	case at.IsZero() && a.index != 0:
		heap.Remove(&s.heap, int(a.index-1))
	case at.IsZero():
	case a.index == 0:
		heap.Push(&s.heap, a)
	default:
		heap.Fix(&s.heap, int(a.index-1))
	}
}

// Run fires the alarms until ctx ends.
func (s *Alarms) Run(ctx context.Context) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		timer.Reset(s.fireDue())
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		case <-timer.C:
		}
	}
}

// fireDue fires all due alarms and returns the time until the next alarm.
func (s *Alarms) fireDue() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.heap) > 0 && !s.paused {
		a := s.heap[0]
		now := time.Now()
		if wait := a.at.Sub(now); wait > 0 {
			return wait
		}
		s.schedule(a, time.Time{})
		s.mu.Unlock()
		next := a.Fire(now)
		s.mu.Lock()
		// An alarm that was set again in the meantime keeps that time.
		if a.index == 0 && !a.canceled && !next.IsZero() {
			s.schedule(a, next)
		}
	}
	return time.Hour
}

// alarmHeap implements [heap.Interface], with the earliest alarm first.
type alarmHeap []*Alarm

func (h alarmHeap) Len() int           { return len(h) }
func (h alarmHeap) Less(i, j int) bool { return h[i].at.Before(h[j].at) }
func (h alarmHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = int32(i+1), int32(j+1)
}

func (h *alarmHeap) Push(x any) {
	a := x.(*Alarm)
	*h = append(*h, a)
	a.index = int32(len(*h))
}

func (h *alarmHeap) Pop() any {
	old := *h
	a := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	a.index = 0
	return a
}

// IsSet reports whether a is scheduled.
func (s *Alarms) IsSet(a *Alarm) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return a.index != 0
}
