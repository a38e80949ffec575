package migrate

import (
	"fmt"
	"slices"

	"shoal/streams/api"
	"shoal/streams/state"
)

// consumers returns the consumers to copy. It leaves out those that their owners create again: ordered consumers,
// watchers, and the consumers of mirrors and sources.
func (s server) consumers() (list []api.ConsumerInfo, err error) {
	for {
		var page struct {
			Total     int
			Consumers []api.ConsumerInfo
			Missing   []string
		}
		if err := s.call("CONSUMER.LIST", map[string]int{"offset": len(list)}, &page); err != nil {
			return nil, err
		}
		if len(page.Missing) > 0 {
			return nil, fmt.Errorf("%s: the consumers %q do not respond", s.role, page.Missing)
		}
		if list = append(list, page.Consumers...); len(list) >= page.Total || len(page.Consumers) == 0 {
			return slices.DeleteFunc(list, func(c api.ConsumerInfo) bool {
				return c.Config == nil || c.Config.Sourcing || c.Config.Durable == "" && c.Config.MemoryStorage && c.Config.AckPolicy == api.AckNone
			}), nil
		}
	}
}

// positions returns the consumers with their positions. Only the start of a snapshot says which messages are
// unacknowledged. Without it, a consumer that has any goes back to its ack floor, and is listed in rewound.
func (s server) positions() (list []*state.Consumer, rewound []string, err error) {
	infos, err := s.consumers()
	exact := make(map[string]state.Position)
	isBusy := func(c api.ConsumerInfo) bool { return c.NumAckPending > 0 || c.NumRedelivered > 0 }
	if slices.ContainsFunc(infos, isBusy) {
		for e := range s.snapshot(true) {
			if e.Msg.Seq > 0 {
				break
			}
			if e.Consumer != nil {
				exact[e.Consumer.Name] = e.Consumer.Position
			}
		}
	}
	for _, c := range infos {
		p, ok := exact[c.Name]
		// The snapshot of a replicated stream may have only the ack floor.
		if !ok || !isBusy(c) || p.Delivered.Stream < c.Delivered.Stream {
			at := state.SeqPair{Consumer: c.Delivered.Consumer, Stream: c.Delivered.Stream}
			if c.NumAckPending > 0 {
				at.Stream, rewound = max(c.AckFloor.Stream, max(c.Config.OptStartSeq, 1)-1), append(rewound, c.Name)
			}
			p = state.Position{Delivered: at, AckFloor: at}
		}
		list = append(list, &state.Consumer{Name: c.Name, Config: c.Config, Position: p})
	}
	return list, rewound, err
}
