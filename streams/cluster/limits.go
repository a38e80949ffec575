package cluster

import (
	"context"
	"sync"
	"time"

	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/catalog"
)

// limiter passes the byte limits of accounts and servers on to the groups that this node leads. A group's limit
// is what the other groups have left, according to their last reports.
type limiter struct {
	*Cluster
	settled *census // needed no change
	seq     uint64  // of the view at that time
}

func (l *limiter) step() {
	if census, seq := l.census(), l.viewSeq(); (census != l.settled || seq != l.seq) && !l.setAllLimits() {
		l.settled, l.seq = census, seq
	}
}

// setAllLimits reports whether it has proposed a change.
func (c *Cluster) setAllLimits() (changed bool) {
	for _, r := range c.Engine().Replicas() {
		if r.Group() != catalog.GroupID && r.IsLeader() && !r.Status().Full {
			accounts := fromView(c, func(v *catalog.View) []string { return v.AccountsAt(c.homeOf(r)) })
			changed = len(accounts) > 0 && c.setLimits(r, accounts) || changed
		}
	}
	return changed
}

// setLimits sets the limits of the servers and of some accounts in a replica.
func (c *Cluster) setLimits(r *streams.Replica, accounts []string) (changed bool) {
	set := func(account string, limit int64) {
		// Far from the limit, a small difference is not worth a write.
		old, slack := r.Limit(account), max(limit-bytesIn(r, account), 0)/16
		if (old < 0) != (limit < 0) || limit >= 0 && max(old-limit, limit-old) > slack {
			r.SetLimit(account, limit)
			changed = true
		}
	}
	home, census, settings := c.homeOf(r), c.census(), c.settings.Load()
	nodes := fromView(c, func(v *catalog.View) []NodeID { return v.NodesOf(home) })
	set("", census.serverRoom(nodes, r.Group(), r.Storage()))
	var shares map[catalog.Home]share
	for _, account := range accounts {
		limit := catalog.ByteLimit(settings.limits(account), r.Storage())
		if limit >= 0 {
			if shares == nil {
				shares = c.shares(census)
			}
			for other, s := range shares {
				if other != home && s.Storage == r.Storage() {
					limit -= s.Accounts[account] * s.replicas
				}
			}
			limit = max(limit, 0) / int64(max(len(nodes), 1))
		}
		set(account, limit)
	}
	return changed
}

// serverRoom returns the bytes that a group may take on the fullest of the nodes, or -1 if they have no limit.
func (n *census) serverRoom(nodes []NodeID, group uint32, storage api.Storage) int64 {
	least := int64(-1)
	for _, node := range nodes {
		if p := n.members[node]; p != nil && p.Limits[storage] >= 0 {
			if room := max(p.Limits[storage]-(p.used()[storage]-p.replica(group).Bytes), 0); least < 0 || room < least {
				least = room
			}
		}
	}
	return least
}

// share is the report of one replica that stands for its group.
type share struct {
	*replicaStatus
	replicas int64
}

// shares returns a report for each home with streams, from its leader if it has one.
func (c *Cluster) shares(census *census) map[catalog.Home]share {
	shares := map[catalog.Home]share{}
	c.withView(func(v *catalog.View) {
		for node, p := range census.members {
			for i, r := range p.Replicas {
				home := homeAt(r.Group, node)
				if old, ok := shares[home]; v.Count(home) > 0 && (!ok || r.Leads || !old.Leads && r.Bytes > old.Bytes) {
					shares[home] = share{&p.Replicas[i], int64(len(v.NodesOf(home)))}
				}
			}
		}
	})
	return shares
}

// usageWait is how long Usage waits for a node.
const usageWait = time.Second

// Usage returns the usage of an account in the whole cluster. Stored bytes count once for each replica. Streams
// whose nodes do not respond may be left out.
func (c *Cluster) Usage(ctx context.Context, account string) streams.Usage {
	ctx, cancel := context.WithTimeout(ctx, usageWait)
	defer cancel()
	shares, responses := c.shares(c.census()), map[NodeID]*map[uint32]int64{}
	var calls sync.WaitGroup
	for _, s := range shares {
		if node := streams.NodeOf(s.Member); responses[node] == nil {
			response := new(map[uint32]int64)
			responses[node] = response
			calls.Go(func() { *response, _ = ask[map[uint32]int64](ctx, c, node, methodUsage, account) })
		}
	}
	calls.Wait()
	var used [2]int64
	for _, s := range shares {
		bytes, ok := (*responses[streams.NodeOf(s.Member)])[s.Group]
		if !ok {
			bytes = s.Accounts[account]
		}
		used[s.Storage] += bytes * s.replicas
	}
	return fromView(c, func(v *catalog.View) streams.Usage {
		count, reserved := v.Totals(account)
		return streams.Usage{
			Memory: uint64(used[api.StorageMemory]), Storage: uint64(used[api.StorageFile]), Streams: count,
			ReservedMemory: uint64(reserved[api.StorageMemory]), ReservedStorage: uint64(reserved[api.StorageFile]),
		}
	})
}

// serveUsage returns the bytes of an account by group.
func (c *Cluster) serveUsage(_ context.Context, account string) (map[uint32]int64, *api.Error) {
	bytes := map[uint32]int64{}
	for _, r := range c.Engine().Replicas() {
		bytes[r.Group()] = bytesIn(r, account)
	}
	return bytes, nil
}
