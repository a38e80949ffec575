// Cluster runs three nodes inside the program and sends a request from the last node to the first.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/node"
)

func main() {
	ctx := context.Background()
	var seeds []string // cluster addresses of the nodes that are running
	clients := map[string]*nats.Conn{}
	for _, name := range []string{"a", "b", "c"} {
		n, err := node.New(node.Options{
			ServerName: name, Host: "127.0.0.1", Port: node.RandomPort,
			Cluster: node.ClusterOptions{Host: "127.0.0.1", Port: node.RandomPort, Join: seeds},
		})
		check(err)
		check(n.Start(ctx))
		defer n.Shutdown(ctx)
		seeds = append(seeds, n.ClusterAddr().String())

		clients[name], err = nats.Connect(n.ClientURL())
		check(err)
		defer clients[name].Close()
	}

	_, err := clients["a"].Subscribe("greet", func(req *nats.Msg) {
		check(req.Respond(fmt.Appendf(nil, "node a greets %s", req.Data)))
	})
	check(err)

	// A new subscription takes a moment to reach the other nodes, so retry while there is no responder.
	var reply *nats.Msg
	for range 100 {
		reply, err = clients["c"].Request("greet", []byte("node c"), 5*time.Second)
		if !errors.Is(err, nats.ErrNoResponders) {
			break
		}
		time.Sleep(100 * time.Millisecond)
	}
	check(err)
	fmt.Printf("%s\n", reply.Data)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
