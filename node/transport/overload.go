package transport

import (
	"cmp"
	"fmt"
	"slices"
)

// slowClient is a client for which something waits.
type slowClient struct {
	conn  *Conn
	bytes int
}

// relieve cuts slow consumers because the pending budget is used up: in the account for which most waits, those for
// which most waits. So the clients of one account cannot have those of others closed. c, for which so many bytes
// wait, is one of those with the most of all.
func (e *Engine) relieve(c *Conn, size int) {
	if !e.relieving.TryLock() {
		if !e.budget.overdrawn() {
			return // somebody else does it
		}
		e.relieving.Lock() // publishers that are faster than that have to wait for it
	}
	defer e.relieving.Unlock()
	if e.budget.bytes.Load() <= e.budget.limit.Load() {
		return // somebody else has done it
	}
	accounts, sums := make(map[string][]slowClient), make(map[string]int)
	worst := ""
	for other, home := range e.clients {
		w := slowClient{other, other.out.waiting()}
		if other == c {
			w.bytes = size // some of it may be on its way by now
		}
		if w.bytes == 0 {
			continue
		}
		accounts[home] = append(accounts[home], w)
		sums[home] += w.bytes
		if sums[home] > sums[worst] {
			worst = home
		}
	}
	// Looking at all clients takes a while if there are many, so it has to be worth that.
	wanted := int(e.budget.limit.Load() / 64)
	list := accounts[worst]
	slices.SortFunc(list, func(a, b slowClient) int { return cmp.Compare(b.bytes, a.bytes) })
	for freed := 0; len(list) > 0 && freed <= wanted; list = list[1:] {
		w := list[0]
		w.conn.forgetSlow(ReasonSlowPending, w.bytes, fmt.Errorf("%d bytes waiting, and most of all for account %q", w.bytes, worst))
		// While a busy machine takes its time to close one, publishers would fill the memory.
		e.Goroutines.Go(w.conn.closeSocket)
		freed += w.bytes
	}
}
