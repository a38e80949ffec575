package loadtest

import (
	"syscall"
	"time"
)

// preciseSleep sleeps with the kernel's precision of about 50 µs. In an idle process on Linux, [time.Sleep]
// rounds up to a millisecond, which would distort latencies measured from the scheduled send time.
func preciseSleep(d time.Duration) {
	request := syscall.NsecToTimespec(int64(d))
	// Waking early is harmless, because the caller checks the clock.
	_ = syscall.Nanosleep(&request, nil)
}
