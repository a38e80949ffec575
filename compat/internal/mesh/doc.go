// Package mesh runs shoal and nats-server processes, in any mix, as one cluster on 127.0.0.1.
//
//	m, err := mesh.New(mesh.Options{Kinds: "ssn", Shoal: broker.Shoal})
//	err = m.Start()
//	defer m.Stop()
//	err = m.Await(timeout)
//	nc, err := m.Nodes[0].Connect()
//
// Start reading at mesh.go.
package mesh
