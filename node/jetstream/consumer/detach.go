package consumer

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"shoal/streams"
	"shoal/streams/api"
)

// State is what a consumer has only in memory. With it, the consumer goes on in another process, and its clients
// notice nothing. Times are in Unix nanoseconds.
type State struct {
	Name     string    `state:"1"`
	Now      instant   `state:"2"`
	Unstored *Unstored `state:"3"` // nil if the stream stores the consumer
	Waiting  []Waiting `state:"4"`
	Passed   uint64    `state:"5"`

	PinID      string  `state:"6"`
	PinSince   instant `state:"7"`
	PinRenewed instant `state:"8"`

	Bound     bool    `state:"9"`
	LastSent  instant `state:"10"`
	Window    int     `state:"11"`
	InFlight  int     `state:"12"`
	FlowID    string  `state:"13"`
	FlowBytes int     `state:"14"`

	PaidUntil  instant `state:"15"`
	ReplayUpTo uint64  `state:"16"`
	SentAt     instant `state:"17"`
	StoredAt   int64   `state:"18"`

	LastDelivery instant `state:"19"`
	LastAck      instant `state:"20"`
	Deliveries   uint64  `state:"21"`
	Redeliveries uint64  `state:"22"`
	Acks         uint64  `state:"23"`
}

// Unstored describes a consumer that its stream does not know.
type Unstored struct {
	Config   []byte           `state:"1"` // JSON
	Created  time.Time        `state:"2"`
	Position streams.Position `state:"3"`
}

// Waiting is the rest of a pull request.
type Waiting struct {
	Reply       string  `state:"1"`
	Request     []byte  `state:"2"` // JSON
	Served      bool    `state:"3"`
	Deadline    instant `state:"4"`
	HeartbeatAt instant `state:"5"`
}

// Detach closes the consumer without a word to its clients. The last changes of a stored position are proposed when
// it returns.
func (c *Consumer) Detach() State {
	s := State{Name: c.name}
	c.suspend()
	c.do(func(t *turn) {
		if s.Now, s.Passed = t.now, t.passed; !t.stored {
			config, _ := json.Marshal(t.config) // it has come from JSON
			s.Unstored = &Unstored{config, t.created, t.export()}
		}
		t.dropRequests(func(r *request) bool {
			body, _ := json.Marshal(r) // strings and numbers cannot fail
			s.Waiting = append(s.Waiting, Waiting{r.reply, body, r.served, r.deadline, r.heartbeatAt})
			return true
		})
		if p := t.pull.pin; p != nil {
			s.PinID, s.PinSince, s.PinRenewed = p.id, p.since, p.renewed
		}
		if p := t.push; p != nil {
			s.Bound, s.LastSent, s.Window, s.InFlight, s.FlowID, s.FlowBytes = p.bound, p.lastSent, p.window, p.inFlight, p.flowID, p.flowBytes
		}
		p, a := &t.pace, &t.activity
		s.PaidUntil, s.ReplayUpTo, s.SentAt, s.StoredAt = p.paidUntil, p.replayUpTo, p.sentAt, p.storedAt
		s.LastDelivery, s.LastAck, s.Deliveries, s.Redeliveries, s.Acks = a.lastDelivery, a.lastAck, a.deliveries, a.redeliveries, a.acks
	})
	c.Close(Shutdown)
	return s
}

// Validate returns an error unless [Account.Load] can read s.
func (s *State) Validate() error {
	_, _, err := s.parse()
	return err
}

func (s *State) parse() (config *api.ConsumerConfig, waiting []*request, err error) {
	if !api.IsName(s.Name) {
		return nil, nil, fmt.Errorf("%q is not the name of a consumer", s.Name)
	}
	if config = new(api.ConsumerConfig); s.Unstored != nil {
		if err := json.Unmarshal(s.Unstored.Config, config); err != nil {
			return nil, nil, fmt.Errorf("the configuration of consumer %s: %w", s.Name, err)
		}
	}
	for _, w := range s.Waiting {
		r := &request{reply: w.Reply, served: w.Served, deadline: w.Deadline, heartbeatAt: w.HeartbeatAt}
		if w.Reply == "" || strings.ContainsAny(w.Reply, " \n") || json.Unmarshal(w.Request, r) != nil {
			return nil, nil, fmt.Errorf("a pull request of consumer %s is malformed", s.Name)
		}
		waiting = append(waiting, r)
	}
	return config, waiting, nil
}

func (a *Account) attach(stream *streams.Stream, from streams.Consumer, s *State) (*Consumer, error) {
	config, waiting, err := s.parse()
	if err != nil {
		return nil, err
	}
	if u := s.Unstored; u != nil {
		from = streams.Consumer{Name: s.Name, Config: config, Created: u.Created, Position: u.Position}
	}
	c, err := a.open(stream, from, s.Unstored == nil, false)
	if err == nil {
		c.do(func(t *turn) { t.restore(s, waiting) })
	}
	return c, err
}

func (t *turn) restore(s *State, waiting []*request) {
	local := func(i instant) instant { // a clock that is behind must not delay heartbeats
		if i == 0 || i == never {
			return i
		}
		return i - max(s.Now-t.now, 0)
	}
	t.passed = s.Passed
	t.pace = pace{paidUntil: local(s.PaidUntil), replayUpTo: s.ReplayUpTo, sentAt: local(s.SentAt), storedAt: s.StoredAt}
	a := &t.activity
	a.lastDelivery, a.lastAck, a.deliveries, a.redeliveries, a.acks = local(s.LastDelivery), local(s.LastAck), s.Deliveries, s.Redeliveries, s.Acks
	if t.push != nil {
		*t.push = pushState{s.Bound, local(s.LastSent), s.Window, s.InFlight, s.FlowID, s.FlowBytes}
		return
	}
	for _, r := range waiting {
		r.deadline, r.heartbeatAt = local(r.deadline), local(r.heartbeatAt)
		t.addWaiting(r)
	}
	if s.PinID != "" && len(t.config.PriorityGroups) > 0 {
		t.pull.pin = &pin{s.PinID, local(s.PinSince), local(s.PinRenewed)}
	}
}
