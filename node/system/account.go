package system

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"time"

	"shoal/node"
	"shoal/node/monitor"
)

// accountEndpoints maps the last token of an account request's subject to its endpoint.
var accountEndpoints = map[string]endpoint{
	"SUBSZ": newEndpoint(func(s *Service, r *request, o monitor.SubszOptions) (any, error) {
		o.Account, o.Subscriptions = r.account, true
		return s.monitor.Subsz(o)
	}),
	"CONNZ": newEndpoint(func(s *Service, r *request, o monitor.ConnzOptions) (any, error) {
		o.Account = r.account
		return s.monitor.Connz(o)
	}),
	"LEAFZ": newEndpoint(func(s *Service, _ *request, _ struct{}) (any, error) { return s.monitor.Leafz(), nil }),
	"JSZ": newEndpoint(func(s *Service, r *request, o monitor.JszOptions) (any, error) {
		o.Account = r.account
		return s.monitor.AccountJsz(o)
	}),
	"INFO": newEndpoint(func(s *Service, r *request, _ struct{}) (any, error) {
		z, err := s.monitor.Accountz(monitor.AccountzOptions{Account: r.account})
		return z.Account, err
	}),
	"STATZ": newEndpoint(func(s *Service, r *request, o monitor.AccountStatzOptions) (any, error) {
		if r.account != "" {
			o.Accounts = []string{r.account}
		}
		z := s.monitor.AccountStatz(o)
		if len(z.Accounts) == 0 && !o.IncludeUnused {
			return nil, errNoResponse
		}
		return z, nil
	}),
}

// handleAccount handles a request about one account or all accounts.
func (s *Service) handleAccount(m *node.SystemMessage) {
	account, name, _ := strings.Cut(strings.TrimPrefix(m.Subject, "$SYS.REQ.ACCOUNT."), ".")
	r := &request{SystemMessage: m, account: account}
	if account == node.EveryAccount {
		r.account = ""
	}
	if name == "CONNS" {
		s.handleConns(r)
	} else if e, ok := accountEndpoints[name]; ok {
		s.dispatch(e, r)
	} else {
		s.dispatch(endpoint{handle: notFound}, r)
	}
}

// accountConns reports the number of an account's clients on one server.
type accountConns struct {
	eventHeader
	Server server `json:"server"`
	monitor.AccountStat
}

// conns returns the statistics of an account and reports whether it has clients.
func (s *Service) conns(account string) (monitor.AccountStat, bool) {
	z := s.monitor.AccountStatz(monitor.AccountStatzOptions{Accounts: []string{account}, IncludeUnused: true})
	if len(z.Accounts) == 0 {
		return monitor.AccountStat{}, false
	}
	return z.Accounts[0], z.Accounts[0].Connections > 0
}

func (s *Service) publishConns(to string, stat monitor.AccountStat) {
	s.publish(to, func() any {
		return accountConns{newEventHeader("io.nats.server.advisory.v1.account_connections"), s.self(), stat}
	})
}

// handleConns handles a peer's request for the connection count of an account. It responds only if the
// account has clients here.
func (s *Service) handleConns(r *request) {
	var o struct {
		Account string `json:"acc"`
	}
	if r.Reply == "" || r.decode(&o) != nil || o.Account != "" && o.Account != r.account {
		return
	}
	if stat, ok := s.conns(r.account); ok {
		s.publishConns(r.Reply, stat)
	}
}

// countOptions selects the subscriptions to count.
type countOptions struct {
	Account string `json:"acc"`
	Subject string `json:"subject"`
	Queue   []byte `json:"queue,omitempty"`
}

// handleCount handles a peer's request for the number of local subscribers of a subject.
func (s *Service) handleCount(m *node.SystemMessage) {
	var o countOptions
	if m.Reply == "" || (&request{SystemMessage: m}).decode(&o) != nil || o.Subject == "" {
		return
	}
	if n, ok := s.node.Subscribers(o.Account, o.Subject, string(o.Queue)); ok {
		s.client.Publish(m.Reply, nil, func() []byte { return strconv.AppendInt(nil, int64(n), 10) })
	}
}

// countTimeout limits the wait for the counts of peers.
const countTimeout = 500 * time.Millisecond

// handleSubscribers responds with the number of subscriptions that match a subject in the requester's
// account, across all servers.
func (s *Service) handleSubscribers(m *node.SystemMessage) {
	subject, queue, _ := strings.Cut(strings.TrimSpace(string(m.Payload)), " ")
	if m.Reply == "" || subject == "" {
		return
	}
	account := s.requesterAccount(m)
	n, _ := s.node.Subscribers(account, subject, queue)
	respond := func() {
		s.client.Publish(m.Reply, nil, func() []byte { return strconv.AppendInt(nil, int64(n), 10) })
	}
	peers := s.node.Stats().Remotes
	if peers == 0 {
		respond()
		return
	}
	countPeers := func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, countTimeout)
		defer cancel()
		options := countOptions{Account: account, Subject: subject, Queue: []byte(queue)}
		for _, reply := range s.gather(ctx, "$SYS.REQ.ACCOUNT.NSUBS", options, peers) {
			more, _ := strconv.Atoi(string(reply))
			n += more
		}
		respond()
	}
	if !s.slow.start(countPeers) {
		s.respond(&request{SystemMessage: m}, nil, &apiError{http.StatusServiceUnavailable, "the server is busy, try again"})
	}
}

// requesterAccount returns the account that a request comes from. The client's server records it in a header.
// Without that header it is the system account.
func (s *Service) requesterAccount(m *node.SystemMessage) string {
	var info struct {
		Account string `json:"acc"`
		Through string `json:"svc"`
	}
	if value := headerValue(m.Header, "Nats-Request-Info"); value != "" && json.Unmarshal([]byte(value), &info) != nil {
		return ""
	}
	return cmp.Or(info.Through, info.Account, s.node.Options().SystemAccount)
}
