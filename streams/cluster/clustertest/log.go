package clustertest

import (
	"fmt"
	"strings"
	"sync"
	"time"
)

// sharedLog collects the lines of all nodes.
type sharedLog struct {
	mu   sync.Mutex // guards text
	text strings.Builder
}

func (l *sharedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

// Log returns what all nodes have logged.
func (c *Cluster) Log() string {
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	return c.log.text.String()
}

// Note adds a line of the test to the log.
func (c *Cluster) Note(format string, args ...any) {
	fmt.Fprintf(&c.log, "--- %s %s\n", time.Now().Format("04:05.000"), fmt.Sprintf(format, args...))
}
