package node

import (
	"testing"

	"shoal/membership"
	"shoal/wire/wiretest"
)

func TestDrift(t *testing.T) {
	t.Parallel()
	alike := startMembers(t, 2)
	other := startNode(t, Options{ServerName: "x", MaxPayload: 2 << 20, Cluster: ClusterOptions{
		Host: "127.0.0.1", Port: RandomPort, GossipProfile: membership.Local, Join: []string{alike[0].ClusterAddr().String()}}})
	wiretest.Eventually(t, "the difference is seen", func() bool {
		for _, n := range append(alike, other) {
			list := n.Drift()
			if len(list) != 1 || list[0].Section != "limits" || len(list[0].Values) != 2 {
				return false
			}
			for _, names := range list[0].Values {
				if names[0] == "x" && len(names) != 1 || names[0] != "x" && len(names) != 2 {
					return false
				}
			}
		}
		return true
	})
	if err := other.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	wiretest.Eventually(t, "the difference is gone", func() bool { return len(alike[0].Drift()) == 0 })
}
