package logtext

import (
	"errors"
	"fmt"
	"log/slog"
	"log/syslog"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

const (
	// syslogBacklog is the number of lines that are queued for a slow or unreachable collector.
	syslogBacklog = 4096
	// syslogDialTimeout is the timeout for the first connection.
	syslogDialTimeout = 5 * time.Second
	// syslogCloseTimeout is how long Close waits for the queue to drain.
	syslogCloseTimeout = time.Second
)

// Syslog sends lines to a collector without blocking. It drops lines when its queue is full, and logs their
// number later.
type Syslog struct {
	writer *syslog.Writer
	lines  chan syslogLine
	done   chan struct{}

	mu     sync.Mutex // guards closed, lost and sends on lines
	closed bool
	lost   int
}

type syslogLine struct {
	level slog.Level
	text  string
}

// OpenSyslog connects to the collector at address, which is udp://host:port, tcp://host:port or unix:///path.
// An empty address selects the local syslog.
func OpenSyslog(address string) (*Syslog, error) {
	var network, addr string
	if address != "" {
		var err error
		if network, addr, err = ParseSyslog(address); err != nil {
			return nil, err
		}
		// Probe first, because syslog.Dial has no timeout and can block for minutes.
		probe, err := net.DialTimeout(network, addr, syslogDialTimeout)
		if err != nil {
			return nil, err
		}
		probe.Close()
	}
	writer, err := syslog.Dial(network, addr, syslog.LOG_DAEMON|syslog.LOG_NOTICE, filepath.Base(os.Args[0]))
	if err != nil {
		return nil, err
	}
	s := &Syslog{writer: writer, lines: make(chan syslogLine, syslogBacklog), done: make(chan struct{})}
	go s.run() // ends with Close
	return s, nil
}

// ParseSyslog returns the network and the address in the URL of a collector.
func ParseSyslog(address string) (network, addr string, err error) {
	u, err := url.Parse(address)
	switch {
	case err != nil || u.User != nil:
	case slices.Contains([]string{"udp", "tcp"}, u.Scheme) && u.Hostname() != "" && u.Port() != "":
		return u.Scheme, u.Host, nil
	case slices.Contains([]string{"unix", "unixgram"}, u.Scheme) && u.Path != "":
		return u.Scheme, u.Path, nil
	}
	return "", "", errors.New("is not the address of a syslog, write it like udp://127.0.0.1:514, tcp://host:514 or unixgram:///dev/log")
}

// NewSyslogHandler returns a handler that sends lines to s, which adds the time and the process ID.
func NewSyslogHandler(s *Syslog, options Options) *Handler {
	return &Handler{options: options, noPrefix: true, out: &output{write: s.enqueue}}
}

// enqueue queues a line, or drops it if the queue is full.
func (s *Syslog) enqueue(level slog.Level, line []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	select {
	case s.lines <- syslogLine{level, string(line)}:
	default:
		s.lost++
	}
}

// run sends lines until the queue is closed and empty.
func (s *Syslog) run() {
	defer close(s.done)
	for l := range s.lines {
		if s.send(l) != nil {
			s.addLost(1)
			continue
		}
		lost := s.addLost(0)
		if lost > 0 && s.send(syslogLine{slog.LevelWarn, fmt.Sprintf("%d lines are missing here, syslog was unreachable or too slow", lost)}) == nil {
			s.addLost(-lost)
		}
	}
	s.writer.Close()
}

// addLost adds n to the counter of lost lines and returns the new value.
func (s *Syslog) addLost(n int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lost += n
	return s.lost
}

// send writes one line and may block. After a failure, the writer reconnects on the next call.
func (s *Syslog) send(l syslogLine) error {
	to := s.writer.Notice
	switch levelName(l.level) {
	case "DBG":
		to = s.writer.Debug
	case "WRN":
		to = s.writer.Warning
	case "ERR":
		to = s.writer.Err
	case "FTL":
		to = s.writer.Crit
	}
	return to(l.text)
}

// Close sends the queued lines and disconnects. It waits at most one second.
func (s *Syslog) Close() {
	s.mu.Lock()
	s.closed = true
	close(s.lines)
	s.mu.Unlock()
	select {
	case <-s.done:
	case <-time.After(syslogCloseTimeout):
	}
}
