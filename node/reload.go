package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"reflect"
	"slices"
	"time"

	"shoal/membership"
	"shoal/node/transport"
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
	if p := opts.Cluster.Permissions; !reflect.DeepEqual(p, old.Cluster.Permissions) {
		n.permitRoutes(p)
	}
	if opts.Cluster.Port != 0 {
		n.reloadCluster(ctx, &old.Cluster, &opts.Cluster)
	}
	// Peers learn these options from INFO.
	if opts.ClientAdvertise != old.ClientAdvertise || opts.WebSocket != nil && opts.WebSocket.Advertise != old.WebSocket.Advertise ||
		opts.MaxPayload != old.MaxPayload ||
		opts.Cluster.NoAdvertise != old.Cluster.NoAdvertise {
		n.routes.announce()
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

// reloadCluster has the cluster be as the options say.
func (n *Node) reloadCluster(ctx context.Context, old, opts *ClusterOptions) {
	n.targets.limit(opts.ConnectRetries)
	// What a target is configured with may be a new password for the same address.
	for _, u := range opts.Routes {
		n.targets.configure(u)
	}
	for _, u := range old.Routes {
		addr := routeAddress(u)
		if slices.ContainsFunc(opts.Routes, func(v *url.URL) bool { return routeAddress(v) == addr }) {
			continue
		}
		n.targets.unconfigure(addr)
		for _, r := range n.routes.everyone() {
			if r.attempt != nil && r.attempt.configured && r.attempt.addr == addr {
				r.End(&transport.Ending{Reason: transport.ReasonRouteRemoved})
			}
		}
	}
	n.wakeDialer()
	// Whoever has been admitted by the old password has to give the new one. Those that this node has
	// dialled decide for themselves.
	secret := opts.User != old.User || opts.Password != old.Password
	// What two servers have agreed on they agree on anew.
	agreed := (opts.TLS == nil) != (old.TLS == nil) || opts.Compression != old.Compression || opts.PoolSize != old.PoolSize
	for _, r := range n.routes.everyone() {
		switch {
		case agreed:
			r.End(&transport.Ending{Reason: transport.ReasonRouteRemoved})
		case r.EndUnpinned(opts.TLS):
		case secret && r.attempt == nil:
			r.End(&transport.Ending{Reason: transport.ReasonAuthFailure})
		}
	}
	c := n.members.cluster.Load()
	if c == nil {
		return
	}
	if !slices.Equal(old.Join, opts.Join) {
		if err := c.ReplaceSeeds(old.Join, opts.Join); err != nil {
			n.log.Error("Cannot take over what is to be joined", "error", err)
		}
	}
	if err := c.SetTag(driftTag, digests(n.settings())); err != nil {
		n.log.Warn("Others will not see whether this server is configured like them", "error", err)
	}
	if err := n.reloadGossipKeys(ctx, c.Keyring(), old, opts); err != nil {
		n.log.Warn("The keys of gossip are not yet what they should be, reload again when all servers are up", "error", err)
	}
}

// reloadGossipKeys has gossip use the keys that are configured, on all servers, or else that of the password, on this one.
// Whoever has another password keeps another key, as it keeps its routes.
func (n *Node) reloadGossipKeys(ctx context.Context, k *membership.Keyring, old, opts *ClusterOptions) error {
	if len(opts.GossipKeys) > 0 {
		return k.RotateTo(ctx, opts.GossipKeys)
	}
	before, now := n.gossipKeys(old), n.gossipKeys(opts)
	if (len(before) > 0) != (len(now) > 0) {
		n.log.Warn("Gossip is encrypted as before until all servers have been restarted, although there is a password now or none any more")
	}
	if len(now) == 0 || slices.EqualFunc(before, now, bytes.Equal) || !slices.EqualFunc(before, k.Keys(), bytes.Equal) {
		return nil
	}
	return k.Replace(now)
}
