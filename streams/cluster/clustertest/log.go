package clustertest

import (
	"strings"
	"sync"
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
