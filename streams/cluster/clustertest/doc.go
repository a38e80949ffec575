// Package clustertest runs a stream cluster on disks and links in memory, for tests in a [testing/synctest] bubble.
//
//	c := clustertest.Start(t, 3)
//	c.Create(api.StreamConfig{Name: "S", Replicas: 3})
//	c.MustPublish("S", "one")
//	c.LeaderOf("S").PowerCut()
//	c.WantMessages("S", "one")
//
// Only the test's goroutine may add, start and stop nodes. Any goroutine may publish.
//
// Start reading at cluster.go.
package clustertest
