// Package streamload puts load on streams with a minimal NATS client. The client has no goroutines and does not
// allocate per message, so that it leaves the CPUs to the server.
//
//	c, err := streamload.Dial(ctx, "127.0.0.1:4222")
//	err = c.CreateStream("S", `"subjects":["s"]`)
//	n, err := c.Publish(streamload.Publishing{Subjects: []string{"s"}, Size: 128, Window: 256, Count: 1e6})
//	err = c.CreateConsumer("S", "C")
//	err = c.Fetch("S", "C", n, 500)
//
// Start reading at conn.go.
package streamload
