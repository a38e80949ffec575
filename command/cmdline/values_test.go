package cmdline

import (
	"testing"
	"time"
)

// Package cli copies a value between a flag's aliases as text.
func TestValuesRoundTrip(t *testing.T) {
	for _, n := range []int{1, 1000, 1023, 1 << 10, 1536, 1 << 20, 1<<20 + 1, 1 << 30, 3 << 30} {
		var got int
		if err := (sizeValue{&got, 1 << 40}).Set(sizeValue{&n, 0}.String()); err != nil || got != n {
			t.Errorf("size %d is read as %d, %v", n, got, err)
		}
	}
	for _, d := range []time.Duration{time.Nanosecond, 1500 * time.Millisecond, time.Minute, 90 * time.Second, time.Hour, 25 * time.Hour} {
		var got time.Duration
		if err := (durationValue{&got}).Set(durationValue{&d}.String()); err != nil || got != d {
			t.Errorf("duration %v is read as %v, %v", d, got, err)
		}
	}
}

func TestSizes(t *testing.T) {
	for text, want := range map[string]int{
		"7": 7, "7B": 7, "1k": 1000, "1KB": 1024, "1 KiB": 1024, "2M": 2e6, "2mb": 2 << 20, "1G": 1e9, " 5 ": 5,
	} {
		var got int
		if err := (sizeValue{&got, 1 << 40}).Set(text); err != nil || got != want {
			t.Errorf("%q is %d, %v; want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"", "B", "MB", "0", "-1", "1.5MB", "1e3", "99999999999999999999", "9999999999GB", "1KBB"} {
		got := 42
		if err := (sizeValue{&got, 1 << 40}).Set(text); err == nil || got != 42 {
			t.Errorf("%q is %d, %v; want an error", text, got, err)
		}
	}
}
