// Requestmany sends one request and collects the replies of all responders.
package main

import (
	"cmp"
	"errors"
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

	// The warehouses are not in a queue group, so each of them receives the request.
	for city, stock := range map[string]int{"Bergen": 12, "Lima": 0, "Osaka": 7} {
		_, err := nc.Subscribe("stock", func(req *nats.Msg) {
			if err := req.Respond(fmt.Appendf(nil, "%s has %d %s", city, stock, req.Data)); err != nil {
				log.Print(err)
			}
		})
		if err != nil {
			log.Fatal(err)
		}
	}

	// nc.Request returns only the first reply. To get all replies, subscribe to an inbox.
	inbox, err := nc.SubscribeSync(nc.NewInbox())
	if err != nil {
		log.Fatal(err)
	}
	if err := nc.PublishRequest("stock", inbox.Subject, []byte("nets")); err != nil {
		log.Fatal(err)
	}
	for { // The number of responders is unknown, so stop after two seconds of silence.
		reply, err := inbox.NextMsg(2 * time.Second)
		if errors.Is(err, nats.ErrTimeout) {
			return
		}
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s\n", reply.Data)
	}
}
