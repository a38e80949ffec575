package throttle

import (
	"container/heap"
	"container/list"
	"net/netip"
	"sync"

	"shoal/node/auth"
)

// Lobby are connections that have not proved anything yet. When there are more than max, the address that
// has most of them loses its oldest. So nobody keeps others out by opening connections and saying nothing.
type Lobby struct {
	Max int

	mu       sync.Mutex // guards the rest
	sources  map[netip.Addr]*source
	crowded  sources // the one with most newcomers comes first
	count    int
	sequence uint64 // number of the latest
}

// Ticket is one of them.
type Ticket struct {
	all    *Lobby
	Evict  func()
	source *source
	number uint64
	place  *list.Element // in the list of its source, nil when it has left
}

// source is an address with its newcomers. It counts with its network, see [auth.Network].
type source struct {
	network   netip.Addr
	newcomers list.List // of *newcomer, the oldest first
	index     int       // in crowded
}

// Enter counts a connection from an address. end is called, once and with no lock held, if the connection has to
// give way to others. That may be before enter returns.
func (n *Lobby) Enter(addr netip.Addr, end func()) *Ticket {
	c := n.Add(addr, end)
	if surplus := n.Shed(n.Max); surplus != nil {
		surplus.Evict()
	}
	return c
}

// Add counts a connection, and has nobody give way.
func (n *Lobby) Add(addr netip.Addr, end func()) *Ticket {
	network := auth.Network(addr)
	n.mu.Lock()
	defer n.mu.Unlock()
	o := n.sources[network]
	if o == nil {
		o = &source{network: network}
		if n.sources == nil {
			n.sources = make(map[netip.Addr]*source)
		}
		n.sources[network] = o
	}
	n.sequence++
	c := &Ticket{all: n, Evict: end, source: o, number: n.sequence}
	c.place = o.newcomers.PushBack(c)
	n.count++
	if o.newcomers.Len() == 1 {
		heap.Push(&n.crowded, o)
	} else {
		heap.Fix(&n.crowded, o.index)
	}
	return c
}

// Shed takes out the newcomer that has to give way if there are more than max, and returns it, nil if there are not.
func (n *Lobby) Shed(max int) *Ticket {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.count == 0 || n.count <= max {
		return nil
	}
	c := n.crowded[0].oldest()
	n.remove(c)
	return c
}

// Leave is called when the connection has proved who it is, or has ended. It reports whether it was still one
// of the newcomers: it may have had to give way, or have left before. A nil newcomer has never been one.
func (c *Ticket) Leave() bool {
	if c == nil {
		return false
	}
	c.all.mu.Lock()
	defer c.all.mu.Unlock()
	if c.place == nil {
		return false
	}
	c.all.remove(c)
	return true
}

// remove takes out a newcomer that is there. The caller holds mu.
func (n *Lobby) remove(c *Ticket) {
	o := c.source
	o.newcomers.Remove(c.place)
	c.place = nil
	n.count--
	if o.newcomers.Len() > 0 {
		heap.Fix(&n.crowded, o.index)
		return
	}
	heap.Remove(&n.crowded, o.index)
	delete(n.sources, o.network)
}

func (o *source) oldest() *Ticket { return o.newcomers.Front().Value.(*Ticket) }

// sources implement [heap.Interface]. Of those with equally many newcomers the one comes first that has the oldest.
type sources []*source

func (s sources) Len() int { return len(s) }

func (s sources) Less(i, j int) bool {
	if a, b := s[i].newcomers.Len(), s[j].newcomers.Len(); a != b {
		return a > b
	}
	return s[i].oldest().number < s[j].oldest().number
}

func (s sources) Swap(i, j int) {
	s[i], s[j] = s[j], s[i]
	s[i].index, s[j].index = i, j
}

func (s *sources) Push(x any) {
	o := x.(*source)
	o.index = len(*s)
	*s = append(*s, o)
}

func (s *sources) Pop() any {
	last := len(*s) - 1
	o := (*s)[last]
	(*s)[last] = nil
	*s = (*s)[:last]
	return o
}
