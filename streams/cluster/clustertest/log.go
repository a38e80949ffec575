package clustertest

import (
	"fmt"
	"time"
)

// Log returns what all nodes have logged.
func (c *Cluster) Log() string { return c.log.String() }

// Note adds a line of the test to the log.
func (c *Cluster) Note(format string, args ...any) {
	fmt.Fprintf(&c.log, "--- %s %s\n", time.Now().Format("04:05.000"), fmt.Sprintf(format, args...))
}
