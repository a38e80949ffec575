package compat

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"shoal/compat/internal/broker"
	"shoal/compat/internal/mesh"
)

// TestMeshNames connects two nodes with equal, different or missing cluster names.
func TestMeshNames(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		what  string
		names [2]string
		want  string // the final name; "" if the nodes must not connect, "*" for any name
	}{
		{"the same", [2]string{"B", "B"}, "B"},
		{"different", [2]string{"B", "A"}, ""},
		{"only the dialler has one", [2]string{"", "B"}, "B"},
		{"only the other has one", [2]string{"B", ""}, "B"},
		{"none", [2]string{"", ""}, "*"},
	} {
		forKinds(t, []string{"ss", "sn", "ns", "nn"}, func(t *testing.T, kinds string) {
			t.Run(test.what, func(t *testing.T) {
				m := newMesh(t, mesh.Options{Kinds: kinds, Topology: mesh.Seed, Unnamed: true})
				unique := strings.TrimPrefix(fmt.Sprintf("%p", m), "0x")
				for i, name := range test.names {
					if name != "" {
						m.Nodes[i].Cluster = name + unique
					}
				}
				must(t, m.Start())
				if test.want == "" {
					refusal := regexp.MustCompile(fmt.Sprintf(`cluster name \\?"[AB]%s\\?" does not match \\?"[AB]%s`, unique, unique))
					for _, n := range m.Nodes {
						awaitTrue(t, "the refusal to appear in the log of "+n.String(), func() bool { return refusal.MatchString(n.RunLog()) })
					}
					for _, n := range m.Nodes {
						wantPeers(t, n, 0)
					}
					return
				}
				awaitMesh(t, m)
				var names []string
				for _, n := range m.Nodes {
					names = append(names, connectNode(t, n).ConnectedClusterName())
				}
				switch {
				case test.want == "*" && (names[0] != names[1] || names[0] == ""):
					t.Errorf("the names are %q", names)
				case test.want != "*" && (names[0] != test.want+unique || names[1] != test.want+unique):
					t.Errorf("the names are %q instead of %s", names, test.want+unique)
				}
				meshProgram(t, m)
			})
		})
	}
}

func wantPeers(t *testing.T, n *mesh.Node, count int) {
	t.Helper()
	peers, err := n.Peers()
	must(t, err)
	if len(peers) != count {
		t.Errorf("%s has routes to %q, not to %d peers", n, peers.IDs(), count)
	}
}

// TestMeshUnnamed forms a cluster from nodes without a cluster name.
func TestMeshUnnamed(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		kinds    string
		topology mesh.Topology
	}{{"sss", mesh.Full}, {"nsn", mesh.Seed}, {"sns", mesh.Chain}, {"nnn", mesh.Full}, {"ssnn", mesh.Full}} {
		if !wantKinds(test.kinds) {
			continue
		}
		t.Run(test.kinds, func(t *testing.T) {
			t.Parallel()
			m := startMesh(t, mesh.Options{Kinds: test.kinds, Topology: test.topology, Unnamed: true})
			awaitQuiet(t, m)
			awaitMesh(t, m)
			names := map[string]bool{}
			for _, n := range m.Nodes {
				names[connectNode(t, n).ConnectedClusterName()] = true
			}
			if len(names) != 1 || names[""] {
				t.Errorf("the cluster has the names %v", names)
			}
			meshProgram(t, m)
		})
	}
}

// TestMeshUnnamedGrows adds nodes to a busy unnamed cluster and checks that no message is lost. It applies
// only to shoal, because nats-server closes its routes when it adopts another name.
func TestMeshUnnamedGrows(t *testing.T) {
	t.Parallel()
	forKinds(t, []string{"ssss"}, func(t *testing.T, kinds string) {
		m := newMesh(t, mesh.Options{Kinds: kinds, Unnamed: true, Topology: func(i, _ int) []int {
			return [][]int{nil, {0}, {1}, {0, 1, 2}}[i]
		}})
		if !isShoal(m.Nodes...) {
			t.Skip("nats-server loses messages")
		}
		must(t, m.Nodes[0].Start())
		must(t, m.Nodes[1].Start())
		awaitMesh(t, m)
		work := startWorkload(t, m, m.Running())
		for _, n := range m.Nodes[2:] {
			work.awaitMore(t)
			must(t, n.Start())
			awaitMesh(t, m)
		}
		work.awaitMore(t)
		work.stop(t, m)
		meshProgram(t, m)
	})
}

// TestMeshAuthorization requires a password on routes, including routes to discovered peers.
func TestMeshAuthorization(t *testing.T) {
	t.Parallel()
	forKinds(t, []string{"nsns", "ssss", "snnn"}, func(t *testing.T, kinds string) {
		m := startMesh(t, mesh.Options{Kinds: kinds, Topology: mesh.Seed, User: "router", Password: "s3cret"})
		meshProgram(t, m)
		must(t, m.Nodes[2].Kill())
		must(t, m.Nodes[2].Start())
		awaitMesh(t, m)
	})
}

// TestMeshWrongPassword dials a peer with a wrong or missing password. The dialler may list the route until
// the refusal arrives.
func TestMeshWrongPassword(t *testing.T) {
	t.Parallel()
	for _, credentials := range []string{"router:wr0ng@", ""} {
		forKinds(t, []string{"ss", "sn", "ns", "nn"}, func(t *testing.T, kinds string) {
			t.Run(credentials, func(t *testing.T) {
				m := newMesh(t, mesh.Options{Kinds: kinds, Topology: mesh.Alone, User: "router", Password: "s3cret"})
				acceptor, dialler := m.Nodes[0], m.Nodes[1]
				dialler.Routes = []string{"nats://" + credentials + acceptor.ClusterAddr()}
				// Remove the dialler's own cluster password, which it would otherwise send.
				dialler.Flags = []string{"-cluster", "nats://" + dialler.ClusterAddr()}
				began := time.Now()
				must(t, m.Start())
				for _, n := range m.Nodes {
					awaitTrue(t, "the refusal to appear in the log of "+n.String(), func() bool {
						wantPeers(t, acceptor, 0)
						return t.Failed() || refusals(n) > 0
					})
				}
				switch kinds {
				case "sn":
					awaitSlowRefusals(t, dialler, began)
					wantPeers(t, acceptor, 0)
				default:
					must(t, mesh.Poll(meshTimeout, func() error {
						peers, err := dialler.Peers()
						if err == nil && len(peers) > 0 {
							err = errNotYet
						}
						return err
					}))
				}
				for _, n := range m.Nodes {
					if log := n.RunLog(); strings.Contains(log, "s3cret") || strings.Contains(log, "wr0ng") {
						t.Errorf("%s logs a password", n)
					}
				}
			})
		})
	}
}

// refusals counts the refused routes in a node's log.
func refusals(n *mesh.Node) (count int) {
	text := strings.ToLower(n.RunLog())
	for _, reason := range []string{"authorization violation", "authentication", "duplicate server name"} {
		count += strings.Count(text, reason)
	}
	return count
}

// awaitSlowRefusals checks that shoal delays repeated refusals of a nats-server. nats-server redials a peer
// without a pool immediately, so it almost always lists a route. Without the delay it would dial thousands of
// times per second.
func awaitSlowRefusals(t *testing.T, n *mesh.Node, began time.Time) {
	t.Helper()
	awaitTrue(t, "enough refusals to trigger the delay", func() bool { return refusals(n) > 30 })
	if count, passed := refusals(n), time.Since(began); float64(count) > 50+200*passed.Seconds() {
		t.Errorf("%d refusals in %v", count, passed)
	}
}

// TestMeshSameName checks that a node refuses a nats-server with the same server name.
func TestMeshSameName(t *testing.T) {
	t.Parallel()
	forKinds(t, []string{"sn"}, func(t *testing.T, kinds string) {
		m := newMesh(t, mesh.Options{Kinds: kinds, Topology: mesh.Seed})
		m.Nodes[1].Name = m.Nodes[0].Name
		began := time.Now()
		must(t, m.Start())
		awaitSlowRefusals(t, m.Nodes[1], began)
		wantPeers(t, m.Nodes[0], 0)
	})
}

// TestMeshSelf starts a node whose only routes point to itself, under several host names.
func TestMeshSelf(t *testing.T) {
	t.Parallel()
	forKinds(t, []string{"s", "n"}, func(t *testing.T, kinds string) {
		m := newMesh(t, mesh.Options{Kinds: kinds})
		n := m.Nodes[0]
		n.Routes = append(n.Routes, strings.Replace(n.RouteURL(), "127.0.0.1", "localhost", 1))
		began := time.Now()
		must(t, n.Start())
		if took := time.Since(began); took > 4*time.Second {
			t.Errorf("the start took %v", took)
		}
		for began = time.Now(); time.Since(began) < quietPeriod; {
			wantPeers(t, n, 0)
			if t.Failed() {
				return
			}
			<-time.After(10 * time.Millisecond)
		}
		const created = "connection created"
		before := strings.Count(n.RunLog(), created)
		for began = time.Now(); time.Since(began) < quietPeriod; <-time.After(10 * time.Millisecond) {
			wantPeers(t, n, 0)
		}
		if after := strings.Count(n.RunLog(), created); after != before && isShoal(n) {
			t.Errorf("the node goes on dialling itself: %d connections, %d a moment before", after, before)
		}
		// The node still serves clients.
		nc := connectNode(t, n)
		if err := wantNoResponders(nc, "nobody"); err != nil {
			t.Error(err)
		}
	})
}

// TestMeshUnreachable checks that a node logs an unreachable route with the text that the nats-server
// documentation quotes, and connects once the peer starts.
func TestMeshUnreachable(t *testing.T) {
	t.Parallel()
	forKinds(t, []string{"sn", "ss", "ns", "nn"}, func(t *testing.T, kinds string) {
		m := newMesh(t, mesh.Options{Kinds: kinds})
		must(t, m.Nodes[0].Start())
		dialError := regexp.MustCompile(`\[ERR\] Error trying to connect to route.*: dial tcp ` +
			regexp.QuoteMeta(m.Nodes[1].ClusterAddr()) + `: connect: connection refused`)
		awaitTrue(t, "the dial error", func() bool { return dialError.MatchString(m.Nodes[0].RunLog()) })
		must(t, m.Nodes[1].Start())
		awaitMesh(t, m)
	})
}

// TestMeshNoAdvertise sets --no_advertise on one of three nodes. That node must advertise neither its own
// client address nor those of its peers.
func TestMeshNoAdvertise(t *testing.T) {
	t.Parallel()
	forKinds(t, []string{"sns", "nsn", "sss", "nnn"}, func(t *testing.T, kinds string) {
		m := newMesh(t, mesh.Options{Kinds: kinds})
		hidden := m.Nodes[0]
		hidden.Flags = []string{"--no_advertise"}
		if hidden.Kind.Name == broker.Oracle.Name {
			hidden.Flags = []string{"--no_advertise=true"}
		}
		must(t, m.Start())
		awaitMesh(t, m)
		for _, n := range m.Nodes[1:] {
			if err := watch(t, n).Await(meshTimeout, mesh.Addresses(m.Nodes[1:])); err != nil {
				t.Errorf("%s: %v", n, err)
			}
		}
		if err := watch(t, hidden).Await(meshTimeout, nil); err != nil {
			t.Errorf("%s: %v", hidden, err)
		}
	})
}

// TestMeshAdvertise advertises client addresses that differ from the listen addresses.
func TestMeshAdvertise(t *testing.T) {
	t.Parallel()
	forKinds(t, []string{"sns", "nsn", "sss", "nnn"}, func(t *testing.T, kinds string) {
		m := newMesh(t, mesh.Options{Kinds: kinds, Topology: mesh.Seed})
		var want []string
		for i, n := range m.Nodes {
			// The route address is real, because the last two nodes use it to find each other.
			n.Flags = []string{"--client_advertise", fmt.Sprintf("10.9.8.%d:4222", i), "--cluster_advertise", n.ClusterAddr()}
			want = append(want, fmt.Sprintf("10.9.8.%d:4222", i))
		}
		must(t, m.Start())
		awaitMesh(t, m)
		for _, n := range m.Nodes {
			if err := watch(t, n).Await(meshTimeout, want); err != nil {
				t.Errorf("%s: %v", n, err)
			}
		}
	})
}
