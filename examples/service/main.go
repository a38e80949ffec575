// Service runs three workers in a queue group. The server sends each request to only one of them.
package main

import (
	"bytes"
	"cmp"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/nats-io/nats.go"
)

func main() {
	nc, err := nats.Connect(cmp.Or(os.Getenv("NATS_URL"), nats.DefaultURL))
	if err != nil {
		log.Fatal(err)
	}
	defer nc.Close()

	// In production each worker is a separate process, connected to any node of the cluster.
	for worker := 1; worker <= 3; worker++ {
		_, err := nc.QueueSubscribe("text.upper", "workers", func(req *nats.Msg) {
			if err := req.Respond(fmt.Appendf(nil, "%s from worker %d", bytes.ToUpper(req.Data), worker)); err != nil {
				log.Print(err)
			}
		})
		if err != nil {
			log.Fatal(err)
		}
	}

	for _, word := range []string{"cod", "herring", "sprat"} {
		reply, err := nc.Request("text.upper", []byte(word), 5*time.Second)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s\n", reply.Data)
	}
}
