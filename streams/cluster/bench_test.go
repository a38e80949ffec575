package cluster_test

import (
	"fmt"
	"testing"

	"shoal/streams/api"
	"shoal/streams/cluster/clustertest"
)

// BenchmarkCreate creates streams with three replicas, one after the other. All nodes share the processors.
func BenchmarkCreate(b *testing.B) {
	for _, nodes := range []int{3, 30} {
		b.Run(fmt.Sprint(nodes, " nodes"), func(b *testing.B) {
			c := clustertest.New(b)
			c.Options.Engine.SealSize = 4 << 20
			c.Grow(nodes)
			for i := 0; b.Loop(); i++ {
				c.Create(api.StreamConfig{Name: fmt.Sprint("S", i), Replicas: 3})
			}
		})
	}
}
