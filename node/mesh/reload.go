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
func (m *Mesh) Reload(ctx context.Context, o Options) error {
	if err := o.complete(); err != nil {
		return err
	}
	old := m.opts.Swap(&o)
	if p := o.Cluster.Permissions; !reflect.DeepEqual(p, old.Cluster.Permissions) {
		m.applyPermissions(p)
	}
	if o.Cluster.Port != 0 {
		m.reloadCluster(ctx, &old.Cluster, &o.Cluster)
	}
	return nil
}

// reloadCluster applies changed options to the targets, the routes, the streams and gossip.
func (m *Mesh) reloadCluster(ctx context.Context, old, opts *ClusterOptions) {
	m.targets.setRetries(opts.ConnectRetries)
	// A URL may have a new password for the same address.
	for _, u := range opts.Routes {
		m.targets.addConfigured(u)
	}
	for _, u := range old.Routes {
		addr := routeAddress(u)
		if slices.ContainsFunc(opts.Routes, func(v *url.URL) bool { return routeAddress(v) == addr }) {
			continue
		}
		m.targets.unconfigure(addr)
		for _, r := range m.routes.connections() {
			if r.attempt != nil && r.attempt.configured && r.attempt.addr == addr {
				r.End(&transport.Ending{Reason: transport.ReasonRouteRemoved})
			}
		}
	}
	m.wakeDialer()
	// Accepted peers must authenticate again with the new password. Dialed peers apply their own rules.
	newPassword := opts.User != old.User || opts.Password != old.Password
	// Negotiated settings need a new handshake.
	renegotiate := (opts.TLS == nil) != (old.TLS == nil) || opts.Compression != old.Compression || opts.PoolSize != old.PoolSize
	m.endOutdatedRoutes(renegotiate, newPassword)
	for _, s := range m.streams.list() {
		if s.isRevoked(opts) {
			s.Close()
		}
	}
	c := m.members.cluster.Load()
	if c == nil {
		return
	}
	if !slices.Equal(old.Join, opts.Join) {
		if err := c.ReplaceSeeds(old.Join, opts.Join); err != nil {
			m.log.Error("Cannot apply the new seeds of join", "error", err)
		}
	}
	if err := c.SetTag(driftTag, digests(m.options().Settings)); err != nil {
		m.log.Warn("Cannot publish the digest of the settings by gossip", "error", err)
	}
	if err := m.reloadGossipKeys(ctx, c.Keyring(), old, opts); err != nil {
		m.log.Warn("The gossip keys were not updated, reload again when all servers are up", "error", err)
	}
}

// endOutdatedRoutes ends the routes that new options do not admit.
func (m *Mesh) endOutdatedRoutes(renegotiate, newPassword bool) {
	for _, r := range m.routes.connections() {
		switch {
		case renegotiate:
			r.End(&transport.Ending{Reason: transport.ReasonRouteRemoved})
		case r.EndUnpinned(m.options().Cluster.TLS):
		case newPassword && r.attempt == nil:
			r.End(&transport.Ending{Reason: transport.ReasonAuthFailure})
		}
	}
}

// reloadGossipKeys rotates configured keys on all servers. A key that is derived from the password changes
// only on this server, as the password does.
func (m *Mesh) reloadGossipKeys(ctx context.Context, k *membership.Keyring, old, opts *ClusterOptions) error {
	if len(opts.GossipKeys) > 0 {
		return k.RotateTo(ctx, opts.GossipKeys)
	}
	before, now := m.gossipKeys(old), m.gossipKeys(opts)
	if (len(before) > 0) != (len(now) > 0) {
		m.log.Warn("The password was added or removed, but gossip is encrypted as before until all servers have been restarted")
	}
	if len(now) == 0 || slices.EqualFunc(before, now, bytes.Equal) || !slices.EqualFunc(before, k.Keys(), bytes.Equal) {
		return nil
	}
	return k.Replace(now)
}
