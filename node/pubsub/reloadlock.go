package pubsub

import "sync"

// reloadLock keeps subscriptions and logins consistent with the configuration.
//
// It is held shared while a subscription is checked against permissions and imports and is added or removed, and
// while a client is checked against the options and logs in. It is held exclusively while permissions, imports or
// options change. So a reload sees each subscription and each login either complete or not at all.
type reloadLock struct{ mu sync.RWMutex }

// BlockReload keeps [Broker.Reload] from running until UnblockReload. Calls must not nest.
func (b *Broker) BlockReload() { b.reloadLock.mu.RLock() }

// UnblockReload ends [Broker.BlockReload].
func (b *Broker) UnblockReload() { b.reloadLock.mu.RUnlock() }

// reconfigure calls f with the reload lock held exclusively.
func (b *Broker) reconfigure(f func()) {
	b.reloadLock.mu.Lock()
	defer b.reloadLock.mu.Unlock()
	f()
}
