// Package lab runs a cluster on a virtual network that tests can break. Each node has its own
// network namespace and is attached to one of two bridges, which a single link connects.
//
//	l, err := lab.New(lab.Options{Nodes: 4, Kind: broker.Shoal})
//	defer l.Close()
//	err = l.Start()
//	err = l.Partition()
//	err = l.Heal()
//
// Clients connect over the loopback interface of their node's namespace, so network faults do not
// affect their connections. Nothing outlives the process, even if it is killed: the namespaces are
// unnamed, and the servers die with their parent.
//
// Start reading at lab.go.
package lab
