package node

import (
	"context"
	"errors"
	"fmt"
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
	n.warnings.remind() // operators read the log after a reload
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
	return o.JetStream.CheckReload(&other.JetStream)
}
