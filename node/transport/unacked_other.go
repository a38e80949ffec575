//go:build !linux

package transport

import "time"

// unacknowledged returns zeros, because only Linux provides the statistics.
func unacknowledged(uintptr) (repeats int, silence time.Duration) { return 0, 0 }
