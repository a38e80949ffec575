package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Reload applies new options to a running node. If an option is invalid or needs a restart, the error names
// it and nothing changes.
//
// Reload disconnects clients whose user is gone or has another secret or account. Clients without credentials
// move to the account that they would get now. Subscriptions that are no longer permitted end with an error to
// the client. If there are too many clients, the newest are disconnected. The logger stays, but its trace level
// is checked again.
//
// ctx only limits the wait for other members when the gossip keys change.
func (n *Node) Reload(ctx context.Context, opts Options) error {
	if n.Addr() == nil {
		return errNotStarted
	}
	if err := opts.Validate(); err != nil {
		return err
	}
	n.reloadMu.Lock()
	defer n.reloadMu.Unlock()
	old := n.options()
	opts.Logger = old.Logger
	opts = opts.withDefaults()
	if err := old.checkReload(&opts); err != nil {
		return err
	}

	if err := n.clients.Reload(opts.clientOptions(n.tuning), n.brokerOptions(&opts)); err != nil {
		return err
	}
	n.opts.Store(&opts)
	if s := n.JetStream(); s != nil {
		s.Reload(opts.JetStream)
	}
	if err := n.mesh.Reload(ctx, n.meshOptions(&opts)); err != nil {
		return err
	}
	// Peers learn these options from INFO.
	if opts.ClientAdvertise != old.ClientAdvertise || opts.WebSocket != nil && opts.WebSocket.Advertise != old.WebSocket.Advertise ||
		opts.MaxPayload != old.MaxPayload ||
		opts.Cluster.NoAdvertise != old.Cluster.NoAdvertise {
		n.mesh.Announce()
	}
	n.warnings.Remind() // operators read the log after a reload
	n.checkWarnings(time.Now())
	return nil
}

// SetPendingBudget changes only [Options.PendingBudget], until the next reload.
func (n *Node) SetPendingBudget(bytes int) {
	n.reloadMu.Lock()
	defer n.reloadMu.Unlock()
	opts := *n.options()
	opts.PendingBudget = bytes
	n.opts.Store(&opts)
	n.broker.Engine.Reload(n.brokerOptions(&opts).Transport)
}

// checkReload returns an error if a change from o to other needs a restart. Package clients checks the
// WebSocket port.
func (o *Options) checkReload(other *Options) error {
	a, b := &o.Cluster, &other.Cluster
	old, next := o.addresses(), other.addresses()
	old["gossip_profile"], next["gossip_profile"] = a.GossipProfile.String(), b.GossipProfile.String()
	old["state_dir"], next["state_dir"] = a.StateDir, b.StateDir
	if err := checkFixed(old, next); err != nil {
		return err
	}
	if (len(a.GossipKeys) > 0) != (len(b.GossipKeys) > 0) {
		return errors.New("gossip_key: encryption cannot be switched on or off while the server runs, restart it")
	}
	return o.JetStream.CheckReload(&other.JetStream)
}

// addresses returns the options by which clients and peers know the server.
func (o *Options) addresses() map[string]string {
	c := &o.Cluster
	return map[string]string{
		"addr": o.Host, "port": fmt.Sprint(o.Port), "name": o.ServerName, "system_account": o.SystemAccount,
		"cluster host": c.Host, "cluster port": fmt.Sprint(c.Port), "cluster_name": c.Name, "cluster_advertise": c.Advertise,
		"no_gossip": fmt.Sprint(c.NoGossip), "insecure_gossip": fmt.Sprint(c.InsecureGossip),
	}
}

// fixed returns the options that an upgrade cannot change. It can open a WebSocket port, but not close it.
func (o *Options) fixed() map[string]string {
	all := o.addresses()
	all["gossip_key"], all["websocket"] = fmt.Sprint(len(o.Cluster.GossipKeys) > 0), unset
	if w := o.WebSocket; w != nil {
		all["websocket"] = fmt.Sprintf("%s:%d, TLS %v", w.Host, w.Port, w.TLS != nil)
	}
	return all
}

// unset stands for an option that becomes fixed once it is set.
const unset = "no port"

// checkFixed compares the options that both maps have, because they may come from different releases.
func checkFixed(old, next map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(old)) {
		if value, ok := next[name]; ok && value != old[name] && old[name] != unset {
			return fmt.Errorf("%s: it cannot change from %q to %q while the server runs, restart it", name, old[name], value)
		}
	}
	return nil
}
