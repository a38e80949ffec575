package cluster_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"shoal/streams/api"
	"shoal/streams/cluster/clustertest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	account      = clustertest.Account
	replaceAfter = 10 * time.Second
)

// scenario runs f on a settled cluster. Its time is virtual, so sleeping is cheap and durations are exact.
func scenario(t *testing.T, nodes int, f func(*testing.T, *clustertest.Cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		c.Options.Settings.ReplaceAfter = replaceAfter
		c.Grow(nodes)
		f(t, c)
	})
}

// fill creates a stream with the message "one".
func fill(c *clustertest.Cluster, name string, replicas int) {
	c.Create(api.StreamConfig{Name: name, Replicas: replicas})
	c.MustPublish(name, "one")
}

func tryCreate(c *clustertest.Cluster, n *clustertest.Node, config api.StreamConfig) *api.Error {
	_, _, err := n.Cluster().Create(c.Context(), account, clustertest.Config(config), time.Time{})
	return err
}

// wantCode takes 0 for no error.
func wantCode(t *testing.T, err *api.Error, code api.Code) {
	t.Helper()
	if err == nil && code != 0 || err != nil && err.Code != code {
		t.Fatalf("error %v, want the code %d", err, code)
	}
}

func eventually[T comparable](t *testing.T, c *clustertest.Cluster, limit time.Duration, want T, get func() T) {
	t.Helper()
	c.Await(limit, func() error {
		if got := get(); got != want {
			return fmt.Errorf("got %v, want %v", got, want)
		}
		return nil
	})
}

func wantLogged(t *testing.T, c *clustertest.Cluster, times int, text string) {
	t.Helper()
	eventually(t, c, time.Minute, times, func() int { return strings.Count(c.Log(), text) })
}

func except(nodes []*clustertest.Node, left ...*clustertest.Node) []*clustertest.Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *clustertest.Node) bool { return slices.Contains(left, n) })
}

// stored returns the number of streams in a node's store, served or not.
func stored(n *clustertest.Node) func() int {
	return func() int { return n.Cluster().Engine().Usage(account).Streams }
}
