// Package membership uses gossip to track which servers belong to the cluster and which of them are alive.
//
//	c, err := membership.Start(ctx, membership.Options{
//		ID: id, Name: name, Advertise: addr, Packets: udp, Dial: dial, Join: seeds,
//	})
//	c.Stream(conn, proved) // for each inbound gossip connection
//	<-c.Changed()
//	members := c.Members()
//	err = c.Leave(ctx)
//	err = c.Close()
//
// The protocol is SWIM, as implemented by hashicorp/memberlist and hashicorp/serf. This package supplies their
// sockets, settings and persistent state. Members probe each other and spread changes in packets. From time to
// time two members exchange their complete lists over a stream, which is called a full sync.
//
// Callers get snapshots rather than events, so a slow reader cannot block gossip: [Cluster.Members] returns the
// current list, and [Cluster.Changed] signals a new one.
//
// Gossip only discovers addresses to dial. Each connection to a member must do its own authentication.
//
// Start reading at cluster.go. view.go holds the member list, and join.go contacts the seeds.
package membership
