package node

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/crypto/bcrypt"

	"shoal/node/jetstream"
	"shoal/streams/disk/disktest"
	"shoal/wire/wiretest"
)

// startStoring starts nodes with streams, each with routes to the earlier ones. login goes into the route URLs.
func startStoring(t *testing.T, count int, c ClusterOptions, login *url.Userinfo) (nodes []*Node) {
	t.Helper()
	c.Host, c.Port, c.NoGossip = "127.0.0.1", RandomPort, true
	for i := range count {
		n := startNode(t, Options{ServerName: fmt.Sprint("n", i), Cluster: c, JetStream: jetstream.Options{Enabled: true, FS: disktest.New(1).FS()}})
		nodes = append(nodes, n)
		c.Routes = append(slices.Clip(c.Routes), &url.URL{Scheme: "nats", User: login, Host: n.ClusterAddr().String()})
	}
	awaitReplicas(t, nodes)
	return nodes
}

func awaitReplicas(t *testing.T, nodes []*Node) {
	t.Helper()
	for _, n := range nodes {
		wiretest.Eventually(t, n.Name()+" is current", func() bool {
			c := n.JetStream().Cluster()
			return c != nil && c.Health() == nil && len(c.Report().Nodes) == len(nodes)
		})
	}
}

func addReplicated(t *testing.T, n *Node, config nats.StreamConfig) (info *nats.StreamInfo) {
	t.Helper()
	nc, err := nats.Connect(n.ClientURL(), nats.Timeout(wiretest.Timeout))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	js, _ := nc.JetStream()
	wiretest.Eventually(t, "the stream stores a large message", func() bool {
		if info, err = js.AddStream(&config); err == nil {
			_, err = js.Publish(config.Name, make([]byte, 200_000))
		}
		return err == nil
	})
	return info
}

func TestLinksFollowTheRulesOfRoutes(t *testing.T) {
	p := newPKI(t)
	hash, _ := bcrypt.GenerateFromPassword([]byte("opensesame"), bcrypt.MinCost)
	for name, c := range map[string]ClusterOptions{
		"password": {User: "u", Password: "opensesame"},
		"hash":     {User: "u", Password: string(hash)},
		"TLS":      {TLS: p.mutual(p.server, nil)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := startStoring(t, 2, c, url.UserPassword("u", "opensesame"))
			addReplicated(t, nodes[1], nats.StreamConfig{Name: "S", Replicas: 2})
		})
	}
}

func TestReloadChangesPlacementTags(t *testing.T) {
	t.Parallel()
	nodes := startStoring(t, 2, ClusterOptions{}, nil)
	reload(t, nodes[1], func(o *Options) { o.Tags = []string{"ssd"} })
	if c := addReplicated(t, nodes[0], nats.StreamConfig{Name: "S", Placement: &nats.Placement{Tags: []string{"ssd"}}}).Cluster; c.Leader != "n1" {
		t.Errorf("the stream is on %s", c.Leader)
	}
}

// TestLeaderHandsOverBeforeItGoes has two replicas, so the survivor cannot win an election by itself.
func TestLeaderHandsOverBeforeItGoes(t *testing.T) {
	for name, leave := range map[string]func(*Node, context.Context) error{
		"shutdown":  (*Node).Shutdown,
		"lame duck": (*Node).LameDuck,
		"drain":     func(n *Node, ctx context.Context) error { return n.Drain(ctx, true) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := startStoring(t, 2, ClusterOptions{}, nil)
			if addReplicated(t, nodes[0], nats.StreamConfig{Name: "S", Replicas: 2}).Cluster.Leader == "n1" {
				slices.Reverse(nodes)
			}
			awaitReplicas(t, nodes)
			replica := nodes[1].JetStream().Cluster().Stream(GlobalAccount, "S").Replica()
			term := replica.Status().Term
			setLameDuck(nodes[0], time.Millisecond, time.Millisecond)
			if err := leave(nodes[0], t.Context()); err != nil {
				t.Fatal(err)
			}
			wiretest.Eventually(t, "the other node has taken over", func() bool { return replica.IsLeader() || replica.Status().Term > term })
			if nodes[0].Undrain() == nil {
				wiretest.Eventually(t, "the node can lead again", func() bool {
					ctx, cancel := context.WithTimeout(t.Context(), wiretest.Timeout)
					defer cancel()
					return nodes[1].JetStream().Cluster().StepDown(ctx, GlobalAccount, "S", nodes[0].Name()) == nil
				})
			}
		})
	}
}

func TestNodeWithUnreachedRouteFoundsNoCluster(t *testing.T) {
	n := startNode(t, Options{
		Cluster:   ClusterOptions{Host: "127.0.0.1", Port: RandomPort, NoGossip: true, Routes: []*url.URL{mustURL(t, "nats://127.0.0.1:1")}},
		JetStream: jetstream.Options{Enabled: true, FS: disktest.New(1).FS()},
	})
	if n.streams.links.MayFound() || !n.mesh.ExpectsPeers() {
		t.Error("the node would found a cluster of its own")
	}
	reload(t, n, func(o *Options) { o.Cluster.Routes = []*url.URL{routeURL(n)} })
	wiretest.Eventually(t, "a route to itself does not count", n.streams.links.MayFound)
}
