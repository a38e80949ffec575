package jetstream_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/nats-io/nats.go"

	"shoal/node"
	"shoal/node/jetstream"
)

// A program embeds a node with streams.
func Example() {
	dir, err := os.MkdirTemp("", "shoal") // a real program uses a permanent directory
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	n, err := node.New(node.Options{Host: "127.0.0.1", Port: node.RandomPort, JetStream: jetstream.Options{Enabled: true, StoreDir: dir}})
	if err != nil {
		log.Fatal(err)
	}
	if err := n.Start(context.Background()); err != nil {
		log.Fatal(err)
	}
	defer n.Shutdown(context.Background())
	if err := n.JetStream().Err(); err != nil { // the node starts even if its store does not
		log.Fatal(err)
	}

	nc, err := nats.Connect("", nats.InProcessServer(n))
	if err != nil {
		log.Fatal(err)
	}
	defer nc.Close()
	js, err := nc.JetStream()
	if err != nil {
		log.Fatal(err)
	}
	if _, err := js.AddStream(&nats.StreamConfig{Name: "orders"}); err != nil {
		log.Fatal(err)
	}
	ack, err := js.Publish("orders", []byte("one fish"))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(ack.Stream, ack.Sequence)
	// Output: orders 1
}
