package state

import "math"

// Never is the time of an event that does not happen.
const Never = math.MaxInt64

// later adds a duration that is not negative to a time. It returns Never on overflow.
func later(t, d int64) int64 {
	if t+d < t {
		return Never
	}
	return t + d
}

type timer struct {
	due int64
	key uint64
}

func (a timer) before(b timer) bool { return a.due < b.due || a.due == b.due && a.key < b.key }

// timers is a heap with at most one timer for each key.
type timers struct {
	heap  []timer
	slots map[uint64]int
}

func (t *timers) next() timer {
	if len(t.heap) == 0 {
		return timer{due: Never}
	}
	return t.heap[0]
}

// due returns the time of a timer, or Never.
func (t *timers) due(key uint64) int64 {
	if i, ok := t.slots[key]; ok {
		return t.heap[i].due
	}
	return Never
}

func (t *timers) set(key uint64, due int64) {
	if due == Never {
		t.remove(key)
		return
	}
	i, ok := t.slots[key]
	if !ok {
		if t.slots == nil {
			t.slots = map[uint64]int{}
		}
		i, t.heap = len(t.heap), append(t.heap, timer{})
	}
	t.sift(i, timer{due, key})
}

func (t *timers) remove(key uint64) {
	i, ok := t.slots[key]
	if !ok {
		return
	}
	delete(t.slots, key)
	n := len(t.heap) - 1
	last := t.heap[n]
	if t.heap = t.heap[:n]; i < n {
		t.sift(i, last)
	} else if n == 0 {
		*t = timers{}
	}
}

// sift stores x in the heap, starting from the vacant slot i.
func (t *timers) sift(i int, x timer) {
	for {
		j := (i - 1) / 2
		if i == 0 || !x.before(t.heap[j]) {
			if j = 2*i + 1; j+1 < len(t.heap) && t.heap[j+1].before(t.heap[j]) {
				j++
			}
			if j >= len(t.heap) || !t.heap[j].before(x) {
				break
			}
		}
		t.heap[i], t.slots[t.heap[j].key] = t.heap[j], i
		i = j
	}
	t.heap[i], t.slots[x.key] = x, i
}

// dueBy returns up to limit timers that are due at now.
func (t *timers) dueBy(now int64, limit int) (due []timer) {
	for queue := []int{0}; len(queue) > 0 && len(due) < limit; queue = queue[1:] {
		if i := queue[0]; i < len(t.heap) && t.heap[i].due <= now {
			due, queue = append(due, t.heap[i]), append(queue, 2*i+1, 2*i+2)
		}
	}
	return due
}
