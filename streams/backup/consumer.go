package backup

import (
	"cmp"
	"encoding/json"
	"errors"
	"math"
	"slices"

	"shoal/streams/api"
	"shoal/streams/state"
)

type consumerJSON struct {
	Config *api.ConsumerConfig `json:"config"`
	State  struct {
		Delivered pairJSON               `json:"delivered"`
		AckFloor  pairJSON               `json:"ack_floor"`
		Pending   map[uint64]pendingJSON `json:"pending,omitempty"`
		// Redelivered counts the deliveries after the first. A message that has reached max_deliver is not
		// pending, and all of its deliveries count.
		Redelivered map[uint64]uint64 `json:"redelivered,omitempty"`
	} `json:"state"`
}

type pairJSON struct {
	Consumer uint64 `json:"consumer_seq"`
	Stream   uint64 `json:"stream_seq"`
}

type pendingJSON struct {
	Sequence  uint64 // in the consumer
	Timestamp int64
}

func encodeConsumer(c *state.Consumer) *consumerJSON {
	j := &consumerJSON{Config: c.Config}
	s := &j.State
	s.Delivered, s.AckFloor = pairJSON(c.Position.Delivered), pairJSON(c.Position.AckFloor)
	s.Pending, s.Redelivered = make(map[uint64]pendingJSON), make(map[uint64]uint64)
	for _, p := range c.Position.Pending {
		if p.Exhausted {
			s.Redelivered[p.Seq] = uint64(p.Deliveries)
			continue
		}
		if s.Pending[p.Seq] = (pendingJSON{p.ConsumerSeq, p.Time}); p.Deliveries > 1 {
			s.Redelivered[p.Seq] = uint64(p.Deliveries - 1)
		}
	}
	return j
}

func decodeConsumer(name string, payload []byte) (*state.Consumer, error) {
	const maxSeq, maxDeliveries = 1 << 62, math.MaxInt32 // leave room to count on
	var j consumerJSON
	if err := json.Unmarshal(payload, &j); err != nil {
		return nil, err
	}
	s := &j.State
	if j.Config == nil || !api.IsName(name) || cmp.Or(j.Config.Name, name) != name || cmp.Or(j.Config.Durable, name) != name {
		return nil, errors.New("the configuration is missing or has another name")
	}
	if max(s.Delivered.Stream, s.Delivered.Consumer) > maxSeq {
		return nil, errors.New("the position is out of range")
	}
	p := state.Position{
		Delivered: state.SeqPair(s.Delivered),
		AckFloor:  state.SeqPair{Consumer: min(s.AckFloor.Consumer, s.Delivered.Consumer), Stream: min(s.AckFloor.Stream, s.Delivered.Stream)},
	}
	for seq, sent := range s.Pending {
		deliveries := uint32(min(s.Redelivered[seq], maxDeliveries-1)) + 1
		p.Pending = append(p.Pending, state.Pending{Seq: seq, ConsumerSeq: sent.Sequence, Time: sent.Timestamp, Deliveries: deliveries})
	}
	for seq, n := range s.Redelivered {
		if _, isPending := s.Pending[seq]; !isPending && n > 0 && j.Config.MaxDeliver > 0 {
			p.Pending = append(p.Pending, state.Pending{Seq: seq, Deliveries: uint32(min(n, maxDeliveries)), Exhausted: true})
		}
	}
	p.Pending = slices.DeleteFunc(p.Pending, func(m state.Pending) bool { return m.Seq == 0 || m.Seq > p.Delivered.Stream })
	p.Pending = slices.SortedFunc(slices.Values(p.Pending), func(a, b state.Pending) int { return cmp.Compare(a.Seq, b.Seq) })
	return &state.Consumer{Name: name, Config: j.Config, Position: p}, nil
}
