package jetstream

import (
	"crypto/rand"
	"sync/atomic"
	"time"

	"shoal/node/pubsub"
	"shoal/streams"
)

const advisoryPrefix = "$JS.EVENT.ADVISORY."

// advise publishes an advisory if it has a subscriber. fields is a struct or a map.
func (a *account) advise(subject, kind string, fields any) {
	a.service.advise(a.out, subject, kind, fields)
}

func (s *Service) advise(l *pubsub.Local, subject, kind string, fields any) {
	s.publishEvent(l, advisoryPrefix+subject, "advisory.v1."+kind, fields)
}

// publishEvent publishes an advisory or a metric if it has a subscriber.
func (s *Service) publishEvent(l *pubsub.Local, subject, kind string, fields any) {
	if !l.HasInterest(subject) {
		return
	}
	head := struct {
		Type   string    `json:"type"`
		ID     string    `json:"id"`
		Time   time.Time `json:"timestamp"`
		Domain string    `json:"domain,omitempty"`
	}{"io.nats.jetstream." + kind, rand.Text()[:22], time.Now().UTC(), s.options().Domain}
	if payload, err := mergeJSON(head, fields); err == nil {
		s.send(l, pubsub.Message{Subject: subject, Payload: payload})
	}
}

func (r *request) audit(response []byte) {
	a := r.account
	if !a.out.HasInterest(advisoryPrefix + "API") {
		return
	}
	a.advise("API", "api_audit", struct {
		Server   string            `json:"server"`
		Client   map[string]string `json:"client"`
		Subject  string            `json:"subject"`
		Request  string            `json:"request,omitempty"`
		Response string            `json:"response"`
	}{a.service.host.Name(), map[string]string{"acc": a.name}, r.subject, string(r.body), string(response)})
}

func (st *stream) adviseAction(event, action string) {
	st.account.advise("STREAM."+event+"."+st.Name(), "stream_action", map[string]string{"stream": st.Name(), "action": action})
}

func (s *Service) adviseBatchAbandoned(st *streams.Stream, id, reason string) {
	if a := s.account(st.Account()); a != nil {
		a.advise("STREAM.BATCH_ABANDONED."+st.Name(), "stream_batch_abandoned", map[string]string{"stream": st.Name(), "batch": id, "reason": reason})
	}
}

// adviseOutOfStorage reports a full disk in the system account.
func (s *Service) adviseOutOfStorage() {
	s.adviseSystem("SERVER.OUT_OF_STORAGE", "server_out_of_space", map[string]string{"server": s.host.Name(), "server_id": s.host.ID()})
}

func (s *Service) adviseSystem(subject, kind string, fields any) {
	_, system := s.host.Accounts()
	if l, err := s.broker.NewLocal(pubsub.LocalOptions{Account: system}); err == nil {
		defer l.Close()
		s.advise(l, subject, kind, fields)
	}
}

// droppedRequests counts the requests that have found their queue full since the last advisory.
type droppedRequests struct {
	count atomic.Int64
	some  chan struct{} // gets an element when count becomes 1
}

// add never blocks, because count is reset only after the element is taken.
func (d *droppedRequests) add() {
	if d.count.Add(1) == 1 {
		d.some <- struct{}{}
	}
}

// adviseDropped reports dropped requests in the system account, at most once a second, until the service stops.
func (s *Service) adviseDropped() {
	var pause <-chan time.Time
	for some := s.dropped.some; ; {
		select {
		case <-some:
			s.adviseSystem("API.LIMIT_REACHED", "api_limit_reached", map[string]any{"server": s.host.Name(), "dropped": s.dropped.count.Swap(0)})
			some, pause = nil, time.After(time.Second)
		case <-pause:
			some = s.dropped.some
		case <-s.running.Done():
			return
		}
	}
}
