package counters

import "testing"

func TestBuckets(t *testing.T) {
	for n, want := range map[int]int{0: 0, 1: 1, 2: 2, 3: 3, 4: 3, 5: 4, 16384: 15, 16385: 16, 1 << 30: 16} {
		got := bucketOf(n)
		if got != want {
			t.Errorf("%d is in bucket %d, want %d", n, got, want)
		}
		if bounds := Bounds(); got < len(bounds) && float64(n) > bounds[got] {
			t.Errorf("%d is above the bound of its bucket, %v", n, bounds[got])
		}
	}
}
