package mesh

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"shoal/node/transport/memnet"
)

// machine is a view of a network in memory that dials from one address.
type machine struct {
	*memnet.Network
	addr netip.Addr
}

func (h machine) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	return h.DialFrom(ctx, h.addr, network, addr)
}

// TestFiveInMemory runs five servers without sockets and on a fake clock. It isolates one of them and heals the link.
func TestFiveInMemory(t *testing.T) {
	for name, seed := range map[string]ClusterOptions{
		"routes": {NoGossip: true, Routes: []*url.URL{{Scheme: "nats", Host: "10.0.0.1"}}},
		"gossip": {InsecureGossip: true, Join: []string{"10.0.0.1"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(time.Minute) }) // lets the timers of gossip expire on the fake clock
				network := memnet.New()
				var nodes []*Mesh
				for i := range 5 {
					seed.Host, seed.Port = fmt.Sprintf("10.0.0.%d", i+1), DefaultClusterPort
					nodes = append(nodes, startNode(t, Options{Cluster: seed, Network: machine{network, netip.MustParseAddr(seed.Host)}}))
				}
				waitForMesh(t, nodes)
				if !seed.NoGossip {
					waitForMembers(t, nodes)
				}
				subs := subscribeEverywhere(t, nodes)
				wantFullDelivery(t, nodes, subs)

				network.Break("10.0.0.5")
				waitForMesh(t, nodes[:4])
				waitForMesh(t, nodes[4:])
				wantFullDelivery(t, nodes[:4], subs[:4])
				subs[4].Sync() // it received nothing

				network.Heal("10.0.0.5")
				waitForMesh(t, nodes)
				wantFullDelivery(t, nodes, subs)
			})
		})
	}
}
