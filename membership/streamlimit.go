package membership

import (
	"net"
	"net/netip"
	"sync"
	"time"
)

const (
	// streamBurst and streamRate (per second) limit the streams that one IP address may open. Each stream can
	// trigger a full sync. The burst is large, because many servers on one machine can start together.
	streamBurst, streamRate = 512, 64
	// maxSources limits the number of tracked IP addresses.
	maxSources = 4096
)

// streamLimiter limits the rate of inbound streams per IP address.
type streamLimiter struct {
	mu   sync.Mutex // guards byIP
	byIP map[netip.Addr]*bucket
}

// bucket is the token bucket of one IP address.
type bucket struct {
	tokens float64
	last   time.Time
}

// allow takes a token for a new stream and reports whether there was one.
func (s *streamLimiter) allow(from net.Addr, now time.Time) bool {
	at, err := netip.ParseAddrPort(from.String())
	if err != nil {
		return true // not an IP address
	}
	ip := at.Addr().Unmap()
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.byIP[ip]
	if b == nil {
		if s.byIP == nil || len(s.byIP) >= maxSources {
			s.byIP = make(map[netip.Addr]*bucket)
		}
		b = &bucket{tokens: streamBurst, last: now}
		s.byIP[ip] = b
	}
	b.tokens = min(streamBurst, b.tokens+streamRate*now.Sub(b.last).Seconds())
	b.last = now
	if b.tokens < 1 {
		return false
	}
	b.tokens--
	return true
}
