package systemd

import (
	"time"

	"golang.org/x/sys/unix"
)

// monotonic reads the clock that systemd uses to order notifications.
func monotonic() (time.Duration, error) {
	var now unix.Timespec
	err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &now)
	return time.Duration(now.Nano()), err
}
