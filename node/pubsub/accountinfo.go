package pubsub

import (
	"slices"
	"strings"
)

// AccountInfo describes an account at one moment.
type AccountInfo struct {
	Name string
	// System is set for the system account.
	System bool
	// Connections counts the account's clients. Subscriptions counts their subscriptions and the interest of
	// peers.
	Connections, Subscriptions int
	// InMsgs to OutBytes count the traffic of its clients, including closed ones.
	InMsgs, InBytes, OutMsgs, OutBytes uint64
	// RouteInMsgs to RouteOutBytes count its traffic from and to peers.
	RouteInMsgs, RouteInBytes, RouteOutMsgs, RouteOutBytes uint64
	// SlowConsumers counts clients that were cut because they read too slowly.
	SlowConsumers uint64
	// Options is the account's configuration, or nil if it has none.
	Options *AccountOptions
}

// Accounts describes the configured accounts, sorted by name.
func (b *Broker) Accounts() []AccountInfo {
	configured := b.options().Accounts
	list := slices.DeleteFunc(b.AllAccounts(), func(a AccountInfo) bool { return !b.accounts.has(a.Name) })
	for k := range list {
		if i := slices.IndexFunc(configured, func(o AccountOptions) bool { return o.Name == list[k].Name }); i >= 0 {
			list[k].Options = &configured[i]
		}
	}
	return list
}

// AllAccounts also describes the accounts that only peers or earlier options have, but omits the options.
func (b *Broker) AllAccounts() []AccountInfo {
	traffic := b.sessions.byAccount()
	var list []AccountInfo
	for name, a := range b.accounts.all() {
		t := traffic[a]
		info := AccountInfo{
			Name:          name,
			System:        a == b.accounts.system,
			Connections:   int(a.clients.Load()),
			Subscriptions: a.index.Len(),
			InMsgs:        t.InMsgs,
			InBytes:       t.InBytes,
			OutMsgs:       t.OutMsgs,
			OutBytes:      t.OutBytes,
			RouteInMsgs:   a.routed.InMsgs.Load(),
			RouteInBytes:  a.routed.InBytes.Load(),
			RouteOutMsgs:  a.routed.OutMsgs.Load(),
			RouteOutBytes: a.routed.OutBytes.Load(),
			SlowConsumers: a.slowConsumers.Load(),
		}
		list = append(list, info)
	}
	slices.SortFunc(list, func(a, b AccountInfo) int { return strings.Compare(a.Name, b.Name) })
	return list
}
