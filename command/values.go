package command

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"shoal/logtext"
	"shoal/node"
	"shoal/node/config"
)

// portValue is a flag value for a TCP port or [node.RandomPort]. The input 0 selects the port in zero.
type portValue struct {
	port *int
	zero int
}

func (v portValue) Set(text string) error {
	n, err := strconv.Atoi(text)
	if err != nil || n != node.RandomPort && (n < 0 || n > math.MaxUint16) {
		return fmt.Errorf("%s is not a port, use 1 to 65535, or -1 for any free one", quote(text))
	}
	if n == 0 {
		n = v.zero
	}
	*v.port = n
	return nil
}

func (v portValue) String() string {
	if v.port == nil || *v.port == 0 {
		return ""
	}
	return strconv.Itoa(*v.port)
}

// monitorPortValue is a flag value for a monitoring port; 0 means off.
type monitorPortValue struct {
	monitor *config.Monitor
	port    *int
}

func (v monitorPortValue) Set(text string) error {
	n := 0
	if err := (portValue{port: &n}).Set(text); err != nil {
		return fmt.Errorf("%w; 0 is off", err)
	}
	v.monitor.Ask()
	*v.port = n
	return nil
}

func (v monitorPortValue) String() string {
	if v.port == nil {
		return ""
	}
	return strconv.Itoa(*v.port)
}

// numberValue is a flag value for an integer in a range.
type numberValue struct {
	number    *int
	min, max  int
	zeroError string // if set, 0 is rejected with this error text
}

func (v numberValue) Set(text string) error {
	n, err := strconv.Atoi(text)
	switch {
	case errors.Is(err, strconv.ErrRange), err == nil && n > v.max:
		return fmt.Errorf("%s is too much, use %d at most", quote(text), v.max)
	case err != nil:
		return fmt.Errorf("%s is not a whole number", quote(text))
	case n < v.min:
		return fmt.Errorf("%s is too little, use at least %d", quote(text), v.min)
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

// sizeValue is a flag value for a byte count with an optional unit. As in NATS configuration files, K, M and
// G are powers of 1000, and the other units are powers of 1024.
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
		return fmt.Errorf("%s is too much, use %d bytes at most", quote(text), v.max)
	case err != nil:
		return fmt.Errorf("%s is not a size, use bytes or a unit as in 64MB", quote(text))
	case n < 1:
		return fmt.Errorf("%s is too little, use at least 1 byte", quote(text))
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

// durationValue is a flag value for a positive duration. A bare number means seconds.
type durationValue struct{ duration *time.Duration }

func (v durationValue) Set(text string) error {
	d, err := time.ParseDuration(text)
	if seconds, floatErr := strconv.ParseFloat(text, 64); floatErr == nil && math.Abs(seconds) < 1e9 {
		d, err = time.Duration(seconds*float64(time.Second)), nil
	}
	if err != nil {
		return fmt.Errorf("%s is not a duration, write it like 500ms, 10s or 2m", quote(text))
	}
	if d <= 0 {
		return fmt.Errorf("%s is too short, use more than 0s", quote(text))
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

// quote quotes user input for an error message, unless it is a number.
func quote(text string) string {
	if _, err := strconv.ParseFloat(text, 64); err == nil {
		return text
	}
	return strconv.Quote(text)
}

// syslogValue is a flag value for a syslog address.
type syslogValue struct{ address *string }

func (v syslogValue) Set(text string) error {
	if _, _, err := logtext.ParseSyslog(text); err != nil {
		return fmt.Errorf("%s %w", quote(text), err)
	}
	*v.address = text
	return nil
}

func (v syslogValue) String() string {
	if v.address == nil {
		return ""
	}
	return *v.address
}
