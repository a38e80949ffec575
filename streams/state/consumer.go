package state

import (
	"cmp"
	"slices"
	"time"

	"shoal/streams/api"
)

// Consumer is the stored part of a consumer.
type Consumer struct {
	Name     string
	Config   *api.ConsumerConfig
	Created  time.Time
	Position Position
}

// consumer keeps its configuration as JSON. The parsed form is three times as large, and only a leader needs it.
type consumer struct {
	name      string
	rawConfig string
	filter    filter
	ackPolicy api.AckPolicy
	direct    bool
	created   int64
	delivered SeqPair
	ackFloor  SeqPair
	upTo      uint64 // Position.LastPerSubjectUpTo
	pending   pendingList
}

func (c *consumer) position() Position {
	return Position{c.delivered, c.ackFloor, c.upTo, slices.DeleteFunc(slices.Clone(c.pending.items), isHole)}
}

func putConsumer(b []byte, name, config string, created int64, p Position) []byte {
	b = putInt(putBytes(putBytes(b, name), config), created)
	b = putUints(putPair(putPair(b, p.Delivered), p.AckFloor), p.LastPerSubjectUpTo)
	return putPending(b, p.Pending)
}

func (d *decoder) consumer() *consumer {
	c := &consumer{name: d.string(), rawConfig: d.string(), created: d.int(), delivered: d.pair(), ackFloor: d.pair(), upTo: d.uint()}
	config := parseConfig[api.ConsumerConfig](c.rawConfig)
	c.filter, c.ackPolicy, c.direct = newFilter(config.Filters()), config.AckPolicy, config.Direct
	pending := d.pending(nil)
	slices.SortStableFunc(pending, func(a, b Pending) int { return cmp.Compare(a.Seq, b.Seq) })
	for _, p := range pending {
		c.pending.put(p)
	}
	return c
}

// Consumers returns the stream's consumers, sorted by name.
func (st *Stream) Consumers() []Consumer { return st.CopyConsumers()() }

// CopyConsumers is the fast part of Consumers. The function that it returns does the rest, and does not use the state.
func (st *Stream) CopyConsumers() (parse func() []Consumer) {
	all, configs := make([]Consumer, 0, len(st.consumers)), make([]string, 0, len(st.consumers))
	for name, c := range st.consumers {
		all, configs = append(all, Consumer{name, nil, toTime(c.created), c.position()}), append(configs, c.rawConfig)
	}
	return func() []Consumer {
		for i, raw := range configs {
			all[i].Config = parseConfig[api.ConsumerConfig](raw) // the decoder has checked it
		}
		slices.SortFunc(all, func(a, b Consumer) int { return cmp.Compare(a.Name, b.Name) })
		return all
	}
}

// ConsumerCount returns the number of consumers that are not direct.
func (st *Stream) ConsumerCount() (n int) {
	for _, c := range st.consumers {
		if !c.direct {
			n++
		}
	}
	return n
}

func (st *Stream) addInterest(c *consumer) {
	if st.Config.Retention == api.RetentionInterest {
		st.interest.add(c, c.filter)
	}
}

func (st *Stream) indexInterest() {
	st.interest = matcher[*consumer]{}
	for _, c := range st.consumers {
		st.addInterest(c)
	}
}

func (st *Stream) putConsumer(c *consumer) Result {
	st.export.noteConsumer(c.name)
	old := st.consumers[c.name]
	if old == nil {
		c.created = cmp.Or(c.created, st.state.now)
		st.consumers[c.name] = c
		st.addInterest(c)
		return Result{}
	}
	before := old.filter
	old.rawConfig, old.filter, old.ackPolicy, old.direct = c.rawConfig, c.filter, c.ackPolicy, c.direct
	if !slices.Equal(before, old.filter) {
		st.interest.remove(old)
		st.addInterest(old)
		st.dropUnwanted(before, old.delivered.Stream+1, st.last)
	}
	return Result{}
}

func (st *Stream) deleteConsumer(name string) Result {
	c := st.consumers[name]
	if c == nil {
		return refuse(api.CodeConsumerNotFound)
	}
	st.export.noteConsumer(name)
	delete(st.consumers, name)
	st.interest.remove(c)
	st.abandon(c.pending)
	st.dropUnwanted(c.filter, c.delivered.Stream+1, st.last)
	return Result{}
}

// abandon releases messages that a consumer left unacknowledged. A work queue keeps them.
func (st *Stream) abandon(pending pendingList) {
	for _, p := range pending.items {
		if !isHole(p) {
			st.dropUnwanted(nil, p.Seq, p.Seq)
		}
	}
}

func (st *Stream) applyProgress(name []byte, p *Progress) Result {
	c := st.consumers[string(name)]
	if c == nil {
		return refuse(api.CodeConsumerNotFound)
	}
	st.export.noteConsumer(c.name)
	from, forgotten := c.delivered.Stream+1, pendingList{}
	if p.Reset {
		c.delivered, c.ackFloor = SeqPair{}, SeqPair{}
		forgotten, c.pending = c.pending, pendingList{}
	}
	c.delivered.advance(p.Delivered)
	c.ackFloor.advance(p.AckFloor)
	for _, sent := range p.Sent {
		c.pending.put(sent)
	}
	st.abandon(forgotten)
	for _, seq := range p.Acked {
		c.pending.remove(seq)
		st.acknowledge(seq)
	}
	for upTo := max(p.AckedUpTo, st.first()-1); len(c.pending.items) > 0 && c.pending.items[0].Seq <= upTo; {
		seq := c.pending.items[0].Seq
		c.pending.remove(seq)
		st.acknowledge(seq)
	}

	// The messages that the consumer passed without leaving them pending are finished too.
	st.dropUnwanted(c.filter, from, c.delivered.Stream)
	if st.Config.Retention == api.RetentionWorkQueue && c.ackPolicy != api.AckExplicit && !p.Reset {
		st.scan(c.filter, from, c.delivered.Stream, func(m ref) bool {
			if !c.pending.has(m.seq) {
				st.remove(m, acknowledged)
			}
			return true
		})
	}
	return Result{}
}

// acknowledge applies the retention policy to a message that one consumer has finished.
func (st *Stream) acknowledge(seq uint64) {
	if st.Config.Retention != api.RetentionWorkQueue {
		st.dropUnwanted(nil, seq, seq)
	} else if m, ok := st.find(seq); ok {
		st.remove(m, acknowledged)
	}
}

// isWanted reports whether a consumer of an interest stream has yet to acknowledge a message.
func (st *Stream) isWanted(subject string, seq uint64) bool {
	for _, c := range st.interest.match(subject) {
		if seq > c.delivered.Stream || c.pending.has(seq) {
			return true
		}
	}
	return false
}

// dropUnwanted removes the matching messages in [from, to] that no consumer of an interest stream needs.
func (st *Stream) dropUnwanted(f filter, from, to uint64) {
	if st.Config.Retention != api.RetentionInterest {
		return
	}
	st.scan(f, from, to, func(m ref) bool {
		if !st.isWanted(st.subjects.all[m.subject].name, m.seq) {
			st.remove(m, acknowledged)
		}
		return true
	})
}
