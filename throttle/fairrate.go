package throttle

import (
	"net/netip"
	"sync"
	"time"
)

// FairRate limits events per second and shares the limit among addresses. If one address exceeds its share,
// other addresses still get theirs, and the excess is deducted from the next second. The zero value is ready
// to use.
type FairRate struct {
	mu         sync.Mutex // guards the rest
	second     int64      // the current Unix second
	n          int        // events in this second, including debt
	debt       int        // excess of the previous second
	byAddr     map[netip.Addr]int
	lastAddrs  int // number of addresses in the previous second
	highest    int // highest count in byAddr
	suppressed int // refused events that are not yet reported
}

// Allow reports whether addr may have another event, at limit events per second. If so, it also returns the
// number of events refused since the last allowed event.
func (r *FairRate) Allow(now time.Time, addr netip.Addr, limit int) (ok bool, suppressed int) {
	addr = Network(addr)
	r.mu.Lock()
	defer r.mu.Unlock()
	if second := now.Unix(); second != r.second || r.byAddr == nil {
		r.begin(second, limit)
	}
	count := r.byAddr[addr]
	if len(r.byAddr) < 2*limit {
		r.byAddr[addr] = count // the address counts even if this event is refused
	}
	// The limit is exceeded only to make up for an address that took more than its share.
	share := max(1, limit/max(len(r.byAddr), r.lastAddrs))
	owed := count < share && r.n < 2*limit && (r.highest > share || r.debt > 0)
	if r.n >= limit && !owed {
		r.suppressed++
		return false, 0
	}
	r.n++
	r.byAddr[addr] = count + 1
	r.highest = max(r.highest, count+1)
	suppressed, r.suppressed = r.suppressed, 0
	return true, suppressed
}

// begin starts a new second. The caller holds the lock.
func (r *FairRate) begin(second int64, limit int) {
	r.debt, r.lastAddrs = max(0, r.n-limit), len(r.byAddr)
	if second != r.second+1 {
		r.debt, r.lastAddrs = 0, 0
	}
	r.second, r.n, r.highest = second, r.debt, 0
	r.byAddr = make(map[netip.Addr]int)
}
