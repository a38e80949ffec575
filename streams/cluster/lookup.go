package cluster

import (
	"maps"
	"slices"

	"shoal/streams"
	"shoal/streams/catalog"
)

// Lookup returns the record of a stream, or nil. It must not be modified.
func (c *Cluster) Lookup(account, name string) *catalog.Stream {
	return fromView(c, func(v *catalog.View) *catalog.Stream { return v.Stream(catalog.Name{Account: account, Stream: name}) })
}

// List returns the records of an account's streams, sorted by name.
func (c *Cluster) List(account string) []*catalog.Stream {
	return fromView(c, func(v *catalog.View) []*catalog.Stream { return v.Streams(account) })
}

// Mirrors returns the records of a stream's mirrors in its account, sorted by name.
func (c *Cluster) Mirrors(account, name string) []*catalog.Stream {
	return fromView(c, func(v *catalog.View) []*catalog.Stream {
		return v.Mirrors(catalog.Name{Account: account, Stream: name})
	})
}

// Accounts returns the sorted names of the accounts that have streams.
func (c *Cluster) Accounts() []string { return fromView(c, (*catalog.View).Accounts) }

// Stream returns this node's handle of a stream, as leader or follower, or nil.
func (c *Cluster) Stream(account, name string) *streams.Stream {
	record := c.Lookup(account, name)
	if record == nil {
		return nil
	}
	if r := c.replica(record.Home.Group); r != nil && c.homeOf(r) == record.Home {
		if s := r.Stream(account, name); isRecordOf(record, s) {
			return s
		}
	}
	return nil
}

// Leader returns the node that leads a stream, or 0.
func (c *Cluster) Leader(account, name string) NodeID {
	if s := c.Lookup(account, name); s != nil {
		return c.leaderOf(s.Home)
	}
	return 0
}

// CatalogLeader returns the node that leads the catalog, or 0.
func (c *Cluster) CatalogLeader() NodeID { return c.leaderOf(catalogHome()) }

// IsOffline reports whether a stream exists and none of its nodes is online.
func (c *Cluster) IsOffline(account, name string) bool {
	s := c.Lookup(account, name)
	return s != nil && fromView(c, func(v *catalog.View) bool { return c.census().countOnline(v.NodesOf(s.Home)) == 0 })
}

// Online returns the sorted IDs of the online nodes, including this one.
func (c *Cluster) Online() []NodeID { return slices.Sorted(maps.Keys(c.census().members)) }

// NodeName returns the server name of a node.
func (c *Cluster) NodeName(node NodeID) string {
	return fromView(c, func(v *catalog.View) string { return v.NodeName(node) })
}
