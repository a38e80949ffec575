package consumer

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"sync"
	"sync/atomic"

	"shoal/node/pubsub"
	"shoal/streams/api"
)

// Host connects the consumers of an account to the API. Its methods must not wait for a consumer or for the disk.
type Host interface {
	// Domain returns the domain, and whether reply subjects name it and the account.
	Domain() (name string, inReplies bool)
	// Replicas describes the nodes of a stream, or returns nil outside of a cluster.
	Replicas(stream string) *api.ClusterInfo
	// Send publishes messages for a goroutine of the engine.
	Send(...pubsub.Message)
	// Event publishes an advisory or a metric. It calls fields only if the subject has a subscriber.
	Event(subject, kind string, fields func() any)
	// Inactive asks for the deletion of c, if [Consumer.IsInactive] still holds by then.
	Inactive(c *Consumer)
	// Releasing reports a proposal that may remove acknowledged messages from the stream.
	Releasing(stream string)
}

// Account holds what the consumers of one account share.
type Account struct {
	pool         *Pool
	host         Host
	name, hash   string
	waitingBytes atomic.Int64 // see maxWaitingBytes

	mu      sync.RWMutex           // guards targets
	targets map[string][]*Consumer // push consumers by deliver subject
}

// NewAccount returns an account without consumers.
func (p *Pool) NewAccount(name string, host Host) *Account {
	const digits = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	sum := sha256.Sum256([]byte(name))
	for i, b := range sum {
		sum[i] = digits[int(b)%len(digits)]
	}
	return &Account{pool: p, host: host, name: name, hash: string(sum[:8]), targets: make(map[string][]*Consumer)}
}

// appendScope appends the tokens that the long form of a reply subject has before the stream.
func (a *Account) appendScope(b []byte, domain string) []byte {
	return append(append(append(append(b, cmp.Or(domain, "_")...), '.'), a.hash...), '.')
}

// watch wakes c whenever the subscribers of subject change. Subscriptions cost nothing extra in an account without
// push consumers.
func (a *Account) watch(subject string, c *Consumer) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.targets) == 0 {
		a.pool.broker.WatchInterest(a.name, a.interestChanged)
	}
	a.targets[subject] = append(a.targets[subject], c)
}

func (a *Account) unwatch(subject string, c *Consumer) {
	a.mu.Lock()
	defer a.mu.Unlock()
	rest := slices.DeleteFunc(a.targets[subject], func(other *Consumer) bool { return other == c })
	if a.targets[subject] = rest; len(rest) == 0 {
		delete(a.targets, subject)
	}
	if len(a.targets) == 0 {
		a.pool.broker.WatchInterest(a.name, nil)
	}
}

func (a *Account) interestChanged(subject string) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	for _, c := range a.targets[subject] {
		c.Wake()
	}
}
