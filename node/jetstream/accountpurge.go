package jetstream

import (
	"cmp"
	"strings"

	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/api"
)

// maxPurges limits the requests to purge an account that wait.
const maxPurges = 64

// takePurge passes a request of the system account to Run, so that no account starts or stops during its purge. It
// reports false if m is another request.
func (s *Service) takePurge(l *pubsub.Local, m *pubsub.Message) bool {
	name, ok := strings.CutPrefix(m.Subject, apiPrefix+"ACCOUNT.PURGE.")
	if !ok || strings.Contains(name, ".") {
		return false
	}
	reply := m.Reply
	respond := func(err *api.Error) {
		if reply != "" && !isAPISubject([]byte(reply)) {
			s.send(l, pubsub.Message{Subject: reply, Payload: (&call{response: "account_purge"}).encode(map[string]bool{"initiated": true}, err)})
		}
	}
	if err := checkLevel(m.Header); err != nil {
		respond(err)
		return true
	}
	select {
	case s.purges <- func() { respond(s.purgeAccount(name)) }:
	default:
		respond(api.CodeTooManyRequests.Err())
	}
	return true
}

// purgeAccount deletes all streams of an account, even of one that is no longer configured. A restore in progress
// goes on.
func (s *Service) purgeAccount(name string) (err *api.Error) {
	list := s.engine.Streams(name)
	s.log.Warn("The system account deletes all streams of an account", "account", name, "streams", len(list))
	for _, stored := range list {
		if a := s.account(name); a == nil {
			err = cmp.Or(err, streams.Wait(stored.Delete).Err)
		} else {
			err = cmp.Or(err, a.lanes.call(stored.Name(), func() *api.Error {
				if st := a.stream(stored.Name()); st != nil {
					return st.remove()
				}
				return nil
			}))
		}
	}
	return err
}
