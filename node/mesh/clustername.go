package mesh

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"sync"

	"shoal/node/transport"
	"shoal/wire"
)

// clusterName is the name of the cluster that the node belongs to. Without a configured one it is
// invented, and gives way to that of others: first to one that somebody has configured, then to the
// greater of two that were invented. So all nodes come to agree.
//
// nats-server has the same rule, but drops routes over it. Between shoal nodes an invented name
// keeps nobody apart, and a new one is simply announced.
type clusterName struct {
	mu    sync.Mutex // guards the rest
	name  string
	fixed bool // configured, here or on the peer that it was adopted from
}

func (c *clusterName) init(configured string) {
	c.name, c.fixed = configured, configured != ""
	if !c.fixed {
		c.name = rand.Text()
	}
}

func (c *clusterName) get() (name string, fixed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.name, c.fixed
}

// meet compares with the name of a peer, which may be fixed or not. yields says that the peer will
// adopt the name of this node if it has to; otherwise it has to come back under that name. It reports
// whether the node has adopted the name of the peer, and an error if the two may not form a route.
func (c *clusterName) meet(name string, fixed, yields bool) (adopted bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	next, nextFixed, err := c.after(name, fixed, yields)
	if err != nil {
		return false, err
	}
	adopted = next != c.name
	c.name, c.fixed = next, nextFixed
	return adopted, nil
}

// preview returns the name that the node will have if it meets that peer.
func (c *clusterName) preview(name string, fixed, yields bool) (next string, nextFixed bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.after(name, fixed, yields)
}

// after is preview for a caller that holds the lock.
func (c *clusterName) after(name string, fixed, yields bool) (next string, nextFixed bool, err error) {
	switch {
	case name == c.name:
		return name, c.fixed || fixed, nil
	case fixed && c.fixed, !fixed && !yields && (c.fixed || name < c.name):
		text := fmt.Sprintf("%s%q does not match %q", wire.TextWrongCluster, name, c.name)
		return c.name, c.fixed, &transport.Ending{Reason: transport.ReasonClusterName, Text: text, Err: errors.New(text)}
	case fixed && !c.fixed, !fixed && !c.fixed && name > c.name:
		return name, fixed, nil
	}
	return c.name, c.fixed, nil
}

// meet compares the names of the clusters. If the node takes over the name of its peer, that is
// announced to the others.
func (r *route) meet(name string, fixed, yields bool) error {
	adopted, err := r.mesh.cluster.meet(name, fixed, yields)
	if adopted {
		level := slog.LevelDebug // an invented name says nothing to anybody
		if fixed {
			level = slog.LevelInfo
		}
		r.Log(level, "The cluster is called "+strconv.Quote(name))
		r.mesh.routes.renamed(r)
	}
	return err
}

// commonName returns the name that the cluster has for both sides. The node adopts it only when the other side
// is known to belong to the cluster, see acquainted.
func (r *route) commonName(info *wire.ServerInfo) (name string, fixed bool, err error) {
	if info.Cluster == "" {
		name, fixed = r.mesh.cluster.get()
		return name, fixed, nil
	}
	// A server that was dialled has yet to see the name of this node.
	return r.mesh.cluster.preview(info.Cluster, hasFixedName(info), isShoal(info) || r.attempt != nil)
}

// joinCluster adopts the common name.
func (r *route) joinCluster() error {
	peer := r.peer()
	if peer.Cluster == "" {
		return nil
	}
	return r.meet(peer.Cluster, hasFixedName(peer), r.isShoal || r.attempt != nil)
}

// hasFixedName reports whether somebody has configured the name of the cluster that a server tells.
func hasFixedName(info *wire.ServerInfo) bool {
	if isShoal(info) {
		return info.Shoal.ClusterConfigured
	}
	return !info.ClusterDynamic
}

// restore applies the name from the state of a route. For the first route it replaces any generated name, which no
// peer has seen.
func (c *clusterName) restore(name string, fixed, first bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.fixed && (first || fixed || name > c.name) {
		c.name, c.fixed = name, fixed
	}
}
