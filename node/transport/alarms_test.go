package transport

import (
	"context"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// TestAlarmOrder checks against a plain list which alarms fire, and in which order.
func TestAlarmOrder(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		s := newAlarms()
		base := time.Now().Add(-time.Hour) // all are due
		var fired []int
		alarms := make([]Alarm, rapid.IntRange(1, 20).Draw(rt, "alarms"))
		at := make([]int, len(alarms)) // 0 means not set
		for i := range alarms {
			alarms[i].Fire = func(time.Time) time.Time {
				fired = append(fired, i)
				return time.Time{}
			}
		}
		for range rapid.IntRange(0, 60).Draw(rt, "steps") {
			i := rapid.IntRange(0, len(alarms)-1).Draw(rt, "alarm")
			if alarms[i].canceled {
				s.Set(&alarms[i], base) // has no effect any more
			} else if at[i] = rapid.IntRange(0, 1000).Draw(rt, "at"); at[i] == 0 {
				s.Cancel(&alarms[i])
			} else {
				s.Set(&alarms[i], base.Add(time.Duration(at[i])*time.Second))
			}
		}
		s.fireDue()
		for i, a := range at {
			if (a > 0) != slices.Contains(fired, i) {
				rt.Fatalf("alarm %d set to %d, fired %v", i, a, fired)
			}
		}
		if !slices.IsSortedFunc(fired, func(i, j int) int { return at[i] - at[j] }) {
			rt.Fatalf("fired in the order %v of times %v", fired, at)
		}
	})
}

func TestCancelWhileFiring(t *testing.T) {
	s := newAlarms()
	var a Alarm
	a.Fire = func(now time.Time) time.Time {
		s.Cancel(&a)
		return now
	}
	s.Set(&a, time.Now())
	s.fireDue()
	if len(s.heap) != 0 {
		t.Error("a cancelled alarm is still set")
	}
}

func TestAlarmRepeats(t *testing.T) {
	s := newAlarms()
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() { s.Run(ctx); close(ended) }()
	fired := make(chan struct{})
	n := 0
	a := Alarm{Fire: func(now time.Time) time.Time {
		fired <- struct{}{}
		if n++; n == 3 {
			return time.Time{}
		}
		return now.Add(time.Millisecond)
	}}
	s.Set(&a, time.Now().Add(time.Millisecond))
	for range 3 {
		<-fired
	}
	cancel()
	<-ended
	if a.index != 0 {
		t.Error("the alarm is still set")
	}
}
