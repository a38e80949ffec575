package jetstream

import (
	"slices"
	"strings"

	"shoal/node/jetstream/intake"
	"shoal/node/pubsub"
	"shoal/streams/api"
	"shoal/subjects"
)

// maxSystemCalls limits the requests of the system account that wait.
const maxSystemCalls = 64

// systemCall describes a request that only the system account may make.
type systemCall struct {
	pattern  string // the tokens after $JS.API
	response string // the middle of the response's type
	handle   func(*pubsub.Message) (any, *api.Error)
}

// takeSystemCall passes a request of the system account to Run, so that no account starts or stops meanwhile. It
// reports false if m is another request.
func (s *Service) takeSystemCall(l *pubsub.Local, m *pubsub.Message) bool {
	list := s.mode.systemCalls()
	i := slices.IndexFunc(list, func(c systemCall) bool { return subjects.Match(apiPrefix+c.pattern, m.Subject) })
	if i < 0 {
		return false
	}
	respond := func(result any, err *api.Error) {
		if m.Reply != "" && !intake.IsAPISubject([]byte(m.Reply)) {
			s.send(l, pubsub.Message{Subject: m.Reply, Payload: (&call{response: list[i].response}).encode(result, err)})
		}
	}
	if err := checkLevel(m.Header); err != nil {
		respond(nil, err)
		return true
	}
	if s.isSuspended.Load() {
		respond(nil, api.CodeUnavailable.Err())
		return true
	}
	select {
	case s.systemJobs <- func() { respond(list[i].handle(m)) }:
	default:
		respond(nil, api.CodeTooManyRequests.Err())
	}
	return true
}

func (s *Service) purgeCall() systemCall {
	return systemCall{"ACCOUNT.PURGE.*", "account_purge", func(m *pubsub.Message) (any, *api.Error) {
		name := m.Subject[strings.LastIndexByte(m.Subject, '.')+1:]
		s.log.Warn("The system account deletes all streams of an account", "account", name)
		return map[string]bool{"initiated": true}, s.mode.purge(name)
	}}
}
