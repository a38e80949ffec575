package command

import (
	"fmt"
	"math"
	"strconv"

	"shoal/command/console"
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
		return fmt.Errorf("%s is not a port, use 1 to 65535, or -1 for any free one", console.Quote(text))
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
	v.monitor.ClearDefault()
	*v.port = n
	return nil
}

func (v monitorPortValue) String() string {
	if v.port == nil {
		return ""
	}
	return strconv.Itoa(*v.port)
}

// syslogValue is a flag value for a syslog address.
type syslogValue struct{ address *string }

func (v syslogValue) Set(text string) error {
	if _, _, err := logtext.ParseSyslog(text); err != nil {
		return fmt.Errorf("%s %w", console.Quote(text), err)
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
