package node

import (
	"net/url"
	"slices"
	"strings"
	"testing"

	"shoal/membership"
	"shoal/wire/wiretest"
)

func TestReloadOfRoutes(t *testing.T) {
	t.Parallel()
	lone := func(name string) *Node {
		return startPeer(t, name, ClusterOptions{Name: "C", NoGossip: true}, nil)
	}
	a, b, c := lone("a"), lone("b"), lone("c")
	reload(t, a, func(o *Options) { o.Cluster.Routes = []*url.URL{routeURL(b)} })
	waitForMesh(t, []*Node{a, b})
	first := a.Routes()[0].ID
	reload(t, a, func(o *Options) { o.Cluster.Routes = []*url.URL{routeURL(c)} })
	wiretest.Eventually(t, "the configured route leads to c instead of b", func() bool {
		// a and b know each other by now, so they may open a new, discovered route.
		r := a.Routes()
		return slices.ContainsFunc(r, func(r RouteInfo) bool { return r.RemoteName == "c" && r.Configured }) &&
			!slices.ContainsFunc(r, func(r RouteInfo) bool { return r.ID == first })
	})
}

func TestReloadOfClusterPassword(t *testing.T) {
	secret := secretCluster()
	a := startPeer(t, "a", secret, nil)
	b := startPeer(t, "b", secret, []*Node{a})
	waitForMesh(t, []*Node{a, b})
	first := a.Routes()[0].ID
	changed := func(o *Options) { o.Cluster.Password = "changed" }
	reload(t, a, changed)
	reload(t, b, changed)
	wiretest.Eventually(t, "there is another route", func() bool {
		r := a.Routes()
		return len(r) == 1 && r[0].ID != first
	})
	waitForMesh(t, []*Node{a, b})
}

func TestReloadOfJoinAndKeys(t *testing.T) {
	t.Parallel()
	key := func(b byte) []byte { return []byte(strings.Repeat(string(b), 16)) }
	alone := func(name string) *Node {
		return startPeer(t, name, ClusterOptions{Name: "C", GossipProfile: membership.Local, GossipKeys: [][]byte{key('a')}}, nil)
	}
	a, b := alone("a"), alone("b")
	reload(t, b, func(o *Options) { o.Cluster.Join = []string{a.ClusterAddr().String()} })
	waitForMesh(t, []*Node{a, b})
	reload(t, a, func(o *Options) { o.Cluster.GossipKeys = [][]byte{key('b'), key('a')} })
	wiretest.Eventually(t, "b encrypts with the new key", func() bool { return string(b.Membership().Keyring().Keys()[0]) == string(key('b')) })
	reload(t, b, func(o *Options) { o.Cluster.GossipKeys = [][]byte{key('b')} })
	wiretest.Eventually(t, "a has forgotten the old key", func() bool { return len(a.Membership().Keyring().Keys()) == 1 })
}
