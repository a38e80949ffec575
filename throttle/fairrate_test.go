package throttle

import (
	"net/netip"
	"testing"
	"time"
)

// TestFairRate checks the share of each address when the greediest address asks first in every second.
func TestFairRate(t *testing.T) {
	const limit = 100
	for _, tt := range []struct {
		name       string
		want, gets []int // by address
	}{
		{"one address gets the whole limit", []int{900}, []int{100}},
		{"other addresses get their share", []int{900, 40}, []int{100, 40}},
		{"above the limit an address gets only its share", []int{900, 900}, []int{100, 50}},
		{"the second is full", []int{900, 40, 30, 20, 10, 10}, []int{100, 40, 30, 20, 10, 0}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var r FairRate
			total := 0
			for second := range int64(10) {
				for i, want := range tt.want {
					got := 0
					for range want {
						if ok, _ := r.Allow(time.Unix(second, 0), netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), limit); ok {
							got++
						}
					}
					if total += got; second == 0 && got != tt.gets[i] {
						t.Errorf("address %d gets %d, want %d", i, got, tt.gets[i])
					}
					if i > 0 && got == 0 && tt.gets[i] > 0 {
						t.Errorf("address %d gets nothing in second %d", i, second)
					}
				}
			}
			if total > 11*limit {
				t.Errorf("%d in ten seconds", total)
			}
		})
	}
}

// TestFairRateOfMany checks that the limit holds when many addresses ask once each.
func TestFairRateOfMany(t *testing.T) {
	var r FairRate
	got := 0
	for i := range 250 {
		if ok, _ := r.Allow(time.Unix(1, 0), netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), 100); ok {
			got++
		}
	}
	if got != 100 {
		t.Errorf("%d were allowed", got)
	}
	if ok, suppressed := r.Allow(time.Unix(2, 0), netip.Addr{}, 100); !ok || suppressed != 150 {
		t.Errorf("a second later: %v, %d suppressed", ok, suppressed)
	}
}
