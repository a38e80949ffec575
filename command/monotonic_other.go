//go:build !linux

package command

import (
	"errors"
	"time"
)

// monotonic returns an error, because systemd runs only on Linux.
func monotonic() (time.Duration, error) { return 0, errors.ErrUnsupported }
