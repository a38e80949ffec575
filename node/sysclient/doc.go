// Package sysclient connects the service of the system account to a node's broker.
//
//	c := sysclient.New(broker, "$SYS", service.Serve, log)
//	c.Subscribe(subject, false, handle)
//	c.Start(ctx)
//	c.Publish(subject, nil, payload)
//	c.Stop()
//
// A nil client stands for a node without the service in Start, Stop, Hold and Release. The code is in client.go.
package sysclient
