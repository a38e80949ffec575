package node

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Reload has the node be configured by opts from now on, while it serves. Options that cannot be changed
// are an error that names one, and so is whatever [New] would refuse; then all stays as it was.
//
// Clients whose user is gone, or has another secret or account, are disconnected. Those that have not logged in go to
// the account in which they would be now. Who stays loses the subscriptions that it may not have any more, and is told
// so. The most recent clients go if there are now more than may be. The logger stays; whether protocol lines are logged
// is asked of it again.
//
// The node must have been started. ctx bounds only how long other members are waited for when keys of
// gossip change.
func (n *Node) Reload(ctx context.Context, opts Options) error {
	if n.Addr() == nil {
		return errors.New("the node has not been started")
	}
	if err := opts.Validate(); err != nil {
		return err
	}
	n.reloading.Lock()
	defer n.reloading.Unlock()
	old := n.options()
	opts.Logger = old.Logger
	opts = opts.withDefaults()
	if err := old.mayBecome(&opts); err != nil {
		return err
	}

	if err := n.clients.Reload(opts.clientOptions(n.tuning), n.brokerOptions(&opts)); err != nil {
		return err
	}
	n.opts.Store(&opts)
	if err := n.mesh.Reload(ctx, n.meshOptions(&opts)); err != nil {
		return err
	}
	// Peers learn these options from INFO.
	if opts.ClientAdvertise != old.ClientAdvertise || opts.WebSocket != nil && opts.WebSocket.Advertise != old.WebSocket.Advertise ||
		opts.MaxPayload != old.MaxPayload ||
		opts.Cluster.NoAdvertise != old.Cluster.NoAdvertise {
		n.mesh.Announce()
	}
	n.lasting.remind() // the log is looked at after a reload
	n.checkWarnings(time.Now())
	return nil
}

// SetPendingBudget changes [Options.PendingBudget] alone, until the next reload.
func (n *Node) SetPendingBudget(bytes int) {
	n.reloading.Lock()
	defer n.reloading.Unlock()
	opts := *n.options()
	opts.PendingBudget = bytes
	n.opts.Store(&opts)
	n.engine.Reload(n.brokerOptions(&opts).Transport)
}

// mayBecome returns an error if what other says cannot be had without a new start.
func (o *Options) mayBecome(other *Options) error {
	a, b := &o.Cluster, &other.Cluster
	for _, option := range []struct {
		name     string
		old, new any
	}{
		{"addr", o.Host, other.Host},
		{"port", o.Port, other.Port},
		{"name", o.ServerName, other.ServerName},
		{"system_account", o.SystemAccount, other.SystemAccount},
		{"cluster host", a.Host, b.Host},
		{"cluster port", a.Port, b.Port},
		{"cluster_name", a.Name, b.Name},
		{"cluster_advertise", a.Advertise, b.Advertise},
		{"no_gossip", a.NoGossip, b.NoGossip},
		{"gossip_profile", a.GossipProfile, b.GossipProfile},
		{"state_dir", a.StateDir, b.StateDir},
		{"insecure_gossip", a.InsecureGossip, b.InsecureGossip},
	} {
		if option.old != option.new {
			return fmt.Errorf("%s: it cannot change from %q to %q while the server runs, restart it",
				option.name, fmt.Sprint(option.old), fmt.Sprint(option.new))
		}
	}
	if (len(a.GossipKeys) > 0) != (len(b.GossipKeys) > 0) {
		return errors.New("gossip_key: encryption cannot be switched on or off while the server runs, restart it")
	}
	return nil
}
