package pubsub

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"shoal/node/pubsub/counters"
	"shoal/node/pubsub/replies"
)

// AccountState describes an account as plain data, without its configuration.
type AccountState struct {
	AccountInfo

	// ReplyPrefix begins the reply subjects of requests that come from other accounts.
	ReplyPrefix string
	// Replies are the responses that other accounts wait for.
	Replies []PendingReply
}

// PendingReply is a response that a service still has to send to another account.
type PendingReply struct {
	// Subject is the reply subject in the service's account. To is the one in Account, which waits for it.
	Subject, Account string
	To               RawString
	// Once is set if there is only one response. Otherwise each response restarts the timeout Threshold.
	Once      bool
	Threshold time.Duration
	Expires   time.Time
}

// AccountStates describes all accounts, including those that only peers have, sorted by name.
func (b *Broker) AccountStates() []AccountState {
	var list []AccountState
	for _, info := range b.describeAccounts() {
		r := &b.accounts.get(info.Name).replies
		s := AccountState{AccountInfo: info, ReplyPrefix: r.Prefix()}
		for _, v := range r.All() {
			s.Replies = append(s.Replies, PendingReply{v.Subject, v.Account, RawString(v.To), v.Once, v.Threshold, v.Expires})
		}
		list = append(list, s)
	}
	return list
}

// RestoreAccounts takes over the counters and the pending replies of another broker's accounts. It may be called
// once, before clients and routes are served. After an error nothing has changed.
func (b *Broker) RestoreAccounts(states []AccountState) error {
	names := make(map[string]bool)
	if err := firstInvalid(requireEach("accounts", states, func(s *AccountState) string {
		return cmp.Or(s.invalidField(), require("Name", addOnce(names, s.Name)))
	})); err != nil {
		return err
	}
	for _, s := range states {
		if a := b.accounts.get(s.Name); a != nil && a.replies.IsUsed() {
			return invalidState("account %q already uses another ReplyPrefix", s.Name)
		}
		for _, r := range s.Replies {
			if !names[r.Account] && !b.accounts.has(r.Account) {
				return invalidState("Replies of account %q: Account %q is unknown", s.Name, r.Account)
			}
		}
	}
	if b.restored.Swap(true) {
		return errors.New("pubsub: the accounts are already restored")
	}
	b.accounts.add(slices.Collect(maps.Keys(names))...)
	for _, s := range states {
		b.accounts.get(s.Name).restore(&s)
	}
	b.interest.Announce()
	return nil
}

func (a *account) restore(s *AccountState) {
	routed := counters.Traffic{InMsgs: s.RouteInMsgs, InBytes: s.RouteInBytes, OutMsgs: s.RouteOutMsgs, OutBytes: s.RouteOutBytes}
	a.broker.sessions.addTraffic(a, counters.Traffic{InMsgs: s.InMsgs, InBytes: s.InBytes, OutMsgs: s.OutMsgs, OutBytes: s.OutBytes}, routed)
	a.routed.Take(&routed)
	a.slowConsumers.Add(s.SlowConsumers)
	var all []replies.Reply
	for _, r := range s.Replies {
		all = append(all, replies.Reply{Subject: r.Subject, Account: r.Account, To: string(r.To), Once: r.Once, Threshold: r.Threshold, Expires: r.Expires})
	}
	a.replies.Restore(s.ReplyPrefix, all)
	a.index.Invalidate(">") // readers cache whether a subject has the reply prefix
}
