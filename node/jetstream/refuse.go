package jetstream

import (
	"cmp"
	"strings"

	"shoal/node/jetstream/intake"
	"shoal/node/pubsub"
	"shoal/streams/api"
)

// refuseOthers calls refuseIn for the accounts that neither have streams nor import the API.
func (s *Service) refuseOthers() {
	all, system := s.host.Accounts()
	enabled, refused := s.options().accountLimits(all, system), map[string]bool{system: true}
	for _, a := range withGlobal(all) {
		_, ok := enabled[a.Name]
		refused[a.Name] = !ok && !api.Overlap(importedServices(&a), apiPrefix+">")
	}
	s.refuseIn(refused, system)
}

// refuseIn answers API requests in the given accounts, and in no others, with the error that they have no streams.
// The system account has calls of its own.
func (s *Service) refuseIn(accounts map[string]bool, system string) {
	for name, l := range s.refusers {
		if !accounts[name] {
			l.Close()
			delete(s.refusers, name)
		}
	}
	for name, refused := range accounts {
		if !refused || s.refusers[name] != nil {
			continue
		}
		l, err := s.broker.NewLocal(pubsub.LocalOptions{Account: name})
		if err != nil {
			continue // a later reload has removed the account
		}
		s.refusers[name] = l
		handle := func(m *pubsub.Message) {
			// A nats-server copies the requests of all its accounts to the system account.
			if name == system && (api.Header(m.Header, headerRequestInfo) != nil || s.takeSystemCall(l, m)) {
				return
			}
			if m.Reply != "" && !intake.IsAPISubject([]byte(m.Reply)) {
				s.send(l, refusal(m))
			}
		}
		sub := pubsub.LocalSubscription{Subject: apiPrefix + ">", Queue: s.mode.queue(), Private: true, NoImports: true, Handle: handle}
		_, _ = l.Subscribe(sub) // valid and open
		if name == system && sub.Queue != "" {
			for _, c := range s.mode.systemCalls() { // for the clients of servers without streams
				sub.Subject, sub.Private = apiPrefix+c.pattern, false
				_, _ = l.Subscribe(sub)
			}
		}
	}
}

func refusal(m *pubsub.Message) pubsub.Message {
	if strings.HasPrefix(m.Subject, directPrefix) || strings.HasPrefix(m.Subject, pullPrefix) {
		return noResponders(m.Subject, m.Reply)
	}
	c, _ := findCall(m.Subject)
	return pubsub.Message{Subject: m.Reply, Payload: c.encode(nil, cmp.Or(checkLevel(m.Header), api.CodeNotEnabledForAccount.Err()))}
}

// noResponders returns the response that the broker would give if the service did not subscribe to the whole API.
func noResponders(subject, reply string) pubsub.Message {
	return pubsub.Message{Subject: reply, Header: api.AppendHeader(statusHeader("503"), headerSubject, subject)}
}

func statusHeader(status string) []byte { return []byte("NATS/1.0 " + status + "\r\n\r\n") }
