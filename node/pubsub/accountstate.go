package pubsub

import "time"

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
	Subject, Account, To string
	// Once says that there is one response. Otherwise each response moves Expires to Threshold after it.
	Once      bool
	Threshold time.Duration
	Expires   time.Time
}

// AccountStates describes all accounts, including those that only peers have, sorted by name.
func (b *Broker) AccountStates() []AccountState {
	var list []AccountState
	for _, info := range b.describeAccounts() {
		r := &b.accounts.get(info.Name).replies
		list = append(list, AccountState{AccountInfo: info, ReplyPrefix: r.prefix, Replies: r.pending()})
	}
	return list
}
