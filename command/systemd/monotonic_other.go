//go:build !linux

package systemd

import (
	"errors"
	"time"
)

// monotonic returns an error, because systemd runs only on Linux.
func monotonic() (time.Duration, error) { return 0, errors.ErrUnsupported }
