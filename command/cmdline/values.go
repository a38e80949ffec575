package cmdline

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"shoal/command/console"
)

// Int returns a flag value that stores an integer from min to max in n.
func Int(n *int, min, max int) cli.Generic { return numberValue{number: n, min: min, max: max} }

// NonzeroInt is like [Int], but rejects 0 with the given error text.
func NonzeroInt(n *int, min, max int, zeroError string) cli.Generic {
	return numberValue{n, min, max, zeroError}
}

type numberValue struct {
	number    *int
	min, max  int
	zeroError string // if set, 0 is rejected with this error text
}

func (v numberValue) Set(text string) error {
	n, err := strconv.Atoi(text)
	switch {
	case errors.Is(err, strconv.ErrRange), err == nil && n > v.max:
		return fmt.Errorf("%s is too large, use %d at most", console.Quote(text), v.max)
	case err != nil:
		return fmt.Errorf("%s is not a whole number", console.Quote(text))
	case n < v.min:
		return fmt.Errorf("%s is too small, use at least %d", console.Quote(text), v.min)
	case n == 0 && v.zeroError != "":
		return errors.New(v.zeroError)
	}
	*v.number = n
	return nil
}

func (v numberValue) String() string {
	if v.number == nil {
		return ""
	}
	return strconv.Itoa(*v.number)
}

// Size returns a flag value that stores a size from 1 to max bytes in n. A unit is optional. As in NATS configuration
// files, K, M and G are powers of 1000, and the other units are powers of 1024.
func Size(n *int, max int) cli.Generic { return sizeValue{n, max} }

type sizeValue struct {
	bytes *int
	max   int
}

// sizeUnits lists longer suffixes first, so that KB matches before B.
var sizeUnits = []struct {
	name  string
	bytes int
}{
	{"KIB", 1 << 10}, {"MIB", 1 << 20}, {"GIB", 1 << 30},
	{"KB", 1 << 10}, {"MB", 1 << 20}, {"GB", 1 << 30},
	{"K", 1e3}, {"M", 1e6}, {"G", 1e9},
	{"B", 1},
}

func (v sizeValue) Set(text string) error {
	digits, unit := strings.ToUpper(strings.TrimSpace(text)), 1
	for _, u := range sizeUnits {
		if number, ok := strings.CutSuffix(digits, u.name); ok {
			digits, unit = strings.TrimSpace(number), u.bytes
			break
		}
	}
	n, err := strconv.Atoi(digits)
	switch {
	case errors.Is(err, strconv.ErrRange), err == nil && n > v.max/unit:
		return fmt.Errorf("%s is too large, use %d bytes at most", console.Quote(text), v.max)
	case err != nil:
		return fmt.Errorf("%s is not a size, use bytes or a unit as in 64MB", console.Quote(text))
	case n < 1:
		return fmt.Errorf("%s is too small, use at least 1 byte", console.Quote(text))
	}
	*v.bytes = n * unit
	return nil
}

func (v sizeValue) String() string {
	if v.bytes == nil {
		return ""
	}
	for _, unit := range []struct {
		name  string
		bytes int
	}{{"GB", 1 << 30}, {"MB", 1 << 20}, {"KB", 1 << 10}} {
		if *v.bytes > 0 && *v.bytes%unit.bytes == 0 {
			return strconv.Itoa(*v.bytes/unit.bytes) + unit.name
		}
	}
	return strconv.Itoa(*v.bytes)
}

// Duration returns a flag value that stores a positive duration in d. A bare number means seconds, and
// one with the suffix d means days.
func Duration(d *time.Duration) cli.Generic { return durationValue{d} }

type durationValue struct{ duration *time.Duration }

func (v durationValue) Set(text string) error {
	d, err := time.ParseDuration(text)
	if seconds, floatErr := strconv.ParseFloat(text, 64); floatErr == nil && math.Abs(seconds) < 1e9 {
		d, err = time.Duration(seconds*float64(time.Second)), nil
	}
	if number, ok := strings.CutSuffix(text, "d"); ok {
		if days, intErr := strconv.ParseUint(number, 10, 16); intErr == nil {
			d, err = time.Duration(days)*24*time.Hour, nil
		}
	}
	if err != nil {
		return fmt.Errorf("%s is not a duration, write it like 500ms, 10s or 2m", console.Quote(text))
	}
	if d <= 0 {
		return fmt.Errorf("%s is too short, use more than 0s", console.Quote(text))
	}
	*v.duration = d
	return nil
}

func (v durationValue) String() string {
	if v.duration == nil {
		return ""
	}
	text := v.duration.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	return text
}

// DurationOrZero is like [Duration], but also accepts 0.
func DurationOrZero(d *time.Duration) cli.Generic { return zeroDurationValue{durationValue{d}} }

type zeroDurationValue struct{ durationValue }

func (v zeroDurationValue) Set(text string) error {
	if d, err := time.ParseDuration(text); err == nil && d == 0 {
		*v.duration = 0
		return nil
	}
	return v.durationValue.Set(text)
}
