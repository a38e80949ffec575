package throttle

import (
	"net/netip"
	"sync"
	"time"

	"shoal/node/auth"
)

// FairRate lets a number of things happen in a second. When one address has had more than its part of them, others
// still get theirs, and what is too much then is taken off the next second. The zero value is ready to use.
type FairRate struct {
	mu         sync.Mutex // guards the rest
	second     int64      // the current one
	n          int        // what happened in it, with debt
	debt       int        // what was too much in the one before
	by         map[netip.Addr]int
	before     int // how many addresses there were in the second before
	most       int // the highest of by
	suppressed int // what was not allowed, and not yet reported
}

// Allow reports whether an address is allowed one more if limit are in a second, and, at the first that is, how many
// were not before.
func (l *FairRate) Allow(now time.Time, addr netip.Addr, limit int) (ok bool, suppressed int) {
	addr = auth.Network(addr)
	l.mu.Lock()
	defer l.mu.Unlock()
	if second := now.Unix(); second != l.second || l.by == nil {
		l.begin(second, limit)
	}
	had := l.by[addr]
	if len(l.by) < 2*limit {
		l.by[addr] = had // counts although it may be refused
	}
	// Where everybody keeps to its part, the limit holds.
	part := max(1, limit/max(len(l.by), l.before))
	owed := had < part && l.n < 2*limit && (l.most > part || l.debt > 0)
	if l.n >= limit && !owed {
		l.suppressed++
		return false, 0
	}
	l.n++
	l.by[addr] = had + 1
	l.most = max(l.most, had+1)
	suppressed, l.suppressed = l.suppressed, 0
	return true, suppressed
}

// begin begins another second. The caller holds the lock.
func (l *FairRate) begin(second int64, limit int) {
	l.debt, l.before = max(0, l.n-limit), len(l.by)
	if second != l.second+1 {
		l.debt, l.before = 0, 0
	}
	l.second, l.n, l.most = second, l.debt, 0
	l.by = make(map[netip.Addr]int)
}
