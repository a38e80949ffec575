package throttle

import (
	"container/heap"
	"container/list"
	"net/netip"
	"sync"
)

// Lobby tracks connections that have not authenticated yet. Above Max connections, it evicts the oldest
// connection of the address that has the most. So an attacker cannot lock clients out with idle connections.
type Lobby struct {
	// Max is the number of connections above which Enter evicts one.
	Max int

	mu       sync.Mutex // guards the rest
	sources  map[netip.Addr]*source
	bySize   sourceHeap // a heap; the source with the most tickets is first
	count    int
	sequence uint64 // number of the newest ticket
}

// Ticket represents one connection in a [Lobby]. Evict is the callback that ends the connection.
type Ticket struct {
	lobby   *Lobby
	Evict   func()
	source  *source
	number  uint64
	element *list.Element // entry in source.tickets; nil after the ticket has left
}

// source holds the tickets of one [Network].
type source struct {
	network netip.Addr
	tickets list.List // holds *Ticket, oldest first
	index   int       // position in Lobby.bySize
}

// Enter adds a connection from addr. If the connection is evicted, evict is called once, with no lock held.
// That can happen before Enter returns.
func (l *Lobby) Enter(addr netip.Addr, evict func()) *Ticket {
	t := l.Add(addr, evict)
	if surplus := l.Shed(l.Max); surplus != nil {
		surplus.Evict()
	}
	return t
}

// Add is Enter, except that it evicts no connection.
func (l *Lobby) Add(addr netip.Addr, evict func()) *Ticket {
	network := Network(addr)
	l.mu.Lock()
	defer l.mu.Unlock()
	src := l.sources[network]
	if src == nil {
		src = &source{network: network}
		if l.sources == nil {
			l.sources = make(map[netip.Addr]*source)
		}
		l.sources[network] = src
	}
	l.sequence++
	t := &Ticket{lobby: l, Evict: evict, source: src, number: l.sequence}
	t.element = src.tickets.PushBack(t)
	l.count++
	if src.tickets.Len() == 1 {
		heap.Push(&l.bySize, src)
	} else {
		heap.Fix(&l.bySize, src.index)
	}
	return t
}

// Shed removes and returns the next ticket to evict, or nil if the lobby holds at most max tickets. The
// caller calls Evict.
func (l *Lobby) Shed(max int) *Ticket {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.count == 0 || l.count <= max {
		return nil
	}
	t := l.bySize[0].oldest()
	l.remove(t)
	return t
}

// Leave removes the ticket when its connection has authenticated or ended. It reports false if the ticket was
// evicted, has already left, or is nil.
func (t *Ticket) Leave() bool {
	if t == nil {
		return false
	}
	t.lobby.mu.Lock()
	defer t.lobby.mu.Unlock()
	if t.element == nil {
		return false
	}
	t.lobby.remove(t)
	return true
}

// remove removes a ticket that is in the lobby. The caller holds mu.
func (l *Lobby) remove(t *Ticket) {
	src := t.source
	src.tickets.Remove(t.element)
	t.element = nil
	l.count--
	if src.tickets.Len() > 0 {
		heap.Fix(&l.bySize, src.index)
		return
	}
	heap.Remove(&l.bySize, src.index)
	delete(l.sources, src.network)
}

func (src *source) oldest() *Ticket { return src.tickets.Front().Value.(*Ticket) }

// sourceHeap implements [heap.Interface]. Among sources of equal size, the source with the oldest ticket is
// first.
type sourceHeap []*source

func (s sourceHeap) Len() int { return len(s) }

func (s sourceHeap) Less(i, j int) bool {
	if a, b := s[i].tickets.Len(), s[j].tickets.Len(); a != b {
		return a > b
	}
	return s[i].oldest().number < s[j].oldest().number
}

func (s sourceHeap) Swap(i, j int) {
	s[i], s[j] = s[j], s[i]
	s[i].index, s[j].index = i, j
}

func (s *sourceHeap) Push(x any) {
	src := x.(*source)
	src.index = len(*s)
	*s = append(*s, src)
}

func (s *sourceHeap) Pop() any {
	last := len(*s) - 1
	src := (*s)[last]
	(*s)[last] = nil
	*s = (*s)[:last]
	return src
}
