// Embedded runs a node inside the program and connects to it without a socket.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/node"
)

func main() {
	ctx := context.Background()
	n, err := node.New(node.Options{Host: "127.0.0.1", Port: node.RandomPort})
	if err != nil {
		log.Fatal(err)
	}
	if err := n.Start(ctx); err != nil {
		log.Fatal(err)
	}
	defer n.Shutdown(ctx)
	fmt.Println("other programs can connect to", n.ClientURL())

	nc, err := nats.Connect("", nats.InProcessServer(n))
	if err != nil {
		log.Fatal(err)
	}
	defer nc.Close()

	sub, err := nc.SubscribeSync("greetings")
	if err != nil {
		log.Fatal(err)
	}
	if err := nc.Publish("greetings", []byte("hello from inside")); err != nil {
		log.Fatal(err)
	}
	msg, err := sub.NextMsg(5 * time.Second)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s\n", msg.Data)
}
