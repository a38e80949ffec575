// Package broker runs nats-server and shoal as real processes, so that tests can treat both alike.
//
//	broker.UseBuildDir(dir)
//	server, err := broker.Start(broker.Shoal, broker.Settings{"max_payload": "1024"})
//	nc, err := nats.Connect(server.URL())
//	err = server.Stop()
//
// Start reading at broker.go.
package broker
