package pubsub

import (
	"slices"
	"strings"
)

// AccountInfo describes an account at one moment.
type AccountInfo struct {
	Name string
	// System says that it is the account for traffic about the servers themselves.
	System bool
	// Connections is the number of its clients, Subscriptions that of theirs and of what peers tell.
	Connections, Subscriptions int
	// InMsgs to OutBytes are what its clients, also those that left, have sent and received.
	InMsgs, InBytes, OutMsgs, OutBytes uint64
	// RouteInMsgs to RouteOutBytes are its messages that came from peers and went to them.
	RouteInMsgs, RouteInBytes, RouteOutMsgs, RouteOutBytes uint64
	// SlowConsumers counts clients that were cut because they read too slowly.
	SlowConsumers uint64
	// Options are what is configured, nil if nothing is.
	Options *AccountOptions
}

// Accounts describes the accounts that are configured, by name.
func (b *Broker) Accounts() []AccountInfo {
	configured := b.options().Accounts
	list := slices.DeleteFunc(b.describeAccounts(), func(a AccountInfo) bool { return !b.accounts.has(a.Name) })
	for k := range list {
		if i := slices.IndexFunc(configured, func(o AccountOptions) bool { return o.Name == list[k].Name }); i >= 0 {
			list[k].Options = &configured[i]
		}
	}
	return list
}

// describeAccounts describes all accounts without their options, sorted by name.
func (b *Broker) describeAccounts() []AccountInfo {
	traffic := b.sessions.byAccount()
	var list []AccountInfo
	for name, a := range b.accounts.all() {
		t := traffic[a]
		info := AccountInfo{
			Name:          name,
			System:        a == b.accounts.system,
			Connections:   int(a.clients.Load()),
			Subscriptions: a.index.Len(),
			InMsgs:        t.inMsgs,
			InBytes:       t.inBytes,
			OutMsgs:       t.outMsgs,
			OutBytes:      t.outBytes,
			RouteInMsgs:   a.routed.inMsgs.Load(),
			RouteInBytes:  a.routed.inBytes.Load(),
			RouteOutMsgs:  a.routed.outMsgs.Load(),
			RouteOutBytes: a.routed.outBytes.Load(),
			SlowConsumers: a.slowConsumers.Load(),
		}
		list = append(list, info)
	}
	slices.SortFunc(list, func(a, b AccountInfo) int { return strings.Compare(a.Name, b.Name) })
	return list
}
