package subjects

import "slices"

// Result holds the subscribers found by [Index.Match]. It can be reused. Its buffers keep earlier subscribers
// reachable for the garbage collector.
type Result[V comparable] struct {
	Plain  []V        // subscribers without a queue group, one per entry
	Queues []Group[V] // one group per name; no group is empty

	byName map[string]int // index in Queues by name; empty for fewer than minMapQueues groups
}

// Group is a queue group.
type Group[V comparable] struct {
	Name    string
	Members []V // one per entry
}

const minMapQueues = 16 // fewer groups are searched linearly

func (r *Result[V]) reset() {
	r.Plain = r.Plain[:0]
	r.Queues = r.Queues[:0]
	clear(r.byName)
}

// add appends members to the named group.
func (r *Result[V]) add(name string, members *set[V]) {
	i := r.indexOf(name)
	if i == len(r.Queues) {
		r.Queues = slices.Grow(r.Queues, 1)[:i+1]
		g := &r.Queues[i] // may have a slice to reuse
		g.Name, g.Members = name, g.Members[:0]
	}
	g := &r.Queues[i]
	g.Members = members.appendTo(g.Members)
	if len(g.Members) == 0 {
		r.Queues = r.Queues[:i] // the last member was removed concurrently
	} else if len(r.byName) > 0 {
		r.byName[name] = i
	}
}

// Members returns the members of the named group, or nil if there is no such group.
func (r *Result[V]) Members(name string) []V {
	if i := r.indexOf(name); i < len(r.Queues) {
		return r.Queues[i].Members
	}
	return nil
}

// indexOf returns the index of the named group in Queues, or len(Queues) if it is absent.
func (r *Result[V]) indexOf(name string) int {
	n := len(r.Queues)
	if n < minMapQueues {
		i := slices.IndexFunc(r.Queues, func(g Group[V]) bool { return g.Name == name })
		if i < 0 {
			return n
		}
		return i
	}
	if len(r.byName) == 0 {
		if r.byName == nil {
			r.byName = make(map[string]int)
		}
		for i, g := range r.Queues {
			r.byName[g.Name] = i
		}
	}
	if i, ok := r.byName[name]; ok {
		return i
	}
	return n
}
