package transport

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"sync"
)

// shedder is the state of [Engine.shed].
type shedder struct {
	mu      sync.Mutex               // lets one goroutine at a time choose slow consumers; taken before outbound.mu
	clients iter.Seq2[*Conn, string] // the candidates, each with its account name
}

// slowClient is a client with a backlog.
type slowClient struct {
	conn  *Conn
	bytes int
}

// shed cuts slow consumers when the pending budget is used up. It picks the account with the largest total
// backlog, and cuts its largest backlogs first. So one account cannot cause the clients of another to be cut.
// c is the connection that triggered the call, and size is its backlog.
func (e *Engine) shed(c *Conn, size int) {
	if !e.shedder.mu.TryLock() {
		if !e.budget.isOverdrawn() {
			return // another goroutine is shedding
		}
		e.shedder.mu.Lock() // publishers that outpace the shedding wait for it
	}
	defer e.shedder.mu.Unlock()
	if e.budget.bytes.Load() <= e.budget.limit.Load() {
		return // another goroutine has freed enough
	}
	accounts, sums := make(map[string][]slowClient), make(map[string]int)
	worst := ""
	for other, account := range e.shedder.clients {
		w := slowClient{other, other.out.backlog()}
		if other == c {
			w.bytes = size // the writer may have taken part of it by now
		}
		if w.bytes == 0 {
			continue
		}
		accounts[account] = append(accounts[account], w)
		sums[account] += w.bytes
		if sums[account] > sums[worst] {
			worst = account
		}
	}
	// Scanning many clients is slow, so each scan frees a worthwhile amount.
	wanted := int(e.budget.limit.Load() / 64)
	list := accounts[worst]
	slices.SortFunc(list, func(a, b slowClient) int { return cmp.Compare(b.bytes, a.bytes) })
	for freed := 0; len(list) > 0 && freed <= wanted; list = list[1:] {
		w := list[0]
		w.conn.abortSlow(ReasonSlowPending, w.bytes, fmt.Errorf("%d bytes waiting, and account %q has the largest backlog", w.bytes, worst))
		// Closing can be slow on a busy machine, and publishers would fill the memory meanwhile.
		e.Goroutines.Go(w.conn.closeSocket)
		freed += w.bytes
	}
}
