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

// clusterName is the current name of the cluster. Without a configured name, the server generates one. A
// configured name wins over a generated one, and of two generated names the greater wins, so all servers
// converge.
//
// nats-server has the same rule, but drops its routes when the name changes. Shoal nodes keep them and
// announce the new name.
type clusterName struct {
	mu    sync.Mutex // guards the rest
	name  string
	fixed bool // configured on this server or on a peer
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

// merge adopts a peer's cluster name if that wins, and returns an error if the names rule out a route. yields
// is true if the peer can adopt this server's name without reconnecting.
func (c *clusterName) merge(name string, fixed, yields bool) (adopted bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	next, nextFixed, err := c.previewLocked(name, fixed, yields)
	if err != nil {
		return false, err
	}
	adopted = next != c.name
	c.name, c.fixed = next, nextFixed
	return adopted, nil
}

// preview returns the name that merge would choose, and changes nothing.
func (c *clusterName) preview(name string, fixed, yields bool) (next string, nextFixed bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.previewLocked(name, fixed, yields)
}

// previewLocked is preview for a caller that holds the lock.
func (c *clusterName) previewLocked(name string, fixed, yields bool) (next string, nextFixed bool, err error) {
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

// mergeClusterName merges the peer's cluster name, and announces a change to the other peers.
func (r *route) mergeClusterName(name string, fixed, yields bool) error {
	adopted, err := r.mesh.cluster.merge(name, fixed, yields)
	if adopted {
		level := slog.LevelDebug // a generated name means nothing to the operator
		if fixed {
			level = slog.LevelInfo
		}
		r.Log(level, "The cluster is called "+strconv.Quote(name))
		r.mesh.routes.announceClusterName(r)
	}
	return err
}

// commonName returns the cluster name that both sides will use. It is adopted only after authentication; see
// finishHandshake.
func (r *route) commonName(info *wire.ServerInfo) (name string, fixed bool, err error) {
	if info.Cluster == "" {
		name, fixed = r.mesh.cluster.get()
		return name, fixed, nil
	}
	// A dialed server has not seen this server's cluster name yet, so it can still adopt it.
	return r.mesh.cluster.preview(info.Cluster, hasFixedName(info), isShoal(info) || r.attempt != nil)
}

// joinCluster adopts the common name.
func (r *route) joinCluster() error {
	peer := r.peer()
	if peer.Cluster == "" {
		return nil
	}
	return r.mergeClusterName(peer.Cluster, hasFixedName(peer), r.isShoal || r.attempt != nil)
}

// hasFixedName reports whether the cluster name in info is configured.
func hasFixedName(info *wire.ServerInfo) bool {
	if isShoal(info) {
		return info.Shoal.ClusterConfigured
	}
	return !info.ClusterDynamic
}

// restore sets the name that an earlier process has agreed on.
func (c *clusterName) restore(name string, fixed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.name, c.fixed = name, fixed
}
