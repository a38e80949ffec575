package mesh

import (
	"bytes"
	"context"
	"net/url"
	"reflect"
	"slices"

	"shoal/membership"
	"shoal/node/transport"
)

// Reload applies new options. The identity, the addresses, Network and Logger must stay the same. ctx bounds the
// wait for other members when gossip keys change. Reloads must not overlap.
func (n *Mesh) Reload(ctx context.Context, o Options) error {
	if err := o.complete(); err != nil {
		return err
	}
	old := n.opts.Swap(&o)
	if p := o.Cluster.Permissions; !reflect.DeepEqual(p, old.Cluster.Permissions) {
		n.permitRoutes(p)
	}
	if o.Cluster.Port != 0 {
		n.reloadCluster(ctx, &old.Cluster, &o.Cluster)
	}
	return nil
}

// reloadCluster has the cluster be as the options say.
func (n *Mesh) reloadCluster(ctx context.Context, old, opts *ClusterOptions) {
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
	for _, s := range n.streams.list() {
		if s.isRevoked(opts) {
			s.Close()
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
	if err := c.SetTag(driftTag, digests(n.options().Settings)); err != nil {
		n.log.Warn("Others will not see whether this server is configured like them", "error", err)
	}
	if err := n.reloadGossipKeys(ctx, c.Keyring(), old, opts); err != nil {
		n.log.Warn("The keys of gossip are not yet what they should be, reload again when all servers are up", "error", err)
	}
}

// reloadGossipKeys has gossip use the keys that are configured, on all servers, or else that of the password, on this one.
// Whoever has another password keeps another key, as it keeps its routes.
func (n *Mesh) reloadGossipKeys(ctx context.Context, k *membership.Keyring, old, opts *ClusterOptions) error {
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
